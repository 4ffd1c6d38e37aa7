import { hash } from 'node:crypto'
import type {
  AddTokenRequest,
  ChangeMembersRequest,
  DeployModuleRequest,
  HandOffRequest,
  IndexRequest,
  ModulesResponse,
  RemoveModuleRequest,
  RestoreRequest,
  RestoreResponse,
  TokenValidityRequest,
} from '../../proto/gen/decree/v1/store.ts'
import { moduleIn } from '../../proto/wire/modules.ts'

/** What the gate has seen of a call to the `Admin` service. */
export interface AdminCall {
  readonly method: string
  /** The name of the caller's token. Empty if the cluster has no tokens. */
  readonly token: string
  readonly from: string
  request?: Partial<
    AddTokenRequest &
      ChangeMembersRequest &
      DeployModuleRequest &
      HandOffRequest &
      IndexRequest &
      RemoveModuleRequest &
      RestoreRequest &
      TokenValidityRequest
  >
  response?: Partial<RestoreResponse & ModulesResponse>
}

/** Longer texts from a request are cut, because the request may have been invalid. */
const TEXT_LENGTH_MAX = 256

/** Returns the fields of a finished call's log line, or null if it needs none. `failure` is empty unless the call failed. */
export function describeAdminCall(
  { method, token, from, request = {}, response = {} }: AdminCall,
  failure: string,
): object | null {
  const why = failure || response.why || undefined
  if (token === '' && (/^(List|Get)/.test(method) || request.action === 'list')) return null
  // A restore takes many calls. Its first and last ones are enough.
  const isLast = response.restored === request.entries
  if (method === 'Restore' && why === undefined && !isLast && (request.undo || request.from !== 0)) return null
  // The same holds for the steps of an index.
  if (method === 'ManageIndexes' && why === undefined && response.report?.after !== undefined) return null
  // A deployment that is still waiting for the compiler has changed nothing.
  if (request.ifPrepared && why === undefined && response.modules?.length === 0) return null
  const module = moduleIn(request)
  const { read, write, call, admin } = request.token ?? {}
  const texts = {
    [method.includes('Module') ? 'module' : 'name']: module?.name ?? request.token?.name ?? request.name,
    previousHash: request.expectedHash === '' ? 'none' : request.expectedHash,
    hash: module && hash('sha256', module.source),
    add: request.add?.address,
    remove: request.remove || request.replaces,
    to: request.to,
    backup: request.backup,
    action: request.action,
  }
  return {
    token: token || undefined,
    from,
    method,
    ...Object.fromEntries(
      Object.entries(texts).flatMap(([name, text]) => (text ? [[name, text.slice(0, TEXT_LENGTH_MAX)]] : [])),
    ),
    rights: request.token && { read, write, call, admin },
    suspended: request.suspended,
    expiresMs: request.expiresMs,
    undo: request.undo || undefined,
    restored: response.restored,
    outcome: why === undefined ? 'done' : response.temporary || failure === DISCONNECTED ? 'unknown' : 'failed',
    why,
  }
}

export const DISCONNECTED = 'the client disconnected.'
