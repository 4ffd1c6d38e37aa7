import { recentFailures } from '../failures.ts'
import { toAbsentNode } from '../fetch-status.ts'
import { assessHealth, highestApplied } from '../health.ts'
import { type Interval, percentile } from './interval.ts'
import { clusterInterval, findingsAmong, type NodeSample } from './poll.ts'

/** Formats the nodes' activity as one line of JSON. */
export function topJson(nodes: readonly NodeSample[], servedBy?: string): string {
  const servers = nodes.map(({ server }) => server)
  const { isHealthy, summary, leader, up, members } = assessHealth(servers)
  const highest = highestApplied(servers)
  const all = clusterInterval(nodes)
  return JSON.stringify({
    servedBy,
    healthy: isHealthy,
    summary,
    leader,
    up,
    members,
    ...rates(all),
    nodes: nodes.map(({ server, interval }) => {
      if (!server.reached) return toAbsentNode(server)
      const { role, complete, load, held, process } = server.status
      return {
        address: server.address,
        reached: true,
        role,
        ...rates(interval),
        waiting: load?.waiting ?? null,
        lag: highest - complete,
        diskMs: process?.syncs === undefined || process.syncs.count === 0 ? null : process.syncs.medianMs,
        usedBytes: held?.usedBytes ?? null,
        memoryBytes: held?.memoryBytes ?? null,
        clients: process?.clients ?? null,
      }
    }),
    programs: all?.programs.map(({ text, runs, cost }) => ({ text, runs: rounded(runs), cost: rounded(cost) })) ?? null,
    failures: recentFailures(servers),
    callers:
      all?.callers.map(({ kind, name, calls, cost, failed, rejected, connections, program, problem, calledAgoMs }) => ({
        ...{
          kind,
          name,
          calls: rounded(calls),
          cost: rounded(cost),
          failed: rounded(failed),
          rejected: rounded(rejected),
        },
        ...{ connections, program, problem, calledAgoMs },
      })) ?? null,
    findings: findingsAmong(nodes),
  })
}

/** Returns the transaction rates (per second) and latency percentiles. Unknown values are null. */
function rates(interval: Interval | null): object {
  if (interval === null) return { committed: null, aborted: null, failed: null, p50Ms: null, p99Ms: null }
  const [committed, aborted, failed] = [interval.committed, interval.aborted, interval.failed].map(rounded)
  return { committed, aborted, failed, p50Ms: percentile(interval, 0.5), p99Ms: percentile(interval, 0.99) }
}

function rounded(rate: number): number {
  return Math.round(rate * 10) / 10
}
