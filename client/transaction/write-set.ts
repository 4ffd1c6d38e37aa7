import type { WireValue } from '../../proto/wire/wire-value.ts'
import { LIMITS } from '../limits.ts'
import { PLACEHOLDER } from '../program/batches.ts'
import { nextTtl, type Ttl } from '../program/ttl.ts'
import { valueBytes } from '../session/call.ts'
import { isNull } from '../wire/parts.ts'

/** A buffered write of a transaction. A null value deletes the key. */
export interface Write {
  readonly key: string
  readonly value: WireValue
  readonly ttlMs: Ttl
  /** The number of distinct keys that the transaction had deleted before this write. */
  readonly deletesBefore: number
}

/** The buffered writes of a transaction. */
export class WriteSet {
  #all: Write[] | undefined = []
  #overwrittenBytes = 0
  /** Each key's first write, first delete and last write, in order. */
  readonly #kept = new Set<Write>()
  readonly #first = new Set<Write>()
  readonly #latest = new Map<string, Write>()
  /**
   * The first delete of each key. If the key is deleted again, we just discard any put made in between. There is no
   * need to record a second delete: the first already removes the keys attached to this key, and a transaction cannot
   * attach new ones.
   */
  readonly #deletes = new Map<string, Write>()

  add(key: string, value: WireValue, ttlMs: Ttl): void {
    const previous = this.#latest.get(key)
    if (previous !== undefined && !isNull(previous.value) && !this.#first.has(previous)) this.#kept.delete(previous)
    if (previous !== undefined) this.#overwrittenBytes += key.length + valueBytes(previous.value)
    if (this.#overwrittenBytes > LIMITS.overwrittenBytesMax) this.#all = undefined
    let write: Write = { key, value, ttlMs: nextTtl(previous?.ttlMs, value, ttlMs), deletesBefore: this.deleteCount }
    if (isNull(value)) {
      write = this.#deletes.get(key) ?? write
      this.#deletes.set(key, write)
    }
    this.#latest.set(key, write)
    this.#all?.push(write)
    this.#kept.add(write)
    if (previous === undefined) this.#first.add(write)
  }

  /** Every write in order, or undefined if too many were overwritten. */
  get all(): readonly Write[] | undefined {
    return this.#all
  }

  /** The writes without overwritten puts. Deletes stay, because deleting a key also deletes the keys that it owns. */
  get merged(): readonly Write[] {
    return [...this.#kept].filter((write) => !this.#isOverwritten(write))
  }

  /** Like `merged`, but each key gives up its unique values at its first write. */
  get mergedWithPlaceholders(): readonly Write[] {
    return [...this.#kept].map((write) => (this.#isOverwritten(write) ? { ...write, value: PLACEHOLDER } : write))
  }

  #isOverwritten(write: Write): boolean {
    return !isNull(write.value) && this.#latest.get(write.key) !== write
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
