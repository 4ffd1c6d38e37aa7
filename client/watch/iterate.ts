import { copyError, DecreeError } from '../errors.ts'
import { decodeBatch } from './decode.ts'
import { checkWatch, type WatchBatch, type WatchOptions } from './options.ts'
import { parsePosition } from './position.ts'
import type { Watches } from './watches.ts'
import type { Watching } from './watching.ts'

/**
 * Starts a watch, and returns an iterable of its batches. Iterating again starts a new watch from the original starting
 * revision. If an argument is invalid, the error is thrown by the iterator rather than by this function.
 */
export function iterate(watches: Watches, prefix: string, options: WatchOptions): AsyncIterable<WatchBatch> {
  try {
    checkWatch(prefix, options)
  } catch (error) {
    return { [Symbol.asyncIterator]: () => failing(error) }
  }
  const { after, signal, previous, parts, progress } = options
  const start = {
    ...watches.startAt(parsePosition(after), signal),
    deliversEmptyFirstBatch: after !== undefined,
    previous,
    parts,
    progress,
  }
  let begun: ReturnType<typeof iterationOf> | undefined = iterationOf(watches.begin(prefix, start))
  return {
    [Symbol.asyncIterator]: () => {
      const iteration = begun ?? iterationOf(watches.begin(prefix, start))
      begun = undefined
      return iteration
    },
  }
}

/** A watch or a live query. `next` returns undefined after the end. */
interface Source<T> {
  next(): Promise<T | undefined>
  end(): void
}

/** Ends the sources of iterators that were garbage-collected without a call to `return`. */
const ABANDONED_ITERATORS = new FinalizationRegistry<Source<unknown>>((source) => source.end())

function iterationOf(watching: Watching): AsyncIterableIterator<WatchBatch, void, undefined> {
  return iteratorOf(watching, (batch) => decodeBatch(batch, watching.isShared))
}

/** Unlike a generator, the iterator can `return` while a call of `next` is waiting. */
export function iteratorOf<T, Item>(source: Source<T>, decode: (next: T) => Item) {
  const iteration: AsyncIterableIterator<Item, void, undefined> = {
    async next() {
      const next = await source.next().catch(rethrowWithCaller)
      return next === undefined ? { done: true, value: undefined } : { done: false, value: decode(next) }
    },
    async return() {
      source.end()
      return { done: true, value: undefined }
    },
    [Symbol.asyncIterator]: () => iteration,
  }
  ABANDONED_ITERATORS.register(iteration, source)
  return iteration
}

/**
 * Throws a copy of the error, so that the stack trace shows this watch's caller. The original error may be shared by
 * many watches.
 */
function rethrowWithCaller(error: unknown): never {
  throw error instanceof DecreeError ? copyError(error) : error
}

// biome-ignore lint/correctness/useYield: the generator exists only to throw on the first call to `next`.
export async function* failing(error: unknown): AsyncGenerator<never, void, undefined> {
  throw error
}
