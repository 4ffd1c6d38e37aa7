/** A time interval. Both ends are `clockMs` timestamps. */
export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/**
 * The outages in a period, using the same measures as the Perseus benchmark. A "tied" caller is pinned to a single
 * node.
 */
export interface Outages {
  /** The longest time during which no node responded to the caller pinned to it. */
  readonly downtimeMs: number
  /** The total time during which exactly one of the three nodes was serving the caller pinned to it. */
  readonly partialMs: number
  /** The time from the start of the period until the last outage ended for the callers pinned to the healthy nodes. */
  readonly disturbanceMs: number
  /** The time from the start of the period until the last outage ended for all pinned callers. */
  readonly recoveryMs: number
}

/** The resolution to which outage durations are rounded. */
export const RESOLUTION_MS = 10

/**
 * The longest gap between a caller's responses that counts as latency rather than an outage. On a busy machine, gaps of
 * a few milliseconds are normal, and some last tens of milliseconds.
 */
export const SERVED_MS_MAX = 50

/**
 * Returns the longest gap between consecutive responses that overlaps `span`. If no response precedes `span`, the first
 * gap begins at its start. If no response follows `span`, the last gap finishes at its end.
 */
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
 * Calculates the outages during `span`. Each caller is pinned to one node, and `tied` contains each caller's response
 * timestamps in ascending order. `afflicted` is the index of the caller whose node suffered the fault.
 */
export function outagesIn(tied: readonly (readonly number[])[], span: Span, afflicted: number): Outages {
  const all = tied.flat().sort((a, b) => a - b)
  const outages = tied.map((answersMs) =>
    gaps(answersMs, span)
      .filter(({ fromMs, toMs }) => toMs - fromMs > SERVED_MS_MAX)
      .map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, span.fromMs), toMs: Math.min(toMs, span.toMs) })),
  )
  const endMs = (some: readonly Span[]): number => Math.max(span.fromMs, ...some.map(({ toMs }) => toMs)) - span.fromMs
  return {
    downtimeMs: longestGapMs(all, span),
    partialMs: timeOutMs(outages, tied.length - 1),
    disturbanceMs: endMs(outages.filter((_, n) => n !== afflicted).flat()),
    recoveryMs: endMs(outages.flat()),
  }
}

/** The total time in which exactly `count` of the callers had an outage. */
function timeOutMs(outages: readonly (readonly Span[])[], count: number): number {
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

/** Returns the intervals between consecutive responses that overlap the given period. There is always at least one. */
function gaps(answersMs: readonly number[], { fromMs, toMs }: Span): Span[] {
  const found: Span[] = []
  let last: number | undefined
  for (const atMs of answersMs) {
    if (atMs > fromMs) {
      if (last !== undefined || atMs <= toMs) found.push({ fromMs: last ?? fromMs, toMs: atMs })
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

/** Decodes the call timings that callers recorded. See `Look` for the layout of `times`. */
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
