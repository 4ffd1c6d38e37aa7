import { status } from '@grpc/grpc-js'
import { DecreeError, type ErrorCode } from '../../errors.ts'
import { reasonWithoutPosition, violatesIndex } from '../../program/requests.ts'
import { isInvalidTokenError } from '../shared/rejection.ts'

/** An error with etcd's status code and message, which etcd clients match on. */
export class EtcdError extends Error {
  readonly code: status
  /** The limit that the request exceeded, if any, for the node's log. etcd's messages do not identify the limit. */
  limit: string | undefined

  /** `source` is the message prefix that names the etcd component. */
  constructor(code: status, message: string, source = 'etcdserver: ') {
    super(source + message)
    this.code = code
  }
}

const PROGRAM_LIMIT = 'a key, value or transaction is too large'

const exceeding = (limit: string, error: EtcdError) => Object.assign(error, { limit })
const invalid = (message: string) => () => new EtcdError(status.INVALID_ARGUMENT, message)

export const emptyKey = invalid('key is not provided')
export const keyNotFound = invalid('key not found')
export const valueProvided = invalid('value is provided')
export const leaseProvided = invalid('lease is provided')
export const duplicateKey = invalid('duplicate key given in txn request')
export const tooManyOperations = () => exceeding('too many operations', invalid('too many operations in txn request')())
export const invalidSortOption = invalid('invalid sort option')
export const reservedKey = (prefix: string) => invalid(`keys that start with ${prefix} are reserved for leases`)()
export const tooLarge = (limit = PROGRAM_LIMIT) =>
  exceeding(limit, new EtcdError(status.INVALID_ARGUMENT, 'request is too large'))
export const authenticationFailed = invalid('authentication failed, invalid user ID or password')
export const permissionDenied = () => new EtcdError(status.PERMISSION_DENIED, 'permission denied')
export const compacted = () => new EtcdError(status.OUT_OF_RANGE, 'mvcc: required revision has been compacted')
export const futureRevision = () => new EtcdError(status.OUT_OF_RANGE, 'mvcc: required revision is a future revision')
export const leaseNotFound = (code = status.NOT_FOUND) => new EtcdError(code, 'requested lease not found')
/**
 * The error for a committed transaction whose result is unavailable. We report a timeout, so that etcd clients know
 * that the request may have taken effect.
 */
export const resultLost = () => new EtcdError(status.UNAVAILABLE, 'request timed out')
export const leaseExists = () => new EtcdError(status.FAILED_PRECONDITION, 'lease already exists')
export const leaseTooLong = () => new EtcdError(status.OUT_OF_RANGE, 'too large lease TTL')

export const noLeader = () => new EtcdError(status.UNKNOWN, 'no leader', 'election: ')
export const notLeader = () => new EtcdError(status.UNKNOWN, 'not leader', 'election: ')
export const sessionExpired = () => new EtcdError(status.UNKNOWN, 'session is expired', 'mutex: ')
export const clusterHasNoLeader = () => new EtcdError(status.UNAVAILABLE, 'no leader')
export const tooManyRequests = (limit: string) =>
  exceeding(limit, new EtcdError(status.RESOURCE_EXHAUSTED, 'too many requests'))
export const serverStopped = () => new EtcdError(status.UNAVAILABLE, 'server stopped')
export const noLeaderKey = () => new EtcdError(status.UNKNOWN, '"leader" field must be provided', '')

/** The error for an unsupported etcd feature. The second argument is a sentence that suggests an alternative. */
export function unsupportedFeature(what: string, instead: string): EtcdError {
  return new EtcdError(status.UNIMPLEMENTED, `Decree does not support ${what}. ${instead}`)
}

/** The etcd status and message for each library error code. */
const ETCD_ERRORS: { readonly [code in ErrorCode]?: readonly [status, string] } = {
  timeout: [status.UNAVAILABLE, 'request timed out'],
  conflict: [status.UNAVAILABLE, 'request timed out'],
  session_expired: [status.UNAVAILABLE, 'request timed out'],
  unreachable: [status.UNAVAILABLE, 'no leader'],
}

/** Converts a library error to its etcd equivalent. `token` is the call's access token, or empty if it has none. */
export function etcdError(error: unknown, token = ''): EtcdError {
  if (error instanceof EtcdError) return error
  const cause = DecreeError.from(error)
  const { code, message } = cause
  if (code === 'not_allowed') {
    if (!isInvalidTokenError(cause)) return permissionDenied()
    if (token === '') return new EtcdError(status.INVALID_ARGUMENT, 'user name is empty')
    return new EtcdError(status.UNAUTHENTICATED, 'invalid auth token')
  }
  if (violatesIndex(error))
    return new EtcdError(
      code === 'duplicate' ? status.ALREADY_EXISTS : status.INVALID_ARGUMENT,
      reasonWithoutPosition(error),
    )
  if (code === 'limit_exceeded' || code === 'invalid_key') return tooLarge()
  if (code === 'overloaded') return tooManyRequests('the cluster is overloaded, or too many access tokens are in use')
  const isEnd = code === 'cancelled' || code === 'closed'
  return new EtcdError(...(ETCD_ERRORS[code] ?? ([isEnd ? status.CANCELLED : status.INTERNAL, message] as const)))
}
