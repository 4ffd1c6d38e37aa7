import { AdminClient, type HandOffResponse } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../limits.ts'
import type { ClusterAccess } from './fetch-status.ts'
import { AdminRejection, type AdminRpc, callNode, fetchStatusAwaitingLeader, routeToLeader } from './leader-client.ts'

/** A leadership transfer. */
export interface HandOff {
  /** `host:port` of the previous leader. */
  readonly from: string
  /** `host:port` of the new leader. */
  readonly leader: string
}

/** A leadership transfer that failed or was rejected. Each address is null if it is unknown. */
type FailedHandOff = { readonly [Name in keyof HandOff]: string | null } & { readonly error: DecreeError }

/** Response timeout in ms, long enough for the successor to take over. */
const HANDOFF_TIMEOUT_MS = 4_000
/**
 * The maximum number of handoff attempts. If a concurrent handoff makes a different node the leader, the request is
 * retried on that node.
 */
const ATTEMPTS_MAX = 5

/** Transfers leadership to the member at address `to`. If `to` is undefined, any other member may take over. */
export async function handOff(
  access: ClusterAccess,
  to: string | undefined,
  timeoutMs = HANDOFF_TIMEOUT_MS,
): Promise<HandOff | FailedHandOff> {
  const route = routeToLeader(await fetchStatusAwaitingLeader(access, { timeoutMs }, timeoutMs))
  if ('why' in route) return { from: null, leader: null, error: new DecreeError('unreachable', route.why) }
  const from = route.leader.address
  if (from === to) return { from, leader: from }
  const request: AdminRpc<HandOffResponse> = (client, ...rest) => client.handOff({ to: to ?? '' }, ...rest)
  let leader = route.address
  for (let tries = 0; tries < ATTEMPTS_MAX; tries += 1) {
    const client = new AdminClient(leader, access.credentials, OWN_CONNECTION_OPTIONS)
    const response = await callNode(client, leader, request, { signal: access.signal, timeoutMs })
    client.close()
    if ('error' in response) return { from, leader: null, error: response.error }
    if (response.why === '' && (to === undefined || response.leader === to)) return { from, leader: response.leader }
    if (response.leader === '' || response.leader === leader) {
      return { from, leader: response.leader || null, error: new AdminRejection(response.why) }
    }
    leader = response.leader
    if (leader === to) return { from, leader }
  }
  const why = 'leadership keeps moving to other members. Try again.'
  return { from, leader, error: new DecreeError('unreachable', why, { outcome: 'unknown' }) }
}
