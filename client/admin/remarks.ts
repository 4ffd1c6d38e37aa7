import { quoted } from '../../lang/tools/visible.ts'
import type { DataFault, DelayStatus, HeldStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { expiresSoon, formatUtcDate } from '../../proto/transport/tls/credentials.ts'
import type { ServerStatus } from './fetch-status.ts'
import { countText, durationText, formatIsoSeconds } from './words.ts'

// Message fragments that describe node problems. Both `client status` and `client doctor` use them.

/** Whether any node's data is unreadable or differs from another node's. */
export function hasFaults(servers: readonly ServerStatus[]): boolean {
  return servers.some((server) => server.reached && server.status.faults.length > 0)
}

/**
 * Describes the faults that a node has found in its data. The result contains:
 * - One message for each peer that holds different data. `other` identifies the peer.
 * - One message for the unreadable records, if there are any. `other` is empty.
 */
export function faultRemarks(node: StatusResponse): readonly { readonly other: string; readonly text: string }[] {
  const { address, faults } = node
  return [...new Set(faults.map(({ other }) => other))].map((other) => {
    const what = recordsText(faults.filter((fault) => fault.other === other))
    const text =
      other === ''
        ? `${address} cannot read ${what}, and no other node has supplied a copy`
        : `${address} and ${other} hold different data: ${what}`
    return { other, text }
  })
}

function recordsText(faults: readonly DataFault[]): string {
  const [first] = faults
  if (first === undefined) return ''
  const name = first.session === '' ? `the key ${quoted(first.key)}` : `the session ${first.session}`
  return faults.length === 1 ? name : `${name} and ${faults.length - 1} more`
}

/** Warnings and remarks about the stored data, one sentence each. */
export function storageRemarks(servers: readonly ServerStatus[]): readonly string[] {
  const all = servers.flatMap((server) => (server.reached ? (server.status.held ?? []) : []))
  return all.flatMap((held) => [held.warning, delayRemark(held, held.delay)]).filter((remark) => remark !== '')
}

/**
 * Explains which node is delaying the cleanup of tombstones and expired sessions. Returns an empty string if there is
 * no delay or nothing to clean up.
 */
export function delayRemark(held: HeldStatus, delay: DelayStatus | undefined): string {
  if (delay === undefined) return ''
  const { address, why, slots, sinceMs, leftMs } = delay
  const { tombstones, expiredSessions } = held
  if (tombstones + expiredSessions === 0) return ''
  const kept = [[tombstones, 'tombstone'] as const, [expiredSessions, 'expired session'] as const]
  const what = kept.flatMap(([count, noun]) => (count === 0 ? [] : [countText(count, noun)])).join(' and ')
  const are = tombstones + expiredSessions === 1 ? 'is' : 'are'
  if (why !== 'away')
    return `${address} is ${slots ? `${countText(slots, 'slot')} ` : ''}behind: ${what} ${are} kept until it has caught up`
  const since = sinceMs === undefined ? '' : ` since ${formatIsoSeconds(sinceMs)}`
  const minutes = Math.max(1, Math.ceil((leftMs ?? 0) / 60_000))
  const until = leftMs === undefined ? 'until it is back' : `for another ${countText(minutes, 'minute')} at most`
  return `${address} has been unreachable${since}: ${what} ${are} kept for it ${until}`
}

/** Returns a warning if the node's data files were deleted while it was running, or an empty list otherwise. */
export function deletedFilesFault(
  server: ServerStatus,
): readonly { readonly text: string; readonly isSaved: boolean }[] {
  const deleted = server.reached ? server.status.process?.deletedFiles : undefined
  if (deleted === undefined) return []
  const { timeMs, saved: isSaved, why } = deleted
  const what = `someone deleted the data files of ${server.address} at ${formatIsoSeconds(timeMs)} while it was running`
  const now = isSaved ? 'it has rewritten them' : 'they have not been rewritten yet'
  return [{ text: `${what}, and ${now}${why === '' ? '' : ` (${why.replace(/\.$/, '')})`}`, isSaved }]
}

/** Describes the server's clock skew if it exceeds one second. */
export function clockFault(server: ServerStatus): readonly string[] {
  if (!server.reached || server.status.clockAheadMs === 0) return []
  const { clockAheadMs: ms } = server.status
  const seconds = (Math.abs(ms) / 1_000).toLocaleString('en-US', { maximumFractionDigits: 1 })
  return [`the clock of ${server.address} is ${seconds} s ${ms > 0 ? 'ahead of' : 'behind'} the majority of members`]
}

/**
 * Returns how far cluster time (a program's `now()`) is ahead of wall-clock time, in ms. An offset of up to one second
 * is reported as 0.
 */
export function timeAheadMs(servers: readonly ServerStatus[]): number {
  return Math.max(0, ...servers.map((server) => (server.reached ? (server.status.timeAheadMs ?? 0) : 0)))
}

/**
 * Returns a warning if cluster time is ahead of wall-clock time, stating the offset and how long it will take to
 * correct. Otherwise returns an empty list.
 */
export function timeFault(servers: readonly ServerStatus[]): readonly string[] {
  const aheadMs = timeAheadMs(servers)
  if (aheadMs === 0) return []
  // Cluster time runs at half speed until wall-clock time catches up, so closing the gap takes `2 * aheadMs`.
  return [
    `the cluster's time is ${durationText(aheadMs)} ahead of the clocks, and runs at half speed for another ${durationText(2 * aheadMs)}`,
  ]
}

/** Returns a warning if the node's certificate has expired or will expire within 14 days. */
export function certificateFault(server: ServerStatus, nowMs: number = Date.now()): readonly string[] {
  const tls = server.reached ? server.status.process?.tls : undefined
  if (tls === undefined || !expiresSoon(tls.expiresMs, nowMs)) return []
  const when = tls.expiresMs <= nowMs ? 'has expired' : `expires on ${formatUtcDate(tls.expiresMs)}`
  return [`the certificate of ${server.address} ${when}`]
}
