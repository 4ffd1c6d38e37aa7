import { setTimeout as pause } from 'node:timers/promises'
import { status as codes, type ServiceError } from '@grpc/grpc-js'
import { AdminClient, type ChangeMembersResponse, type StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError, type ErrorCode, type Outcome } from '../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../limits.ts'
import { isGrpcRejection, type UnaryCall, unary } from '../session/unary.ts'
import { type AskOptions, askStatus, type ClusterAccess, explain, type ServerStatus } from './ask.ts'
import { judge, latest } from './health.ts'
import { isHeard } from './presence.ts'
import { sentence } from './words.ts'

/** How long to wait for a leader before none is reported. A hand-over takes much less. */
const LEADERLESS_MS_MAX = 1_500
/** How long temporary refusals and a missing leader are waited out by default, in ms. An election takes much less. */
export const REFUSALS_MS_MAX = 10_000
/** Pause between two requests, in ms. */
const POLL_MS = 100

/** Like `askStatus`, but asks again for a moment if only a leader is missing, or if a node has just ended. */
export async function askForLeader(
  access: ClusterAccess,
  options: AskOptions = {},
  patienceMs = LEADERLESS_MS_MAX,
): Promise<readonly ServerStatus[]> {
  const giveUpMs = performance.now() + patienceMs
  let servers = await askStatus(access, options)
  while ((judge(servers).standstill === 'no-leader' || hasJustEnded(servers)) && performance.now() < giveUpMs) {
    await pause(POLL_MS)
    servers = await askStatus(access, options)
  }
  access.signal?.throwIfAborted()
  return servers
}

/** Whether the others may not have noticed yet that a member has ended: they still count it as running. */
function hasJustEnded(servers: readonly ServerStatus[]): boolean {
  const members = latest(servers)?.members ?? []
  const ended = servers.flatMap((server) => (!server.reached && server.isStopped ? [server.address] : []))
  return members.some((member) => ended.includes(member.address) && isHeard(servers, member))
}

/** The leader, and the address by which it was reached, or why it cannot be asked, in a sentence. */
export function routeToLeader(
  servers: readonly ServerStatus[],
): { readonly address: string; readonly leader: StatusResponse } | { readonly why: string } {
  const { leader, standstill, summary } = judge(servers)
  if (standstill === 'no-leader') return { why: `There is no leader: ${summary}.` }
  if (standstill !== null) return { why: sentence(summary) }
  for (const server of servers) {
    // The leader may have been reached by another address than its own.
    if (server.reached && server.status.address === leader) return { address: server.address, leader: server.status }
  }
  const why = servers.flatMap((server) => (!server.reached && server.address === leader ? `: ${server.why}` : []))
  return { why: `${leader} leads, but cannot be reached from here${why.join('')}.` }
}

/** Timeout of one request, in ms. After that, the leader may be another node. */
const ANSWER_MS = 5_000

/** The cluster has decided against a request. The same request fails again. */
export class Refusal extends DecreeError {
  constructor(why: string) {
    super('invalid_argument', why)
  }
}

/** What every response of a leader to an operator has: who leads, and why nothing was done. */
type Response = Pick<ChangeMembersResponse, 'leader' | 'why' | 'temporary'>

/** Why a request was not carried out, as far as is known. */
export interface Failure {
  readonly error: DecreeError
  readonly isTemporary: boolean
}

export type Call<R> = (client: AdminClient, ...rest: Parameters<UnaryCall<R>>) => ReturnType<UnaryCall<R>>

/** The caller causes these errors: the same request cannot succeed later, or at another node. */
const FINAL: ReadonlyMap<codes, ErrorCode> = new Map([
  [codes.INVALID_ARGUMENT, 'invalid_argument'],
  [codes.PERMISSION_DENIED, 'not_allowed'],
  [codes.UNAUTHENTICATED, 'not_allowed'],
  [codes.UNIMPLEMENTED, 'version_mismatch'],
])

/**
 * Makes one call. Returns the response, or why there is none. `address`: of the node, for the message. `outcome`: that of earlier
 * attempts.
 */
export async function callNode<R>(
  client: AdminClient,
  address: string,
  call: Call<R>,
  given: { readonly signal?: AbortSignal | undefined; readonly timeoutMs?: number; readonly outcome?: Outcome },
): Promise<R | Failure> {
  const { signal, timeoutMs = ANSWER_MS } = given
  return unary<R>((...rest) => call(client, ...rest), { timeoutMs, signal }).catch((cause: ServiceError) => {
    const code = FINAL.get(cause.code)
    // Unless the node itself has rejected the request, it may have been carried out, and only its response lost.
    const outcome = code === undefined || !isGrpcRejection(cause) ? 'unknown' : (given.outcome ?? 'none')
    const advice = code === 'version_mismatch' ? ' If it runs an older release, upgrade all nodes first.' : ''
    const why = `${address}: ${explain(cause, timeoutMs).replace(/\.$/, '')}.${advice}`
    const error = new DecreeError(code ?? 'unreachable', why, { outcome, cause })
    return { error, isTemporary: code === undefined }
  })
}

/** Sends requests to the leader, and finds the next one when it fails. */
export class LeaderClient {
  readonly #access: ClusterAccess
  /** The addresses of all nodes that are known, because the given ones may fail. */
  readonly #known: Set<string>
  /** The presumed leader; empty: not known. Any node can say who leads. */
  #address: string
  /** Connected to the presumed leader. */
  #client: AdminClient | undefined
  /** `unknown`: a request had no response, so that it may have been carried out. */
  #outcome: Outcome = 'none'

  constructor(access: ClusterAccess) {
    this.#access = access
    this.#known = new Set(access.servers)
    this.#address = access.servers[0] ?? ''
  }

  async attempt<R extends Response>(call: Call<R>): Promise<R | Failure> {
    if (this.#address === '') {
      const servers = await askStatus({ ...this.#access, servers: [...this.#known] })
      for (const { address } of servers) this.#known.add(address)
      const route = routeToLeader(servers)
      if ('why' in route) {
        const { standstill } = judge(servers)
        const [refusal] = servers.flatMap((server) =>
          !server.reached && server.isUnauthenticated ? [`${server.address}: ${server.why}`] : [],
        )
        // A node that knows access tokens tells callers without a valid one nothing else. Others may learn of the tokens later.
        const isLocked = standstill === 'no-access' || standstill === null
        const lock = isLocked ? refusal : undefined
        const code = lock === undefined ? 'unreachable' : 'not_allowed'
        const error = new DecreeError(code, lock ?? route.why, { outcome: this.#outcome })
        // A leader may be there in a moment, without anybody's help, while nodes are starting, or elect one.
        return { error, isTemporary: ['no-leader', 'no-cluster', 'no-answer'].includes(standstill ?? '') }
      }
      this.#address = route.address
    }
    this.#client ??= new AdminClient(this.#address, this.#access.credentials, OWN_CONNECTION_OPTIONS)
    const given = { signal: this.#access.signal, outcome: this.#outcome }
    const response = await callNode(this.#client, this.#address, call, given)
    if ('error' in response) {
      if (response.error.outcome === 'unknown') this.#outcome = 'unknown'
      if (response.isTemporary) this.#turnTo('')
      return response
    }
    if (response.temporary && response.leader !== this.#address) this.#turnTo(response.leader)
    return examined(response, this.#outcome)
  }

  close(): void {
    this.#client?.close()
    this.#client = undefined
  }

  #turnTo(address: string): void {
    this.close()
    this.#address = address
  }
}

/** Returns the response, or why it says that nothing was done. `outcome`: that of earlier attempts. */
export function examined<R extends Response>(response: R, outcome: Outcome = 'none'): R | Failure {
  const { why, temporary } = response
  if (why === '') return response
  const error = temporary ? new DecreeError('unreachable', why, { outcome }) : new Refusal(why)
  return { error, isTemporary: temporary }
}

export function withLeader<T>(access: ClusterAccess, act: (leader: LeaderClient) => Promise<T>): Promise<T> {
  const leader = new LeaderClient(access)
  return act(leader).finally(() => leader.close())
}

/** Repeats a request until it is carried out, refused for good, or until `patienceMs` have passed. Throws a DecreeError. */
export function askLeader<R extends Response>(access: ClusterAccess, patienceMs: number, call: Call<R>): Promise<R> {
  return withLeader(access, (leader) => persist(patienceMs, () => leader.attempt(call), access.signal))
}

/** Makes attempts until one succeeds, fails for good, or until `patienceMs` have passed. Throws the error of the last one. */
export async function persist<R extends object>(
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
