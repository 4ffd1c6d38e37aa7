import { valueBytes } from '../../../lang/index.ts'
import type { PatchEntry, ReadView } from '../../store/index.ts'

/**
 * Thrown by `MetadataCache.get` when its byte budget is spent. The interrupted operation has had no effect, and must be retried
 * in a later turn of the event loop.
 */
export class Interrupted extends Error {
  override readonly name = 'Interrupted'
}

/** Values smaller than 1/4096 of the byte budget are cheap to read, so they bypass both the budget and the cache. */
const SMALL_ENTRIES_PER_BUDGET = 4_096
/**
 * The cache is cleared when it exceeds this many entries. Without a limit, a key that is never written would stay
 * cached forever.
 */
const CACHED_MAX = 50_000

/**
 * Reads entry metadata without blocking the event loop for long.
 *
 * To read an entry's metadata, the store must checksum the whole value, which could take seconds for thousands of large
 * values. This class therefore throws `Interrupted` after a set number of bytes, and the caller retries later. The
 * metadata is cached, so each retry makes progress.
 */
export class MetadataCache {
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
   * Returns a key's entry. Callers should use only the metadata, because large values are replaced with a placeholder.
   * Throws `Interrupted` if the byte budget is spent.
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
