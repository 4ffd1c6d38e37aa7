import { keyProblem } from '../../lang/keys.ts'
import { TTL_MS_MAX } from '../../lang/runtime/ttl.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Request, SendProgram } from '../program/requests.ts'
import { checkTtl } from '../program/ttl.ts'
import { onAbort } from '../session/cancellation.ts'
import { encodeValue } from '../value.ts'
import { countedBytes } from '../wire/size.ts'
import type { ExpiryOptions, LoadEntries, LoadEntry, LoadOptions, LoadProgress } from './options.ts'
import type { Item } from './part.ts'
import { openProgress } from './progress-entry.ts'
import { openWriter } from './writer.ts'

/**
 * Implements `Database.load`. Each transaction writes a few hundred entries, and a few transactions run concurrently.
 */
export async function load(
  ask: SendProgram,
  entries: LoadEntries,
  options: LoadOptions & ExpiryOptions,
): Promise<LoadProgress> {
  const { timeoutMs, signal, progressKey, ttlMs, expiresMs = () => null } = options
  if (ttlMs !== undefined) checkTtl(ttlMs)
  const stop = new AbortController()
  const source = sourceOf(entries, stop.signal)
  if (signal?.aborted) throw cancelled(signal)
  const request: Request = (program) => ask(program, { timeoutMs, signal })
  const progress = progressKey === undefined ? null : await openProgress(request, progressKey)
  const writer = openWriter(request, progress, options, stop)
  const release = signal && onAbort(signal, () => stop.abort(writer.failure(cancelled(signal))))

  /** Encodes an entry. If its key, value or expiry time is invalid, calls `writer.reject` and returns null. */
  const itemOf = (entry: LoadEntry, index: number): Item | null => {
    if (!Array.isArray(entry) || entry.length < 2) {
      throw writer.failure(invalid(`entry ${index + 1} must be a [key, value] pair`))
    }
    const [key, value] = entry as LoadEntry
    const problem = typeof key === 'string' ? keyProblem(key) : 'must be a string'
    try {
      if (problem !== undefined) throw new DecreeError('invalid_key', `the key ${problem}`)
      const encoded = encodeValue(value, '$value')
      const end = expiresMs(entry)
      if (end !== null && end - Date.now() > TTL_MS_MAX) {
        throw invalid('the entry expires in more than 10 years; omit the expiry to keep it forever')
      }
      const pair = [encodeValue(key, 'the key'), encoded] as const
      return { index, entry, pair, bytes: countedBytes(encoded), expiresMs: end }
    } catch (error) {
      writer.reject(DecreeError.from(error), entry, index)
      return null
    }
  }
  const writeAll = async () => {
    let items: Item[] = []
    let bytes = 0
    let first = 0
    for (let index = 0; ; index += 1) {
      const next = source.next()
      const { done, value } = next instanceof Promise ? await next : next
      const item = done === true ? null : itemOf(value, index)
      if (item !== null) {
        items.push(item)
        bytes += item.bytes
      }
      const end = done === true ? index : index + 1
      if (done === true || items.length === LIMITS.loadEntriesMax || bytes >= LIMITS.loadBytes) {
        await writer.begin({ range: [first, end], items })
        items = []
        bytes = 0
        first = end
      }
      if (done === true) return writer.drain()
    }
  }
  try {
    await writeAll()
    stop.signal.throwIfAborted()
    await progress?.close()
    return writer.progress
  } catch (error) {
    // Close the source in the background, because a blocked generator may never finish closing. Ignore any failure to
    // close, since we already have an error to report.
    source.close().catch(() => undefined)
    await writer.drain()
    throw error
  } finally {
    release?.()
  }
}

function cancelled(signal: AbortSignal): DecreeError {
  return new DecreeError('cancelled', 'the load was cancelled', { cause: signal.reason })
}

/**
 * Returns an iterator over the entries to load. For speed, the iterator is synchronous whenever the source is. A
 * pending `next()` call fails when the `stop` signal is aborted. Call `close()` to release the source early.
 */
function sourceOf(entries: LoadEntries, stop: AbortSignal) {
  const source = Object(entries) as Partial<AsyncIterable<LoadEntry> & Iterable<LoadEntry>>
  const iterator = source[Symbol.asyncIterator]?.() ?? source[Symbol.iterator]?.()
  if (iterator === undefined) throw invalid('the entries must be a list, a Map, a generator or a stream')
  const close = async () => void (await iterator.return?.())
  if (source[Symbol.asyncIterator] === undefined) return { next: () => iterator.next(), close }
  let endWaiting = (_reason: unknown) => {}
  // Register one abort listener for the whole load, because adding a listener for each entry would be slow.
  onAbort(stop, () => endWaiting(stop.reason))
  const next = () =>
    new Promise<IteratorResult<LoadEntry, unknown>>((resolve, reject) => {
      endWaiting = reject
      if (stop.aborted) reject(stop.reason)
      else Promise.resolve(iterator.next()).then(resolve, reject)
    })
  return { next, close }
}
