import type { WireValue } from '../../proto/wire/wire-value.ts'
import { nextTtl, type Ttl } from '../program/ttl.ts'
import { isNull } from '../wire/parts.ts'

/** A buffered write of a transaction. A null value deletes the key. */
export interface Write {
  readonly key: string
  readonly value: WireValue
  readonly ttlMs: Ttl
  /** The number of distinct keys that the transaction had deleted before this write. */
  readonly deletesBefore: number
}

/**
 * The buffered writes of a transaction. A new write replaces any earlier put to the same key. Deletes are never
 * replaced, because deleting a key also deletes the keys that it owns.
 */
export class WriteSet {
  readonly #ordered = new Set<Write>()
  readonly #latest = new Map<string, Write>()
  /**
   * The first delete of each key. If the key is deleted again, we just discard any put made in between. There is no
   * need to record a second delete: the first already removes the keys attached to this key, and a transaction cannot
   * attach new ones.
   */
  readonly #deletes = new Map<string, Write>()

  add(key: string, value: WireValue, ttlMs: Ttl): void {
    const previous = this.#latest.get(key)
    if (previous !== undefined && !isNull(previous.value)) this.#ordered.delete(previous)
    let write: Write = { key, value, ttlMs: nextTtl(previous?.ttlMs, value, ttlMs), deletesBefore: this.deleteCount }
    if (isNull(value)) {
      write = this.#deletes.get(key) ?? write
      this.#deletes.set(key, write)
    }
    this.#latest.set(key, write)
    this.#ordered.add(write)
  }

  /** The writes to commit, in order. A key occurs twice if it was deleted and then put. */
  get ordered(): readonly Write[] {
    return [...this.#ordered]
  }

  /** The last write of each key. */
  get latest(): ReadonlyMap<string, Write> {
    return this.#latest
  }

  /** The number of distinct keys deleted so far. */
  get deleteCount(): number {
    return this.#deletes.size
  }

  /** Returns how many other keys were deleted before `key`, or undefined if `key` was not deleted. */
  deleteIndex(key: string): number | undefined {
    return this.#deletes.get(key)?.deletesBefore
  }
}
