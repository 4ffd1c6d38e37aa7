import { valueBytes } from '../../lang/index.ts'
import type { PatchEntry, ReadView } from '../store/index.ts'

/** Thrown by `Heads.get`. The work has had no effect, and must be repeated in a later turn of the event loop. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted'
}

/** Entries smaller than an attempt's byte budget divided by this number are neither counted nor cached. */
const SMALL_ENTRIES = 4_096
/** The cache is cleared at this size. Entries only accumulate if they are read but then not written. */
const CACHED_MAX = 50_000

/**
 * Reads stored entries for work that does not need their values and is not charged for their size: expiry of owned
 * keys, and programs that overwrite keys that their token may not read.
 *
 * The store verifies the checksum of the whole row, so thousands of large rows can take seconds. The work is therefore
 * interrupted once it exceeds a byte budget. On retry, the entries already read come from a cache.
 */
export class Heads {
  readonly #view: ReadView
  readonly #cached = new Map<string, PatchEntry>()
  #bytesLeft = 0
  #smallBytes = 0

  constructor(view: ReadView) {
    this.#view = view
  }

  /** Starts a new attempt with a budget of `bytes`. An attempt can always read at least one entry. */
  allow(bytes: number): void {
    this.#bytesLeft = bytes
    this.#smallBytes = bytes / SMALL_ENTRIES
    if (this.#cached.size > CACHED_MAX) this.#cached.clear()
  }

  /**
   * Returns the stored entry of a key, possibly with a placeholder instead of its value. Throws `Interrupted` if the
   * attempt's byte budget is spent.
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

  /** Must be called for every key that is written. */
  invalidate(key: string): void {
    if (this.#cached.size > 0) this.#cached.delete(key)
  }
}
