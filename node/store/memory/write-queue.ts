import { nextTurn } from '../../../proto/util/timers.ts'
import { WriteError } from '../errors.ts'
import type { RowChange } from '../tables.ts'
import type { LogRange } from './record-log.ts'

/** Limits for the queue and its batches. There is also a fixed limit of about 4 MiB of log records per batch. */
export interface WriteLimits {
  /** Maximum total size of the queued log records. */
  readonly waitingBytesMax: number
  readonly recordsMax: number
  /**
   * Maximum number of obsolete log records that one write deletes. Set this higher than `recordsMax`, so that old
   * records can be deleted faster than new ones are appended.
   */
  readonly dropsMax: number
  /**
   * Soft limit on the size of the row changes in one batch. The limit keeps a large backlog of rows from delaying the
   * batch's log records.
   */
  readonly commitBytes: number
}

const RECORDS_BYTES = 4 * 2 ** 20

/** A batch of log records and row changes that is written atomically. */
export interface QueuedWrite {
  readonly records: readonly Uint8Array[]
  readonly changes: readonly RowChange[]
  /** The number of records that this write deletes from the beginning of the log. */
  readonly dropped: number
  /** The log's range after this write. */
  readonly log: LogRange
}

interface Waiting<T> {
  readonly content: T
  readonly bytes: number
  readonly done: () => void
}

/**
 * Queues log records and row changes, and passes them to `write` one batch at a time. If a write fails, the queue calls
 * `failed` and stops.
 * @param place the storage's name, for error messages
 * @param log the range of records already in the log
 */
export function writeQueue(
  place: string,
  log: LogRange,
  limits: WriteLimits,
  write: (write: QueuedWrite) => Promise<void>,
  failed: (failure: unknown) => void,
) {
  const records: Waiting<Uint8Array>[] = []
  const commits: Waiting<readonly RowChange[]>[] = []
  /** The sequence number of the oldest log record that must be kept. */
  let kept = log.first
  let waitingBytes = 0
  let isDue = false
  let isRunning = false
  let isWriting = false
  let isOver = false

  const nextWrite = (adding: typeof records, committing: typeof commits): QueuedWrite => {
    const next = log.next + adding.length
    // Never empty the log. Some storage implementations derive the next sequence number from the newest record.
    const dropped = Math.max(0, Math.min(kept - log.first, limits.dropsMax, next - 1 - log.first))
    return {
      records: adding.map(({ content }) => content),
      changes: committing.flatMap(({ content }) => content),
      dropped,
      log: { first: log.first + dropped, next },
    }
  }

  const work = async (): Promise<void> => {
    // Let the caller's synchronous code finish first, so that everything it queues can share one write.
    await null
    while (!isOver && (isDue || records.length + commits.length > 0)) {
      isDue = false
      const adding = take(records, RECORDS_BYTES, limits.recordsMax)
      const committing = take(commits, limits.commitBytes)
      const next = nextWrite(adding, committing)
      isWriting = true
      await write(next)
      isWriting = false
      if (isOver) return
      log = next.log
      for (const { bytes } of adding) waitingBytes -= bytes
      for (const { done } of [...adding, ...committing]) done()
      // Yield between writes, so that a synchronous `write` implementation cannot starve the event loop.
      await nextTurn()
    }
    isRunning = false
  }

  const fail = (failure: unknown): void => {
    if (isOver) return
    isOver = true
    failed(failure)
  }

  const failOverloaded = (): void => {
    const waiting = `${Math.round(waitingBytes / 2 ** 20)} MiB`
    fail(new WriteError(`${place} is too slow for this cluster: ${waiting} of writes are pending.`))
  }

  const run = (): void => {
    if (isRunning || isOver) return
    isRunning = true
    work().catch(fail)
  }

  return {
    append: (record: Uint8Array, done: () => void): void => {
      records.push({ content: record, bytes: record.length, done })
      waitingBytes += record.length
      // Chosen decrees keep arriving from other nodes even while our storage is stalled. Fail before the backlog
      // exhausts our memory.
      if (waitingBytes > limits.waitingBytesMax) queueMicrotask(failOverloaded)
      run()
    },
    commit: (changes: readonly RowChange[], done: () => void): void => {
      const bytes = changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
      commits.push({ content: changes, bytes, done })
      run()
    },
    drop: (first: number): void => {
      kept = Math.max(kept, first)
    },
    /**
     * Forces a call to `write` even if nothing is queued. The Redis store needs this, because it runs its health checks
     * as part of a write.
     */
    touch: (): void => {
      isDue = true
      run()
    },
    isOver: (): boolean => isOver,
    /**
     * Stops the queue. Returns one last batch, which the caller can write in order to delete obsolete log records.
     * Returns null if a write is in progress or the queue has already stopped.
     */
    end: (): QueuedWrite | null => {
      const isIdle = !isWriting && !isOver
      isOver = true
      return isIdle ? nextWrite([], []) : null
    },
  }
}

/**
 * Removes and returns items from the front of `waiting`. Stops after `countMax` items, or once their total size reaches
 * `bytesMin`.
 */
function take<T>(waiting: Waiting<T>[], bytesMin: number, countMax = Number.POSITIVE_INFINITY): Waiting<T>[] {
  let bytes = 0
  let count = 0
  for (const item of waiting) {
    if (bytes >= bytesMin || count >= countMax) break
    bytes += item.bytes
    count += 1
  }
  return waiting.splice(0, count)
}
