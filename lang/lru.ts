/**
 * An LRU cache with string keys. Its estimated memory use never exceeds `bytesMax`.
 *
 * There are two generations, so that a hit usually costs one lookup and no reordering. A hit in the old generation
 * moves the value to the young one. When the young generation reaches half of `bytesMax`, the old one is dropped and
 * the young one takes its place.
 */
export class Lru<V> {
  readonly #halfBytes: number
  #young = new Map<string, Item<V>>()
  #youngBytes = 0
  #old = new Map<string, Item<V>>()
  #oldBytes = 0

  constructor(bytesMax: number) {
    this.#halfBytes = bytesMax / 2
  }

  get size(): number {
    return this.#young.size + this.#old.size
  }

  get bytes(): number {
    return this.#youngBytes + this.#oldBytes
  }

  /** All values, with the recently used ones last. */
  *values(): Generator<V, void, undefined> {
    for (const { value } of this.#old.values()) yield value
    for (const { value } of this.#young.values()) yield value
  }

  get(key: string): V | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young.value
    const old = this.#old.get(key)
    if (old === undefined) return undefined
    this.#old.delete(key)
    this.#oldBytes -= old.bytes
    this.#add(key, old)
    return old.value
  }

  /**
   * Caches a value, unless the key is already present. `bytes` is the value's estimated memory use. Values larger than
   * half of `bytesMax` are not cached.
   */
  add(key: string, value: V, bytes: number): void {
    if (bytes <= this.#halfBytes && !this.#young.has(key) && !this.#old.has(key)) this.#add(key, { value, bytes })
  }

  delete(key: string): void {
    this.#youngBytes -= this.#young.get(key)?.bytes ?? 0
    this.#oldBytes -= this.#old.get(key)?.bytes ?? 0
    this.#young.delete(key)
    this.#old.delete(key)
  }

  #add(key: string, item: Item<V>): void {
    if (this.#youngBytes + item.bytes > this.#halfBytes) {
      this.#old = this.#young
      this.#oldBytes = this.#youngBytes
      this.#young = new Map()
      this.#youngBytes = 0
    }
    this.#young.set(key, item)
    this.#youngBytes += item.bytes
  }
}

interface Item<V> {
  readonly value: V
  readonly bytes: number
}

/** Caches the result of `compute` for as long as its argument is reachable. */
export function memoize<Key extends object, Result>(compute: (key: Key) => Result): (key: Key) => Result {
  const results = new WeakMap<Key, Result>()
  return (key) => {
    const known = results.get(key)
    if (known !== undefined) return known
    if (!results.has(key)) results.set(key, compute(key))
    return results.get(key) as Result
  }
}
