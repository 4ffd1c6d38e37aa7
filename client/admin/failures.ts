import type { ProgramFailure } from '../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from './fetch-status.ts'

/**
 * Adds up the recent failures of all nodes, because each has counted only while it led. Failures that continue come
 * before those that have stopped, and then the most frequent come first.
 */
export function recentFailures(servers: readonly ServerStatus[]): readonly ProgramFailure[] {
  const sites = new Map<string, ProgramFailure>()
  for (const failure of servers.flatMap((server) => (server.reached && server.status.load?.failures) || [])) {
    const { program, code, file, line } = failure
    const key = `${program} ${code} ${line} ${file}`
    const { count = 0, agoMs = failure.agoMs } = sites.get(key) ?? {}
    sites.set(key, { ...failure, count: count + failure.count, agoMs: Math.round(Math.min(agoMs, failure.agoMs)) })
  }
  const minutes = ({ agoMs }: ProgramFailure) => Math.floor(agoMs / 60_000)
  return [...sites.values()].sort((a, b) => minutes(a) - minutes(b) || b.count - a.count)
}
