import { ByteMap } from '../../../shared/byte-map/byte-map.ts'
import { type Keyed, mergeScans } from '../../../shared/merge-scans.ts'
import { NumberColumn } from '../../../shared/number-column.ts'
import type { Listing } from '../../checked/listing.ts'
import { runToCompletion, textOf } from '../../tables.ts'

/** A position in the data file, an encoded row from the log, or the reason why a key has neither. */
export type Source = number | Uint8Array | 'deleted' | 'damaged'

/** The latest version of each key that a salvage has found. Unlike a `Map`, it can hold more than 2²⁴ keys. */
export class LatestVersions {
  readonly #listed: Listing
  /** A listed key is numbered by its rank. The other keys receive the following numbers, which `#others` records. */
  readonly #rankOf: (key: Uint8Array) => number
  readonly #others = new ByteMap()
  #nextNumber: number
  readonly #slots = new NumberColumn()
  /** A position, or the negated index of any other source in `#elsewhere`. */
  readonly #sources = new NumberColumn()
  readonly #elsewhere: Source[] = ['damaged', 'deleted']

  /** The keys in `listed` count as damaged until a version is offered. The listing must not change. */
  constructor(listed: Listing) {
    this.#listed = listed
    this.#nextNumber = listed.count
    this.#rankOf = runToCompletion(listed.ranking())
  }

  /** Records a version, and returns true, unless the key has one from the same slot or a later one. */
  offer(key: Uint8Array, slot: number, source: Exclude<Source, 'damaged'>): boolean {
    const number = this.#numberOf(key)
    if (slot <= this.#slots.get(number)) return false
    this.#slots.set(number, slot)
    if (typeof source === 'number') this.#sources.set(number, source)
    else this.#sources.set(number, source === 'deleted' ? -1 : 1 - this.#elsewhere.push(source))
    return true
  }

  *inKeyOrder(): Iterable<Keyed<Source>> {
    let rank = 0
    const scans = [numbered(this.#listed.items(), () => rank++), numbered(this.#others.items(), ({ value }) => value)]
    for (const [key, number] of mergeScans(scans)) {
      const source = this.#sources.get(number)
      yield [key, source > 0 ? source : (this.#elsewhere[-source] as Source)]
    }
  }

  #numberOf(key: Uint8Array): number {
    if (this.#listed.get(key) !== undefined) return this.#rankOf(key)
    const number = this.#others.get(key) ?? this.#nextNumber++
    this.#others.set(key, number)
    return number
  }
}

function* numbered<T extends { readonly key: Uint8Array }>(
  items: Iterable<T>,
  numberOf: (item: T) => number,
): Iterable<Keyed<number>> {
  for (const item of items) yield [textOf(item.key), numberOf(item)]
}
