import { compareKeys } from '../value-operations.ts'

/** A set of keys that can be listed in order. Changes are not applied until `sorted` is called. */
export class OwnKeys {
  #sorted: string[]
  #added: string[] = []
  #deleted: Set<string> | undefined = undefined

  constructor(keys: Iterable<string>) {
    this.#sorted = [...keys].sort(compareKeys)
  }

  /** Adds a key. Duplicates are ignored. */
  add(key: string): void {
    this.#added.push(key)
    this.#deleted?.delete(key)
  }

  delete(key: string): void {
    this.#deleted ??= new Set()
    this.#deleted.add(key)
  }

  /** Returns all keys, sorted and without duplicates. The next call to `sorted` may modify the returned array. */
  sorted(): readonly string[] {
    if (this.#added.length > INSERTED_MAX) {
      const all = this.#sorted.concat(this.#added.sort(compareKeys)).sort(compareKeys)
      this.#sorted = all.filter((key, index) => key !== all[index - 1])
    } else for (const key of this.#added) this.#insert(key)
    this.#added = []
    if (this.#deleted !== undefined) this.#remove(this.#deleted)
    return this.#sorted
  }

  #remove(keys: ReadonlySet<string>): void {
    this.#deleted = undefined
    if (keys.size > INSERTED_MAX) this.#sorted = this.#sorted.filter((key) => !keys.has(key))
    else
      for (const key of keys) {
        const index = firstIndex(this.#sorted, key)
        if (this.#sorted[index] === key) this.#sorted.splice(index, 1)
      }
  }

  #insert(key: string): void {
    const index = firstIndex(this.#sorted, key)
    if (this.#sorted[index] !== key) this.#sorted.splice(index, 0, key)
  }
}

/** The index of the first key that is not less than `key`. */
export function firstIndex(sorted: readonly string[], key: string): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareKeys(sorted[middle] ?? '', key) < 0) low = middle + 1
    else high = middle
  }
  return low
}

/**
 * The maximum number of new keys to insert one at a time. Larger batches are sorted and merged in bulk, because each
 * insertion shifts all later keys.
 */
const INSERTED_MAX = 64
