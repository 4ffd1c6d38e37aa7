import { hashOfSecret } from '../../proto/util/secret.ts'
import { ETCD_LIMITS } from './etcd.ts'
import type { TokenGuard } from './token.ts'

/** The sender of a network request, identified by its access token. */
export interface Caller {
  /** The access token's secret, or an empty string if the request had no token. */
  readonly secret: string
  /** The hash of the token's secret, in base64url (see `hashOfSecret`). Empty if the request had no token. */
  readonly hash: string
  /** Identifies a caller without a token in statistics: its IP address, or the frontend that it has used. */
  readonly address?: string
  /** Set if the request comes from the etcd port of a node. See `etcd.ts`. */
  readonly isEtcd?: true
  /** Set if the request comes from the Lease service of the etcd port. */
  readonly managesLeases?: true
  /** Replaces the usual limits of the caller's programs. */
  readonly limits?: { readonly costMax: number; readonly scanEntriesMax: number; readonly writesMax: number }
}

/** The caller for network requests that carry no access token. */
export const ANONYMOUS: Caller = { secret: '', hash: '' }

/** The maximum number of cached callers. A node is not expected to see this many different tokens. */
const CACHED_CALLERS_MAX = 1_000

/** Callers cached by secret, to avoid hashing the token on every request. */
const CALLER_CACHE = new Map<string, Caller>()

export function callerWith(secret: string, isEtcd = false): Caller {
  if (isEtcd) return { ...callerWith(secret), isEtcd, limits: ETCD_LIMITS }
  if (secret === '') return ANONYMOUS
  let caller = CALLER_CACHE.get(secret)
  if (caller === undefined) {
    if (CALLER_CACHE.size >= CACHED_CALLERS_MAX) CALLER_CACHE.clear()
    caller = { secret, hash: hashOfSecret(secret).toString('base64url') }
    CALLER_CACHE.set(secret, caller)
  }
  return caller
}

/** Applies `Program.manages_leases`, which only the etcd port may set. */
export function managingLeases(caller: Caller | undefined): Caller | undefined {
  return caller?.isEtcd ? { ...caller, managesLeases: true } : caller
}

const BEARER = /^Bearer +(\S+) *$/i

interface CallMetadata {
  get(name: string): readonly (string | Buffer)[]
  /**
   * Whether the call comes from the etcd port. This is a property rather than a header, so that a remote client cannot
   * set it.
   */
  readonly isEtcd?: boolean
}

/** Identifies the caller of a gRPC call from its `authorization: Bearer SECRET` header. */
export function callerOf(metadata: CallMetadata): Caller {
  const [header = ''] = metadata.get('authorization')
  return callerWith(BEARER.exec(String(header))?.[1] ?? '', metadata.isEtcd)
}

/** Like `callerOf`, and adds the address. `getPeer` returns `ip:port`, or the name of a frontend. */
export function callerAt(call: { readonly metadata?: CallMetadata; getPeer?(): string }): Caller | undefined {
  return call.metadata && withAddress(callerOf(call.metadata), call.getPeer?.().replace(/:\d+$/, ''))
}

export function withAddress(caller: Caller, address: string | undefined): Caller {
  return caller.hash !== '' || address === undefined ? caller : { ...caller, address }
}

/** The identity and rights of a caller with a valid token. */
export interface Holder {
  /** The name of the token; empty if the cluster has no tokens. */
  readonly name: string
  readonly isAdmin: boolean
  /** Checks which data the caller may access. Undefined if the caller may access everything. */
  readonly guard: TokenGuard | undefined
}

/** The unrestricted identity that every caller gets if the cluster has no access tokens. */
export const UNRESTRICTED_HOLDER: Holder = { name: '', isAdmin: true, guard: undefined }

/** Validates access tokens. */
export interface Gatekeeper {
  /** If true, this node may be unable to read a valid token. */
  readonly isDamaged?: boolean
  /** If true, this node has not received the cluster's tokens yet. */
  readonly isCopying?: boolean
  /**
   * Returns the caller's identity and rights, or null if its token is invalid or has not been replicated to this node
   * yet.
   */
  authenticate(caller: Caller): Holder | null
  /**
   * The current leader. Null means that this node is not in contact with a leader, so its copy of the tokens may be
   * stale.
   */
  readonly leader: object | null
}
