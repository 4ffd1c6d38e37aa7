import { Metadata, type Server, type sendUnaryData, status } from '@grpc/grpc-js'
import { limits } from '../../lang/limits.ts'
import {
  type AccessToken,
  type AddTokenRequest,
  type AdminServer,
  AdminService,
  type ChangeMembersRequest,
  type ChangeMembersResponse,
  type CompactResponse,
  type HandOffResponse,
  IndexReport,
  type ModulesResponse,
  type RestoreRequest,
  type RestoreResponse,
  type TokensResponse,
  type UpdateTokenRequest,
} from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { SUBJECT_TRAILER } from '../../proto/wire/error-codes.ts'
import type { ModuleRequest } from '../../proto/wire/modules.ts'
import { type Caller, callerOf, idOfToken, isGrant, type Rights, Tokens } from '../access/index.ts'
import { decodeModule } from '../codec/modules.ts'
import { decodeNodeId } from '../codec/records.ts'
import type { Failure } from '../codec/result.ts'
import type { MemberRequest } from '../engine/members.ts'
import type { Response, TokenRequest } from '../exec/requests.ts'
import { type BackupHandler, backupMethod, sendBackup } from './backup.ts'
import { limitRequestSize } from './unary.ts'

/** Token names are restricted because they appear in tables and logs. */
const TOKEN_NAME_PATTERN = /^[\w.@:+-]{1,64}$/
const HASH_BYTES = 32
/**
 * The maximum number of prefixes in a token's read list or write list. The limit keeps permission checks fast, because
 * a check may have to try every prefix.
 */
const PREFIXES_MAX = 100
const GRANTS_MAX = 100

/** Handles operator commands. */
export interface AdminHandler extends BackupHandler {
  /** Transfers leadership to the member `to`, or to any member if `to` is empty. */
  transfer(to: string): Promise<HandOffResponse>
  changeMembers(request: MemberRequest): ChangeMembersResponse
  restore(request: RestoreRequest): Promise<RestoreResponse>
  /** Compacts this node's files, unless `signal` is aborted first. */
  compact(signal: AbortSignal): Promise<CompactResponse>
  /** Handles a token management request. Rejects with `NotAllowed` if the caller lacks permission. */
  changeTokens(request: TokenRequest, caller?: Caller): Promise<TokensResponse>
  /**
   * Handles a module management request. Rejects with `NotAllowed` if the caller lacks permission. `caller` is absent
   * for in-process requests.
   */
  manageModules(request: ModuleRequest, caller?: Caller): Promise<ModulesResponse>
}

const NEEDS_TLS =
  'other machines can reach this cluster without TLS, so a token would protect nothing. Enable TLS first. If the network is protected in another way, use token add --without-tls, or the field withoutTls.'

/** `isExposed` is true if other machines can reach this server without TLS. */
export function serveAdmin(server: Server, handler: AdminHandler, isExposed = false): void {
  const commands = {
    handOff: ({ request: { to } }, send) => reply(handler.transfer(to), send),
    changeMembers: ({ request }, send) => {
      const wanted = decodeOrReject(() => decodeMemberRequest(request), send)
      if (wanted !== null) send(null, handler.changeMembers(wanted))
    },
    restore: ({ request }, send) => reply(handler.restore(request), send),
    compact: (call, send) => {
      const cancelled = new AbortController()
      call.on('cancelled', () => cancelled.abort(new Error('the client cancelled the request')))
      reply(handler.compact(cancelled.signal), send)
    },
    addToken: ({ request, metadata }, send) => {
      const wanted = decodeOrReject(() => decodeTokenRequest(request), send)
      if (wanted === null) return
      const add = () => handler.changeTokens(wanted, callerOf(metadata))
      if (!isExposed || request.withoutTls) return reply(add(), send)
      const addUnlessFirst = (listed: TokensResponse) =>
        listed.tokens.length > 0 ? add() : { ...listed, why: listed.why || NEEDS_TLS }
      reply(handler.changeTokens({ type: 'list' }, callerOf(metadata)).then(addUnlessFirst), send)
    },
    updateToken: ({ request, metadata }, send) => {
      const wanted = decodeOrReject(() => decodeTokenUpdate(request), send)
      if (wanted !== null) reply(handler.changeTokens(wanted, callerOf(metadata)), send)
    },
    setTokenValidity: ({ request, metadata }, send) =>
      reply(handler.changeTokens({ type: 'validity', ...request }, callerOf(metadata)), send),
    revokeToken: ({ request, metadata }, send) =>
      reply(handler.changeTokens({ type: 'revoke', ...request }, callerOf(metadata)), send),
    listTokens: ({ metadata }, send) => reply(handler.changeTokens({ type: 'list' }, callerOf(metadata)), send),
    deployModule: ({ request, metadata }, send) =>
      reply(handler.manageModules({ type: 'deploy', ...request }, callerOf(metadata)), send),
    removeModule: ({ request, metadata }, send) =>
      reply(handler.manageModules({ type: 'remove', ...request }, callerOf(metadata)), send),
    getModule: ({ request, metadata }, send) =>
      reply(handler.manageModules({ type: 'get', ...request }, callerOf(metadata)), send),
    listModules: ({ metadata }, send) => reply(handler.manageModules({ type: 'list' }, callerOf(metadata)), send),
    manageIndexes: ({ request, metadata }, send) =>
      reply(handler.manageModules({ type: 'index', ...request }, callerOf(metadata)), send),
  } satisfies Partial<AdminServer>
  const methods = Object.entries(AdminService).map(([name, method]) => [name, limitRequestSize(method)])
  // Exempt `restore` and `deployModule` from the 64 KiB request limit, because their requests can be much larger.
  const { restore, deployModule } = AdminService
  const definition = { ...Object.fromEntries(methods), backup: backupMethod, restore, deployModule }
  server.addService(definition, { ...commands, addTokenWithGrants: commands.addToken, backup: sendBackup(handler) })
}

/** Decodes a request. If it is invalid, rejects the call and returns null. */
function decodeOrReject<T>(decode: () => T, send: sendUnaryData<never>): T | null {
  try {
    return decode()
  } catch (error) {
    send({ code: status.INVALID_ARGUMENT, details: reasonOf(error) })
    return null
  }
}

function reply<T>(response: Promise<T>, send: sendUnaryData<T>): void {
  response.then(
    (value) => send(null, value),
    (error: unknown) => {
      const details = reasonOf(error)
      if (error instanceof NotAllowed) send({ code: status.PERMISSION_DENIED, details, metadata: error.trailers })
      else send({ code: status.INTERNAL, details })
    },
  )
}

function decodeMemberRequest({ add, replaces, remove, unchangedSince }: ChangeMembersRequest): MemberRequest {
  if (add === undefined && remove === '') throw new Error('the request specifies no member to add or remove.')
  if (add === undefined) return { type: 'remove', address: remove, unchangedSince }
  if (add.address === '') throw new Error('the new member has no address.')
  const member = { id: decodeNodeId(add.id, 'id of the new member'), address: add.address }
  return { type: 'add', member, replaces: replaces === '' ? null : replaces, unchangedSince }
}

/**
 * Validates and decodes a request to add a token. Throws an Error with a one-sentence message if the token is invalid.
 */
export function decodeTokenRequest({ token, hash, requestId }: AddTokenRequest): TokenRequest {
  if (token === undefined || hash.length !== HASH_BYTES) throw new Error('the request contains no token or token hash.')
  const { name, expiresMs } = token
  if (!TOKEN_NAME_PATTERN.test(name)) {
    throw new Error('the name of a token must consist of 1 to 64 letters, digits and characters of ".@:+-_".')
  }
  const identity = { name, hash: Buffer.from(hash).toString('base64url') }
  return {
    type: 'add',
    requestId,
    token: { ...identity, ...decodeRights(token), expiresMs: expiresMs === 0 ? null : expiresMs },
  }
}

/** Like `decodeTokenRequest`, for a change of rights. */
export function decodeTokenUpdate({ token, expected, requestId }: UpdateTokenRequest): TokenRequest {
  if (token === undefined || expected === undefined) throw new Error('the request needs the new and the old rights.')
  return { type: 'update', requestId, name: token.name, rights: decodeRights(token), expected: decodeRights(expected) }
}

function decodeRights({ read, write, call, admin }: AccessToken): Rights {
  for (const prefixes of [read, write]) {
    if (prefixes.length > PREFIXES_MAX)
      throw new Error(`a token can have at most ${PREFIXES_MAX} prefixes of each kind.`)
    for (const prefix of prefixes) checkPrefix(prefix)
  }
  if (call.length > GRANTS_MAX) throw new Error(`a token can have at most ${GRANTS_MAX} call grants.`)
  if (!call.every(isGrant))
    throw new Error('a call grant has the form MODULE.PROGRAM or MODULE.*, such as bank.transfer.')
  return { read, write, call, isAdmin: admin }
}

function checkPrefix(prefix: string): void {
  if (prefix.includes('\0')) throw new Error('a prefix must not contain U+0000.')
  if (Buffer.byteLength(prefix) > limits.keyBytesMax) {
    throw new Error(`a prefix must not exceed ${limits.keyBytesMax} bytes.`)
  }
}

/** Converts the result of the executor's `restoreChunk` to a gRPC response. */
export function restoreResponse(response: Response): Omit<RestoreResponse, 'leader'> {
  const restored = response.type === 'committed' ? Number(response.value) : 0
  return { ...errorFields(response), restored, subject: response.type === 'failed' ? response.subject : undefined }
}

/**
 * Thrown when the caller lacks permission for an admin request. Even a request that passed the initial token check can
 * fail this way, because the caller's rights can change while the request is pending.
 */
export class NotAllowed extends Error {
  readonly trailers: Metadata = new Metadata()

  constructor({ message, subject }: Failure) {
    super(message)
    if (subject !== undefined) this.trailers.set(SUBJECT_TRAILER, subject)
  }
}

/**
 * Converts the result of the executor's `changeTokens` to a gRPC response. Rejects with `NotAllowed` if permission was
 * denied.
 */
export async function tokensResponse(leader: string, response: Response): Promise<TokensResponse> {
  if (response.type === 'failed' && response.code === 'not_allowed') throw new NotAllowed(response)
  const all = response.type === 'committed' ? Tokens.decode(response.value).all : []
  const tokens = all.map(({ name, read, write, hash, call = [], isAdmin, expiresMs, createdMs, isSuspended }) => ({
    name,
    read: [...read],
    write: [...write],
    call: [...call],
    admin: isAdmin,
    expiresMs: expiresMs ?? 0,
    createdMs,
    suspended: isSuspended,
    id: idOfToken({ hash }),
  }))
  return { leader, ...errorFields(response), tokens }
}

/**
 * Converts the result of the executor's `manageModules` to a gRPC response. Rejects with `NotAllowed` if permission was
 * denied.
 */
export async function modulesResponse(leader: string, response: Response): Promise<ModulesResponse> {
  if (response.type === 'failed' && response.code === 'not_allowed') throw new NotAllowed(response)
  const encoded = response.type === 'committed' && Array.isArray(response.value) ? response.value : []
  const { revision, value } = response.type === 'committed' ? response : {}
  const report = value instanceof Uint8Array ? IndexReport.decode(value) : undefined
  return { leader, ...errorFields(response), modules: encoded.map(decodeModule), revision, report }
}

function errorFields(response: Response): { readonly why: string; readonly temporary: boolean } {
  if (response.type === 'committed') return { why: '', temporary: false }
  if (response.type === 'failed') return { why: response.message, temporary: response.code === 'overloaded' }
  return { why: 'this node is not the leader.', temporary: true }
}
