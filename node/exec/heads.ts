import { valueBytes } from '../../lang/index.ts'
import type { PatchEntry, ReadView } from '../store/index.ts'

/**
 * Thrown by `Heads.get` when its byte budget is spent. The interrupted operation has had no effect, and must be retried
 * in a later turn of the event loop.
 */
export class Interrupted extends Error {
  override readonly name = 'Interrupted'
}

/** Values smaller than 1/4096 of the byte budget are cheap to read, so they are neither counted nor cached. */
const SMALL_ENTRIES_PER_BUDGET = 4_096
/**
 * Cached keys are usually written soon afterwards, which evicts them. The rest would pile up, so the cache is cleared
 * when it exceeds this many entries.
 */
const CACHED_MAX = 50_000

/**
 * Reads entries for operations that need only their metadata: expiring owned keys, and overwriting keys that the caller
 * may not read.
 *
 * Cost limits ignore the size of these values, but the store still has to checksum them. Thousands of large rows could
 * block the node for seconds. So each attempt gets a byte budget, and is interrupted when that runs out. We cache the
 * metadata read so far, so the next attempt gets further.
 */
export class Heads {
  readonly #view: ReadView
  readonly #cached = new Map<string, PatchEntry>()
  #bytesLeft = 0
  #smallBytes = 0

  constructor(view: ReadView) {
    this.#view = view
  }

  /**
   * Resets the budget to `bytes`. Call this before each attempt at an operation. The attempt can always read its first
   * entry, even if that entry exceeds the budget.
   */
  resetBudget(bytes: number): void {
    this.#bytesLeft = bytes
    this.#smallBytes = bytes / SMALL_ENTRIES_PER_BUDGET
    if (this.#cached.size > CACHED_MAX) this.#cached.clear()
  }

  /**
   * Returns a key's stored entry. A large value is replaced with the placeholder `true`. Throws `Interrupted` if the
   * byte budget is spent.
   */
  get(key: string): PatchEntry | undefined {
    const cached = this.#cached.get(key)
    if (cached !== undefined) return cached
    if (this.#bytesLeft <= 0) throw new Interrupted()
    const entry = this.#view.get(key)
    const bytes = valueBytes(entry?.value ?? null)
    if (entry === undefined || bytes < this.#smallBytes) return entry
    this.#bytesLeft -= bytes
    const head = { ...entry, value: true }
    this.#cached.set(key, head)
    return head
  }

  /** Evicts a key from the cache. Must be called for every key that is written. */
  invalidate(key: string): void {
    if (this.#cached.size > 0) this.#cached.delete(key)
  }
}
