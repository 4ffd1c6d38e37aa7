import type { MemberStatus } from '../../proto/gen/decree/v1/store.ts'
import { SLOW_DISK_MS } from '../../proto/wire/slow-disk.ts'
import type { ServerStatus } from './fetch-status.ts'

/**
 * A message from a node counts as recent for this many ms. Nodes poll each other twice a second, so a running node is
 * never silent for this long.
 */
const RECENT_CONTACT_MS_MAX = 1_000
/** A node with a slow disk can be silent for this many syncs, because a response takes several turns of its event loop. */
const SILENT_SYNCS_MAX = 20

/** Finds a member's status in `servers`. Returns undefined if a different node responds at the member's address. */
export function nodeOf(servers: readonly ServerStatus[], { id, address }: MemberStatus): ServerStatus | undefined {
  const node = servers.find((server) => server.reached && server.status.id === id)
  return node ?? servers.find((server) => !server.reached && server.address === address)
}

/**
 * Whether this member is running as part of the cluster. If we cannot reach the member, we rely on reports from the
 * other nodes.
 */
export function isUp(servers: readonly ServerStatus[], member: MemberStatus): boolean {
  if (nodeOf(servers, member)?.reached !== false) return isReached(servers, member)
  return hasRecentPeerContact(servers, member) || slowSyncMsOf(servers, member) > 0
}

/** Whether syncs of this duration can explain why a node has been silent for so long. */
export function isStalledBySyncs(silentMs: number | undefined, syncMs = 0): boolean {
  return syncMs >= SLOW_DISK_MS && silentMs !== undefined && silentMs < SILENT_SYNCS_MAX * syncMs
}

/**
 * Returns the member's median sync time if it is running with a slow disk, and otherwise 0. Such a member may not
 * respond in time, so its peers' reports count instead.
 */
export function slowSyncMsOf(servers: readonly ServerStatus[], member: MemberStatus): number {
  const node = nodeOf(servers, member)
  if (node === undefined || (!node.reached && node.isTimeout !== true)) return 0
  if (node.reached) {
    const { syncMs = 0 } = node.status
    return syncMs >= SLOW_DISK_MS ? syncMs : 0
  }
  const [latest] = servers
    .flatMap((server) => (server.reached ? server.status.peers : []))
    .filter(({ address, syncMs }) => address === member.address && syncMs !== undefined)
    .sort((a, b) => (a.silentMs ?? 0) - (b.silentMs ?? 0))
  return isStalledBySyncs(latest?.silentMs, latest?.syncMs) ? (latest?.syncMs ?? 0) : 0
}

/** Whether the member responded to our status request and reported that it belongs to a cluster. */
export function isReached(servers: readonly ServerStatus[], member: MemberStatus): boolean {
  const node = nodeOf(servers, member)
  return node?.reached === true && node.status.cluster !== ''
}

/** Whether the member is definitely down: its host refused the connection, or a different node runs at its address. */
export function isDefinitelyDown(servers: readonly ServerStatus[], member: MemberStatus): boolean {
  const node = nodeOf(servers, member)
  return node === undefined || node.reached || node.isStopped === true
}

/** Whether another node has recently received a message from this member. */
export function hasRecentPeerContact(servers: readonly ServerStatus[], member: MemberStatus): boolean {
  const silentMs = silenceOf(servers, member)
  return silentMs !== null && silentMs < RECENT_CONTACT_MS_MAX
}

/** Time in ms since any node last received a message from this member, or null if unknown. */
export function silenceOf(servers: readonly ServerStatus[], { address }: MemberStatus): number | null {
  const reports = servers.flatMap((server) => {
    const isMember = server.reached && server.status.cluster !== ''
    return isMember ? server.status.peers.filter((peer) => peer.address === address) : []
  })
  const known = reports.flatMap(({ silentMs }) => silentMs ?? [])
  return known.length === 0 ? null : Math.min(...known)
}
