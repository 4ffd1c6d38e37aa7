import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

/** Roughly how much may be allocated between two full garbage collections while the heap is small. */
const HEADROOM_BYTES = 64 * 1024 * 1024

/**
 * Lets the heap grow further between full garbage collections. The setting affects the whole process, so only the
 * `server` command calls this function.
 *
 * With V8's defaults, the buffers for large values trigger such frequent collections that they can take half of a
 * node's CPU time (see docs/internals/performance.md).
 */
export function keepHeapHeadroom(): void {
  let current = 0
  new PerformanceObserver(() => {
    const oldSpaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'))
    const percent = growingPercent(oldSpaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0))
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`)
    current = percent
  }).observe({ entryTypes: ['gc'] })
}

/**
 * Returns the value for V8's `--heap-growing-percent` flag, a multiple of 100. For large heaps it returns 0, which
 * selects V8's default behavior.
 */
export function growingPercent(heapBytes: number): number {
  return 100 * Math.min(4, Math.round(HEADROOM_BYTES / heapBytes))
}
