/**
 * Returns monotonic time in ms. Unlike `performance.now()`, it is comparable across all threads and processes on the
 * machine.
 */
export function clockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}
