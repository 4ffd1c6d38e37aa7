import type { LoadStatus, ProgramLoad } from '../../../proto/gen/decree/v1/store.ts'
import { type CallerTotals, mergeCallers } from '../callers.ts'

/** The activity of one or more nodes between two status responses. Each counter is converted to a rate per second. */
export interface Interval extends Readonly<Pick<LoadStatus, 'committed' | 'aborted' | 'failed' | 'durations'>> {
  /**
   * The activity per program, most expensive first. Programs that differ only in their literals are counted together.
   */
  readonly programs: readonly ProgramRate[]
  /** The callers that are connected or were recently active, most expensive first. `connections` is not a rate. */
  readonly callers: readonly CallerTotals[]
}

export type ProgramRate = Readonly<Omit<ProgramLoad, 'id'>>

/** Returns a node's activity between two status responses, or null if the node restarted in between. */
export function activityBetween(before: LoadStatus, now: LoadStatus): Interval | null {
  const seconds = (now.upMs - before.upMs) / 1_000
  if (seconds <= 0) return null
  const rate = (count: number) => count / seconds
  const counted = new Map(before.durations.map(({ ms, count }) => [ms, count]))
  const known = new Map(before.programs.map((program) => [program.id, program]))
  const knownCallers = new Map(before.callers.map((caller) => [caller.id, caller]))
  return {
    committed: rate(now.committed - before.committed),
    aborted: rate(now.aborted - before.aborted),
    failed: rate(now.failed - before.failed),
    durations: now.durations.map(({ ms, count }) => ({ ms, count: rate(count - (counted.get(ms) ?? 0)) })),
    programs: mergeAndSortByCost(
      now.programs.map(({ id, text, runs, cost }) => {
        const old = known.get(id)
        return { text, runs: rate(runs - (old?.runs ?? 0)), cost: rate(cost - (old?.cost ?? 0)) }
      }),
    ),
    callers: now.callers.flatMap(({ id, ...caller }) => {
      for (const field of RATES) caller[field] = rate(caller[field] - (knownCallers.get(id)?.[field] ?? 0))
      const isRecent = (caller.calledAgoMs ?? RECENT_MS) < RECENT_MS
      const isActive = isRecent || caller.connections > 0 || RATES.some((field) => caller[field] > 0)
      return isActive && caller.kind !== 'certificate' ? caller : []
    }),
  }
}

const RECENT_MS = 5 * 60_000
const RATES = ['calls', 'cost', 'failed', 'rejected'] as const

const byCost = (a: CallerTotals, b: CallerTotals) =>
  b.cost - a.cost ||
  b.rejected - a.rejected ||
  (a.calledAgoMs ?? RECENT_MS) - (b.calledAgoMs ?? RECENT_MS) ||
  b.connections - a.connections

/** Sums the activity of several nodes. */
export function sumIntervals(intervals: readonly Interval[]): Interval {
  const sum = (of: (interval: Interval) => number) => intervals.reduce((total, interval) => total + of(interval), 0)
  const durations = new Map<number, number>()
  for (const { ms, count } of intervals.flatMap((interval) => interval.durations)) {
    durations.set(ms, (durations.get(ms) ?? 0) + count)
  }
  return {
    committed: sum(({ committed }) => committed),
    aborted: sum(({ aborted }) => aborted),
    failed: sum(({ failed }) => failed),
    durations: Array.from(durations, ([ms, count]) => ({ ms, count })).sort((a, b) => a.ms - b.ms),
    programs: mergeAndSortByCost(intervals.flatMap(({ programs }) => programs)),
    callers: mergeCallers(intervals.flatMap(({ callers }) => callers).sort(byCost)).toSorted(byCost),
  }
}

/**
 * Returns a latency percentile in ms, or null if no programs ran. For example, a `share` of 0.99 selects the 99th
 * percentile.
 */
export function percentile({ durations }: Interval, share: number): number | null {
  const all = durations.reduce((total, { count }) => total + count, 0)
  let left = all * share
  for (const { ms, count } of durations) {
    left -= count
    if (count > 0 && left <= all * ROUNDING_TOLERANCE) return ms
  }
  return null
}

/**
 * Combines programs that have the same text by adding up their rates. The result lists the most expensive program
 * first, and omits programs that did not run.
 */
function mergeAndSortByCost(programs: readonly ProgramRate[]): readonly ProgramRate[] {
  const byText = new Map<string, ProgramRate>()
  for (const { text, runs, cost } of programs) {
    const same = byText.get(text)
    if (runs > 0) byText.set(text, { text, runs: runs + (same?.runs ?? 0), cost: cost + (same?.cost ?? 0) })
  }
  return [...byText.values()].sort((a, b) => b.cost - a.cost)
}

/** Tolerance for floating-point error when summing rates. */
const ROUNDING_TOLERANCE = 1e-9
