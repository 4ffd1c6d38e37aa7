import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { status as codes, type ServiceError } from '@grpc/grpc-js'
import { AdminClient, type RestoreResponse, type StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { DecreeError, type ErrorCode, type Outcome } from '../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../limits.ts'
import { isGrpcRejection, type UnaryCall, unary } from '../session/unary.ts'
import {
  type ClusterAccess,
  describeRpcError,
  type FetchStatusOptions,
  fetchClusterStatus,
  type ServerStatus,
  subjectOfStatus,
} from './fetch-status.ts'
import { assessHealth, authoritativeStatus } from './health.ts'
import { hasRecentPeerContact } from './presence.ts'
import { sentence } from './words.ts'

/** How long to wait before reporting that there is no leader. This is much longer than a normal handoff takes. */
const LEADERLESS_MS_MAX = 1_500
/**
 * How long to keep retrying an admin request by default, in ms. Requests are retried after a temporary rejection or
 * while there is no leader. This limit leaves ample time for a normal election.
 */
export const ADMIN_RETRY_MS_MAX = 10_000
/** Pause between two requests, in ms. */
const POLL_MS = 100

/**
 * Like `fetchClusterStatus`, but retries briefly to ride out two transient states: the cluster is between leaders, or a
 * node has exited and its peers have not noticed yet.
 */
export async function fetchStatusAwaitingLeader(
  access: ClusterAccess,
  options: FetchStatusOptions = {},
  patienceMs = LEADERLESS_MS_MAX,
): Promise<readonly ServerStatus[]> {
  const giveUpMs = performance.now() + patienceMs
  let servers = await fetchClusterStatus(access, options)
  while ((assessHealth(servers).standstill === 'no-leader' || hasJustExited(servers)) && performance.now() < giveUpMs) {
    await pause(POLL_MS)
    servers = await fetchClusterStatus(access, options)
  }
  access.signal?.throwIfAborted()
  return servers
}

/** Whether a member has exited so recently that the other nodes still count it as running. */
function hasJustExited(servers: readonly ServerStatus[]): boolean {
  const members = authoritativeStatus(servers)?.members ?? []
  const ended = servers.flatMap((server) => (!server.reached && server.isStopped ? [server.address] : []))
  return members.some((member) => ended.includes(member.address) && hasRecentPeerContact(servers, member))
}

/**
 * Returns the leader's status and the address where it responded. If the leader is unavailable, returns a sentence that
 * explains why.
 */
export function routeToLeader(
  servers: readonly ServerStatus[],
): { readonly address: string; readonly leader: StatusResponse } | { readonly why: string } {
  const { leader, standstill, summary } = assessHealth(servers)
  if (standstill === 'no-leader') return { why: `there is no leader: ${summary}.` }
  if (standstill !== null) return { why: sentence(summary) }
  for (const server of servers) {
    // The leader may have been reached at a different address from the one it reports.
    if (server.reached && server.status.address === leader) return { address: server.address, leader: server.status }
  }
  const why = servers.flatMap((server) => (!server.reached && server.address === leader ? `: ${server.why}` : []))
  return { why: `${leader} leads, but cannot be reached from here${why.join('')}.` }
}

/** Returns an id by which the cluster recognizes the retries of an administrative request. */
export const newRequestId = (): number => randomInt(2 ** 48 - 1)

/** The per-request timeout, in ms. */
const REQUEST_TIMEOUT_MS = 5_000

/** The cluster rejected the request permanently. Retrying will not help. */
export class AdminRejection extends DecreeError {
  constructor(why: string, subject?: string) {
    super('invalid_argument', why, { subject })
  }
}

/**
 * Fields common to all admin responses. `leader` is the current leader. If the request was rejected, `why` is the
 * reason and `temporary` indicates whether a retry may help.
 */
type Response = Pick<RestoreResponse, 'leader' | 'why' | 'temporary' | 'subject'>

/** A failed attempt. `isTemporary` is true if a retry may succeed. */
export interface Failure {
  readonly error: DecreeError
  readonly isTemporary: boolean
}

export type AdminRpc<R> = (client: AdminClient, ...rest: Parameters<UnaryCall<R>>) => ReturnType<UnaryCall<R>>

/**
 * Maps permanent gRPC errors to Decree error codes. Retrying after these errors will not help, even on another node.
 */
const PERMANENT_ERRORS: ReadonlyMap<codes, ErrorCode> = new Map([
  [codes.INVALID_ARGUMENT, 'invalid_argument'],
  [codes.PERMISSION_DENIED, 'not_allowed'],
  [codes.UNAUTHENTICATED, 'not_allowed'],
  [codes.UNIMPLEMENTED, 'version_mismatch'],
])

/**
 * Makes one RPC to the node at `address`, and returns the response or a `Failure`. If an earlier attempt may have taken
 * effect, pass `outcome: 'unknown'` so that the error says so.
 */
export async function callNode<R>(
  client: AdminClient,
  address: string,
  call: AdminRpc<R>,
  given: { readonly signal?: AbortSignal | undefined; readonly timeoutMs?: number; readonly outcome?: Outcome },
): Promise<R | Failure> {
  const { signal, timeoutMs = REQUEST_TIMEOUT_MS } = given
  return unary<R>((...rest) => call(client, ...rest), { timeoutMs, signal }).catch((cause: ServiceError) => {
    const code = PERMANENT_ERRORS.get(cause.code)
    // The request may have been executed even though the call failed, because the response could have been lost. Only
    // an explicit rejection from the node rules that out.
    const outcome = code === undefined || !isGrpcRejection(cause) ? 'unknown' : (given.outcome ?? 'none')
    const advice = code === 'version_mismatch' ? ' If it runs an older release, upgrade all nodes first.' : ''
    const why = `${address}: ${describeRpcError(cause, timeoutMs).replace(/\.$/, '')}.${advice}`
    const error = new DecreeError(code ?? 'unreachable', why, { outcome, subject: subjectOfStatus(cause), cause })
    return { error, isTemporary: code === undefined }
  })
}

/** Sends requests to the leader. If the leader fails, discovers the new one. */
export class LeaderClient {
  readonly #access: ClusterAccess
  /** All node addresses discovered so far. The client falls back on these if the seed nodes fail. */
  readonly #known: Set<string>
  /** The presumed leader, or empty if unknown. A wrong guess is harmless, because any node can redirect us. */
  #address: string
  /** The gRPC client for the presumed leader. */
  #client: AdminClient | undefined
  /** `unknown` if a request received no response and may therefore have been executed. */
  #outcome: Outcome = 'none'

  constructor(access: ClusterAccess) {
    this.#access = access
    this.#known = new Set(access.servers)
    this.#address = access.servers[0] ?? ''
  }

  async attempt<R extends Response>(call: AdminRpc<R>): Promise<R | Failure> {
    // A request only notices a signal that fires while it is in flight.
    if (this.#access.signal?.aborted)
      return {
        error: new DecreeError('cancelled', 'the call was cancelled', { outcome: 'unknown' }),
        isTemporary: false,
      }
    if (this.#address === '') {
      const servers = await fetchClusterStatus({ ...this.#access, servers: [...this.#known] })
      for (const { address } of servers) this.#known.add(address)
      const route = routeToLeader(servers)
      if ('why' in route) {
        const { standstill } = assessHealth(servers)
        const [rejection] = servers.flatMap((server) =>
          !server.reached && server.isUnauthenticated ? [`${server.address}: ${server.why}`] : [],
        )
        // A leader that rejects our token looks unreachable, but the correct error is `not_allowed`. The leader starts
        // enforcing authentication before the followers do, so it can reject our token while they still report a
        // healthy cluster (`standstill` is null).
        const isLocked = standstill === 'no-access' || standstill === null
        const lock = isLocked ? rejection : undefined
        const code = lock === undefined ? 'unreachable' : 'not_allowed'
        const subject = lock === undefined ? undefined : TOKEN_SUBJECT
        const error = new DecreeError(code, lock ?? route.why, { outcome: this.#outcome, subject })
        // Retry if the nodes may still be starting or holding an election, because a leader could appear soon.
        return { error, isTemporary: ['no-leader', 'no-cluster', 'no-answer'].includes(standstill ?? '') }
      }
      this.#address = route.address
    }
    this.#client ??= new AdminClient(this.#address, this.#access.credentials, OWN_CONNECTION_OPTIONS)
    const given = { signal: this.#access.signal, outcome: this.#outcome }
    const response = await callNode(this.#client, this.#address, call, given)
    if ('error' in response) {
      if (response.error.outcome === 'unknown') this.#outcome = 'unknown'
      if (response.isTemporary) this.#switchTo('')
      return response
    }
    if (response.temporary && response.leader !== this.#address) this.#switchTo(response.leader)
    return checkAdminResponse(response, this.#outcome)
  }

  close(): void {
    this.#client?.close()
    this.#client = undefined
  }

  #switchTo(address: string): void {
    this.close()
    this.#address = address
  }
}

/**
 * Converts a rejection to a `Failure`, and returns any other response unchanged.
 *
 * @param outcome the outcome to report for a temporary rejection; `unknown` if an earlier attempt may have taken effect
 */
export function checkAdminResponse<R extends Response>(response: R, outcome: Outcome = 'none'): R | Failure {
  const { why, temporary, subject } = response
  if (why === '') return response
  const error = temporary ? new DecreeError('unreachable', why, { outcome }) : new AdminRejection(why, subject)
  return { error, isTemporary: temporary }
}

export function withLeader<T>(access: ClusterAccess, act: (leader: LeaderClient) => Promise<T>): Promise<T> {
  const leader = new LeaderClient(access)
  return act(leader).finally(() => leader.close())
}

/**
 * Sends a request to the leader, and retries temporary failures for up to `patienceMs`. Throws a DecreeError if no
 * attempt succeeds.
 */
export function callLeader<R extends Response>(
  access: ClusterAccess,
  patienceMs: number,
  call: AdminRpc<R>,
): Promise<R> {
  return withLeader(access, (leader) => retryTemporaryFailures(patienceMs, () => leader.attempt(call), access.signal))
}

/**
 * Calls `attempt` until it succeeds. Gives up after a permanent failure, after `patienceMs`, or when `signal` is
 * aborted, and then throws the last attempt's error.
 */
export async function retryTemporaryFailures<R extends object>(
  patienceMs: number,
  attempt: () => Promise<R | Failure>,
  signal?: AbortSignal,
): Promise<R> {
  const untilMs = performance.now() + patienceMs
  for (;;) {
    const result = await attempt()
    if (!('error' in result)) return result
    if (!result.isTemporary || signal?.aborted || performance.now() > untilMs) throw result.error
    await pause(POLL_MS)
  }
}
