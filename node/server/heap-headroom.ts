import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { ownMemoryBytes } from '../runtime/process-memory.ts'

/** The range of the headroom, which is roughly how much garbage may accumulate between two full collections. */
const HEADROOM_BYTES_MIN = 8 * 1024 * 1024
const HEADROOM_BYTES_MAX = 64 * 1024 * 1024
/** The headroom is adjusted so that full collections are about this far apart. */
const INTERVAL_MS = 4_000
/** A larger heap keeps V8's default behavior. */
const HEAP_BYTES_MAX = 128 * 1024 * 1024
/** A process that uses less memory than this does not trade CPU time for memory. */
const SAVING_BYTES_MIN = 192 * 1024 * 1024

/**
 * Adapts the growth of the heap between full garbage collections to the load. The setting affects the whole process,
 * so only the `server` command calls this function.
 *
 * With V8's defaults, the buffers for large values trigger such frequent collections that they can take half of a
 * busy node's CPU time. A fixed headroom would waste memory on a quiet node, because the allocator rarely returns
 * freed buffers to the operating system (see docs/internals/performance.md).
 */
export function keepHeapHeadroom(): void {
  let [headroomBytes, collectedAtMs] = [HEADROOM_BYTES_MIN, Number.NEGATIVE_INFINITY]
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { detail, startTime } = entry as typeof entry & { readonly detail: NodeGCPerformanceDetail }
      if (detail.kind !== constants.NODE_PERFORMANCE_GC_MAJOR) continue
      headroomBytes = nextHeadroom(headroomBytes, startTime - collectedAtMs)
      collectedAtMs = startTime
      const oldSpaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'))
      const heapBytes = oldSpaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
      setFlagsFromString(`--heap-growing-percent=${growingPercent(heapBytes, headroomBytes)}`)
      const isSaving = savesMemory(heapBytes, headroomBytes, ownMemoryBytes())
      setFlagsFromString(isSaving ? '--optimize-for-size' : '--no-optimize-for-size')
    }
  }).observe({ entryTypes: ['gc'] })
}

/** Returns the new headroom, given that `bytes` of headroom lasted for `elapsedMs`. It at most doubles. */
export function nextHeadroom(bytes: number, elapsedMs: number): number {
  return Math.max(HEADROOM_BYTES_MIN, Math.min(HEADROOM_BYTES_MAX, 2 * bytes, (bytes * INTERVAL_MS) / elapsedMs))
}

/**
 * Whether V8 should shrink the young generation and compact the old one. By default, it commits more than twice the
 * live heap. A node that needs much headroom is too busy for the additional collections.
 */
export function savesMemory(heapBytes: number, headroomBytes: number, processBytes: number): boolean {
  return processBytes >= SAVING_BYTES_MIN && heapBytes <= HEAP_BYTES_MAX && headroomBytes < HEADROOM_BYTES_MAX / 2
}

/** Returns the value for V8's `--heap-growing-percent` flag. For large heaps it is 0, which selects V8's default. */
export function growingPercent(heapBytes: number, headroomBytes: number): number {
  return heapBytes > HEAP_BYTES_MAX ? 0 : Math.min(400, Math.round((100 * headroomBytes) / heapBytes))
}
