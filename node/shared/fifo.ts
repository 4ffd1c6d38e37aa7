/**
 * A first-in, first-out queue. Each operation takes amortized constant time, and removed items can be
 * garbage-collected.
 */
export class Fifo<T> {
  #items: (T | undefined)[] = []
  /** Index of the first item in `#items`. */
  #head = 0

  get length(): number {
    return this.#items.length - this.#head
  }

  get first(): T | undefined {
    return this.#items[this.#head]
  }

  push(item: T): void {
    this.#items.push(item)
  }

  removeFirst(): T | undefined {
    const item = this.#items[this.#head]
    if (item === undefined) return undefined
    this.#items[this.#head] = undefined
    this.#head += 1
    // Delay compaction until at least half of the array is unused, so that draining a long queue takes linear time.
    if (this.#head === this.#items.length || this.#head >= Math.max(COMPACT_AT, this.length)) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    return item
  }

  /** Undoes `removeFirst`. */
  putBack(item: T): void {
    if (this.#head === 0) this.#items.unshift(item)
    else {
      this.#head -= 1
      this.#items[this.#head] = item
    }
  }

  /** Removes and returns the items for which `isTaken` returns true. */
  takeIf(isTaken: (item: T) => boolean): readonly T[] {
    const taken: T[] = []
    for (const item of this.takeAll()) (isTaken(item) ? taken : this.#items).push(item)
    return taken
  }

  takeAll(): readonly T[] {
    const all = this.#items.slice(this.#head).filter((item) => item !== undefined)
    this.#items = []
    this.#head = 0
    return all
  }
}

/** Minimum number of removals before the backing array of a non-empty queue is compacted. */
const COMPACT_AT = 1_024
