import type { ServerStatus } from './fetch-status.ts'

/** A cluster event reported by one or more nodes. See `ClusterEvent` in store.proto. */
export interface ReportedEvent {
  readonly type: string
  readonly address: string | null
  readonly startMs: number
  /** The end time, or null if the event is ongoing. */
  readonly endMs: number | null
  /**
   * The nodes that observed the event. Nodes can disagree: in a partition, each side reports the other as unreachable.
   */
  readonly reportedBy: readonly string[]
}

const EVENTS_MAX = 100
/**
 * The maximum time gap between two reports of the same event. Some tolerance is needed because nodes observe an event
 * at slightly different times, and their clocks differ.
 */
const TOLERANCE_MS = 2_000

/**
 * Merges the nodes' recent events into one list, newest first. Overlapping reports from different nodes become one
 * event.
 */
export function mergeEvents(servers: readonly ServerStatus[]): readonly ReportedEvent[] {
  const reports = servers.flatMap((server) => {
    const events = server.reached ? (server.status.recent?.events ?? []) : []
    return events.map((event) => ({ ...event, address: event.address || null, reporter: server.address }))
  })
  const merged: ReportedEvent[] = []
  for (const { type, address, startMs, endMs = null, reporter } of reports.sort((a, b) => a.startMs - b.startMs)) {
    const index = merged.findIndex((event) => event.type === type && event.address === address)
    const latest = merged[index]
    if (latest === undefined || !continues(latest, startMs, reporter)) {
      merged.unshift({ type, address, startMs, endMs, reportedBy: [reporter] })
      continue
    }
    merged[index] = {
      ...latest,
      endMs: latest.endMs === null || endMs === null ? null : Math.max(latest.endMs, endMs),
      reportedBy: [...new Set([...latest.reportedBy, reporter])].sort(),
    }
  }
  return merged.filter(({ endMs }, index) => index < EVENTS_MAX || endMs === null)
}

function continues({ endMs, reportedBy }: ReportedEvent, startMs: number, reporter: string): boolean {
  return endMs === null || startMs <= endMs + (reportedBy.includes(reporter) ? 0 : TOLERANCE_MS)
}
