/**
 * Returns the nearest-rank percentile for `share`, a fraction from 0 to 1, or NaN if there are no values. `sorted` must
 * be in ascending order.
 */
export function percentile(sorted: ArrayLike<number>, share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN
}

/** The distribution of measured values. If there are no values, all fields except `count` are NaN. */
export interface Distribution {
  readonly count: number
  readonly min: number
  readonly median: number
  readonly p95: number
  readonly max: number
}

export function distributionOf(values: readonly number[]): Distribution {
  const sorted = values.toSorted((a, b) => a - b)
  const at = (share: number) => percentile(sorted, share)
  return { count: sorted.length, min: at(0), median: at(0.5), p95: at(0.95), max: at(1) }
}

/** The median, minimum and maximum of a measurement over several benchmark rounds. */
export interface Spread {
  readonly median: number
  readonly least: number
  readonly most: number
}

/**
 * Returns the median, minimum and maximum of the values, or null if any value is missing. For an even number of values,
 * the median is the mean of the middle two.
 */
export function spreadOf(values: readonly (number | null)[]): Spread | null {
  const known = values.filter((value) => value !== null)
  const sorted = known.toSorted((a, b) => a - b)
  const [least] = sorted
  if (known.length < values.length || least === undefined) return null
  const upper = sorted[sorted.length >> 1] ?? least
  const lower = sorted[(sorted.length - 1) >> 1] ?? least
  return { median: (lower + upper) / 2, least, most: sorted.at(-1) ?? least }
}

/** Returns the sum, or null if any part is unknown. */
export function sum(parts: readonly (number | null)[]): number | null {
  return parts.reduce<number | null>((total, part) => (total === null || part === null ? null : total + part), 0)
}

export function difference(was: number | null | undefined, is: number | null | undefined): number | null {
  return typeof was === 'number' && typeof is === 'number' ? is - was : null
}

export function ratio(part: number | null, whole: number | null): number | null {
  return part === null || whole === null || whole === 0 ? null : part / whole
}
