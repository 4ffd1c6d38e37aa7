const MULTIPLES = [1, 2, 5, 10, 20, 50, 100, 200, 500]
const STEPS_MAX = 4

/**
 * Returns axis ticks at round numbers from 0 to at least `max`. Pass a `base` of 1,024 for an axis in bytes, so that
 * the ticks are round in KiB or MiB. Otherwise pass 1,000.
 */
export function ticksUpTo(max: number, base: number): number[] {
  for (let unit = 1; ; unit *= base) {
    for (const multiple of MULTIPLES) {
      // For bytes, use 512 instead of 500, so that two steps make 1 MiB rather than 1000 KiB.
      const step = (multiple === 500 ? base / 2 : multiple) * unit
      const steps = Math.max(1, Math.ceil(max / step))
      if (steps <= STEPS_MAX) return Array.from({ length: steps + 1 }, (_, index) => index * step)
    }
  }
}
