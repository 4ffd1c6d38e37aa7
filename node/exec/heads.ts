import { valueBytes } from '../../lang/index.ts'
import type { PatchEntry, ReadView } from '../store/index.ts'

/**
 * Thrown by `Heads.get` when its byte budget is spent. The interrupted operation has had no effect, and must be retried
 * in a later turn of the event loop.
 */
export class Interrupted extends Error {
  override readonly name = 'Interrupted'
}

/**
 * An entry is small if this many values of its size would fit in the byte budget (see `Heads`). Small entries are
 * neither cached nor charged to the budget.
 */
const SMALL_ENTRIES_PER_BUDGET = 4_096
/**
 * The cache is cleared when it exceeds this many entries. A write removes its key from the cache, so the cache fills up
 * only with keys that are read and then not written.
 */
const CACHED_MAX = 50_000

/**
 * Reads the metadata of stored entries. The executor uses this class to expire keys that have an owner, and to
 * overwrite keys that the caller may not read. Neither operation needs the values, so neither is charged for their
 * size.
 *
 * However, the store still verifies each row's full checksum, so reading thousands of large rows can take seconds. An
 * operation is therefore interrupted once it exceeds a byte budget. The entries read so far are cached, so that the
 * retry gets further.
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
