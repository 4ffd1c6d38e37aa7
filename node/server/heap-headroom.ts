import { performance } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { onFullCollection } from '../../proto/util/full-collections.ts'
import type { FrontendMessage } from '../../proto/wire/frontend-options.ts'

/** The range of the headroom, which is roughly how much garbage may accumulate between two full collections. */
const HEADROOM_BYTES_MIN = 8 * 1024 * 1024
const HEADROOM_BYTES_MAX = 64 * 1024 * 1024
/** The headroom is adjusted so that full collections are about this far apart. */
const INTERVAL_MS = 4_000
/** The thresholds of `needsFullHeadroom`. */
const BUSY_SHARE = 0.25
const SMALL_HEAP_BYTES = 24 * 1024 * 1024
/** A larger heap keeps V8's default behavior. */
const HEAP_BYTES_MAX = 128 * 1024 * 1024

/**
 * Adapts the growth of the heap between full garbage collections to the load. The setting affects the whole process,
 * so only the `server` command calls this function.
 *
 * With V8's defaults, the buffers for large values trigger such frequent collections that they can take half of a
 * busy node's CPU time. A fixed headroom would waste memory on a quiet node, because the allocator rarely returns
 * freed buffers to the operating system (see docs/internals/performance.md).
 */
export function keepHeapHeadroom(): void {
  const headroom = new Headroom()
  let heapBytes = oldGenerationBytes()
  let loop = performance.eventLoopUtilization()
  let isBusy = false
  const adapt = (threadId: number): void => {
    const neededBytes = headroom.afterCollection(threadId, performance.now())
    const headroomBytes = isBusy ? HEADROOM_BYTES_MAX : neededBytes
    setFlagsFromString(`--heap-growing-percent=${growingPercent(heapBytes, headroomBytes)}`)
  }
  onFullCollection(() => {
    heapBytes = oldGenerationBytes()
    isBusy = needsFullHeadroom(heapBytes, performance.eventLoopUtilization(loop).utilization)
    loop = performance.eventLoopUtilization()
    adapt(0)
  })
  process.on('worker', (worker) =>
    worker.on('message', (message?: FrontendMessage | null) => {
      if (message?.type === 'collected') adapt(worker.threadId)
    }),
  )
}

function oldGenerationBytes(): number {
  const oldSpaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'))
  return oldSpaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
}

/** Each thread has a separate heap, but V8's flags are shared. The busiest thread therefore determines the headroom. */
export class Headroom {
  readonly #threads = new Map<number, { readonly bytes: number; readonly atMs: number }>()

  /** Records a thread's full collection, and returns the headroom of the process in bytes. */
  afterCollection(threadId: number, nowMs: number): number {
    const last = this.#threads.get(threadId)
    const next = last === undefined ? HEADROOM_BYTES_MIN : nextHeadroom(last.bytes, nowMs - last.atMs)
    this.#threads.set(threadId, { bytes: next, atMs: nowMs })
    // An idle thread no longer collects, so its headroom must shrink with time alone.
    return Math.max(
      ...Array.from(this.#threads.values(), ({ bytes, atMs }) => Math.min(bytes, nextHeadroom(bytes, nowMs - atMs))),
    )
  }
}

/**
 * Whether frequent collections would delay more than one call in a hundred. `utilization` is the share of the time in
 * which the event loop is working.
 */
export function needsFullHeadroom(heapBytes: number, utilization: number): boolean {
  return heapBytes > SMALL_HEAP_BYTES && utilization > BUSY_SHARE
}

/** Returns the new headroom, given that `bytes` of headroom lasted for `elapsedMs`. It at most doubles. */
export function nextHeadroom(bytes: number, elapsedMs: number): number {
  return Math.max(HEADROOM_BYTES_MIN, Math.min(HEADROOM_BYTES_MAX, 2 * bytes, (bytes * INTERVAL_MS) / elapsedMs))
}

/** Returns the value for V8's `--heap-growing-percent` flag. For large heaps it is 0, which selects V8's default. */
export function growingPercent(heapBytes: number, headroomBytes: number): number {
  return heapBytes > HEAP_BYTES_MAX ? 0 : Math.min(400, Math.round((100 * headroomBytes) / heapBytes))
}
