/** A time interval. Both ends are `clockMs` timestamps. */
export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/** Outage statistics for a period, as defined by the Perseus benchmark. Each caller is pinned to one node. */
export interface Outages {
  /** The longest interval in which none of the nodes responded. */
  readonly downtimeMs: number
  /** The total time during which only one of the three nodes was responding. */
  readonly partialMs: number
  /** Like `recoveryMs`, but ignores the node that suffered the fault. */
  readonly disturbanceMs: number
  /** The time from the start of the measurement until all nodes have fully recovered. */
  readonly recoveryMs: number
}

/** The resolution to which outage durations are rounded. */
export const RESOLUTION_MS = 10

/**
 * The outage threshold. A gap between two responses counts as an outage only if it is longer than this. On a busy
 * machine, gaps of a few milliseconds are normal, and some last tens of milliseconds.
 */
export const OUTAGE_THRESHOLD_MS = 50

/** Returns the longest interval without a response. The interval overlaps `span` and may extend beyond it. */
export function longestGap(answersMs: readonly number[], span: Span): Span {
  return gaps(answersMs, span).reduce((longest, gap) => (lengthMs(gap) > lengthMs(longest) ? gap : longest))
}

export function longestGapMs(answersMs: readonly number[], span: Span): number {
  return lengthMs(longestGap(answersMs, span))
}

export function lengthMs({ fromMs, toMs }: Span): number {
  return toMs - fromMs
}

/**
 * Calculates the outages during `span`. `responseTimes` has one sorted list of timestamps per node, and `faultyIndex`
 * identifies the node that suffered the fault.
 */
export function outagesIn(responseTimes: readonly (readonly number[])[], span: Span, faultyIndex: number): Outages {
  const all = responseTimes.flat().sort((a, b) => a - b)
  const outages = responseTimes.map((answersMs) =>
    gaps(answersMs, span)
      .filter(({ fromMs, toMs }) => toMs - fromMs > OUTAGE_THRESHOLD_MS)
      .map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, span.fromMs), toMs: Math.min(toMs, span.toMs) })),
  )
  const endMs = (some: readonly Span[]): number => Math.max(span.fromMs, ...some.map(({ toMs }) => toMs)) - span.fromMs
  return {
    downtimeMs: longestGapMs(all, span),
    partialMs: outageDurationMs(outages, responseTimes.length - 1),
    disturbanceMs: endMs(outages.filter((_, n) => n !== faultyIndex).flat()),
    recoveryMs: endMs(outages.flat()),
  }
}

/** The total time in which exactly `count` of the callers had an outage. */
function outageDurationMs(outages: readonly (readonly Span[])[], count: number): number {
  const edges = outages.flat().flatMap(({ fromMs, toMs }) => [
    { atMs: fromMs, change: 1 },
    { atMs: toMs, change: -1 },
  ])
  edges.sort((a, b) => a.atMs - b.atMs)
  let out = 0
  let sumMs = 0
  edges.forEach(({ atMs, change }, n) => {
    if (out === count) sumMs += atMs - (edges[n - 1]?.atMs ?? atMs)
    out += change
  })
  return sumMs
}

/**
 * Returns the gaps that overlap the given period. A gap is the interval between two consecutive responses. The result
 * is never empty.
 */
function gaps(answersMs: readonly number[], { fromMs, toMs }: Span): Span[] {
  const found: Span[] = []
  let last: number | undefined
  for (const atMs of answersMs) {
    if (atMs > fromMs) {
      found.push({ fromMs: last ?? fromMs, toMs: atMs })
      if (atMs >= toMs) return found
    }
    last = atMs
  }
  found.push({ fromMs: last ?? fromMs, toMs })
  return found
}

/** The start time, response time and revision of a successful call. */
export interface TimedCall extends Span {
  readonly revision: number
}

/** Decodes the recorded call timings. `times` has three numbers per call: revision, start time and response time. */
export function callsIn(times: Float64Array): TimedCall[] {
  return Array.from({ length: times.length / 3 }, (_, n) => {
    const [revision = 0, fromMs = 0, toMs = 0] = times.subarray(3 * n, 3 * n + 3)
    return { revision, fromMs, toMs }
  })
}

/** The duration of the longest call that overlaps the period, in ms; 0 if there is none. */
export function longestCallMs(calls: readonly Span[], { fromMs, toMs }: Span): number {
  return calls
    .filter((call) => call.toMs >= fromMs && call.fromMs <= toMs)
    .reduce((longest, call) => Math.max(longest, lengthMs(call)), 0)
}
