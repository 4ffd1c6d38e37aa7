import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

/** Roughly how much may be allocated between two full garbage collections while the heap is small. */
const HEADROOM_BYTES = 64 * 1024 * 1024

/**
 * Keeps V8 from running full garbage collections back to back. It changes a flag of the whole process, so only the `server`
 * command calls it.
 *
 * V8 starts a full collection when the heap and the buffers outside it have grown by a share of the heap's size. A node's heap is
 * small, and large values pass through it in buffers, so that would happen ten times a second and take half of the node's CPU time.
 * See docs/internals/performance.md for the measurement.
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

/** The growth that V8 should allow, in steps of 100 %. 0 leaves the decision to V8, which suits large heaps. */
export function growingPercent(heapBytes: number): number {
  return 100 * Math.min(4, Math.round(HEADROOM_BYTES / heapBytes))
}
