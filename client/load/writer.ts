import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { limits } from '../../lang/limits.ts'
import { copyError, DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { inBatches, isRejected } from '../program/batches.ts'
import { programOf, type Request, reasonWithoutPosition, violatesIndex } from '../program/requests.ts'
import { decodeValue } from '../value.ts'
import type { ExpiryOptions, LoadEntry, LoadOptions, LoadProgress } from './options.ts'
import { batchOf, excludeRanges, type Item, type LoadBatch, putsOf, RETURN_EXPIRED } from './part.ts'
import { createPipeline } from './pipeline.ts'
import type { ProgressEntry } from './progress-entry.ts'

/**
 * Creates a writer that stores several batches concurrently. If a batch fails, the writer calls `stop.abort` with the
 * error.
 */
export function openWriter(
  ask: Request,
  entry: ProgressEntry | null,
  options: LoadOptions & ExpiryOptions,
  stop: AbortController,
) {
  const inFlight = new Set<Promise<unknown>>()
  const pipeline = createPipeline(ask, stop.signal, entry !== null)
  /**
   * The keys that are currently being written. A batch is not sent while any of its keys is in this set. This ensures
   * that the last value wins if the input repeats a key.
   */
  const busyKeys = new Set<string>()
  const progress = { stored: 0, resumed: 0, rejected: 0 }
  let hasSent = false

  /**
   * Builds the error that a failed load throws. Once a batch has been sent, some entries may already be stored, so the
   * outcome is `unknown`.
   */
  const failure = (error: DecreeError): DecreeError =>
    copyError(error, { outcome: hasSent ? 'unknown' : error.outcome, requestId: undefined })

  /** Reports an entry that cannot be stored. Throws if there is no `onRejected` callback. */
  const reject = (error: DecreeError, entry: LoadEntry, index: number): void => {
    if (options.onRejected === undefined) throw failure(withEntryContext(error, entry, index))
    progress.rejected += 1
    options.onRejected(error, entry)
  }

  const count = (stored: number, resumed: number): void => {
    progress.stored += stored
    progress.resumed += resumed
    options.onProgress?.({ ...progress })
  }

  /**
   * Writes a batch, and returns the number of entries skipped because they had expired.
   *
   * A resumable load may find that part of the batch is already stored. In that case, this writes nothing and returns
   * null, and the caller retries with the remaining entries.
   */
  const send = async (request: Request, part: LoadBatch): Promise<number | null> => {
    hasSent = true
    const puts = putsOf(part.items, options.ttlMs)
    const response = await (entry === null
      ? request(programOf(puts.text + (puts.usesTtl ? RETURN_EXPIRED : ''), puts.parameters))
      : entry.write(request, part.range, puts))
    return response === null ? null : Number(decodeValue(response.value.value))
  }

  const write = async (request: Request, part: LoadBatch): Promise<void> => {
    const rest = entry === null ? [part] : excludeRanges(part, entry.stored)
    const known = part.items.length - rest.reduce((sum, { items }) => sum + items.length, 0)
    if (known > 0) count(known, known)
    for (const { items } of rest) await inBatches(items, (some) => writeRest(request, some), { onRejected })
  }

  const writeRest = async (request: Request, items: readonly Item[]): Promise<void> => {
    const expired = await send(request, batchOf(items)).catch((error: unknown) => {
      throw isRejected(error) ? error : failure(DecreeError.from(error))
    })
    if (expired === null) return write(request, batchOf(items))
    if (expired > 0) options.onExpired?.(expired)
    count(items.length - expired, 0)
  }

  const onRejected = (item: Item, error: DecreeError): void => {
    if (violatesIndex(error))
      reject(new DecreeError(error.code, reasonWithoutPosition(error), { cause: error }), item.entry, item.index)
    else if (item.bytes > limits.valueBytesMax) reject(error, item.entry, item.index)
    // A single entry of valid size still caused `limit_exceeded`, so the cluster must be out of space.
    else throw failure(withEntryContext(error, item.entry, item.index))
  }

  return {
    failure,
    reject,

    get progress(): LoadProgress {
      return { ...progress }
    },

    /** Waits until the batch can be sent, and starts writing it. Rejects if the load was stopped. */
    async begin(part: LoadBatch): Promise<void> {
      const keys = part.items.map(({ entry: [key] }) => key)
      while (
        inFlight.size >= (pipeline.isStalled ? 1 : LIMITS.loadsInFlightMax) ||
        keys.some((key) => busyKeys.has(key))
      ) {
        await Promise.race(inFlight)
      }
      stop.signal.throwIfAborted()
      pipeline.isStalled = false
      for (const key of keys) busyKeys.add(key)
      const writing = pipeline
        .add(part.items, (request) => write(request, part).catch((error: unknown) => stop.abort(error)))
        .finally(() => {
          inFlight.delete(writing)
          for (const key of keys) busyKeys.delete(key)
        })
      inFlight.add(writing)
    },

    /** Waits until no batch is in flight. */
    async drain(): Promise<void> {
      await Promise.all(inFlight)
    },
  }
}

/** Returns an error whose message identifies the entry by its key and its one-based position in the input. */
function withEntryContext(
  { code, message, subject, indexHash }: DecreeError,
  [key]: LoadEntry,
  index: number,
): DecreeError {
  const name = typeof key === 'string' ? `, ${JSON.stringify(abbreviate(key))}` : ''
  return new DecreeError(code, `entry ${index + 1}${name}: ${message}`, { subject, indexHash })
}
