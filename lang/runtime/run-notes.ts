import { limits } from '../limits.ts'
import type { Value } from '../value.ts'

/** Collects warnings during one execution, about probable mistakes that can be detected only from run-time values. */
export class RunNotes {
  /** The messages, keyed by token number. They never contain user data. Undefined if there are no notes. */
  found: Map<number, string> | undefined = undefined
  /**
   * The strings that were built by concatenating null. Unlike `NullJoins`, this tracking has no overhead until such a
   * concatenation occurs. It is approximate, which is acceptable because it only produces warnings.
   */
  #builtFromNull: Set<Value> | undefined = undefined

  add(at: number, sentence: string): void {
    this.found ??= new Map()
    if (this.found.size < NOTES_MAX) this.found.set(at, sentence)
  }

  /**
   * Call this after computing `sum = left + right`. Remembers `sum` if it is a string that was built from null,
   * directly or indirectly.
   */
  added(left: Value, right: Value, sum: Value): void {
    if (typeof sum !== 'string' || sum === '' || sum.length > limits.keyBytesMax) return
    const known = this.#builtFromNull
    if (left !== null && right !== null && !(known?.has(left) || known?.has(right))) return
    this.#builtFromNull = known ?? new Set()
    if (this.#builtFromNull.size < STRINGS_MAX) this.#builtFromNull.add(sum)
  }

  /**
   * Call this when a computed string is used as a key or prefix. Adds a warning if the string was built by
   * concatenating null. Returns `key` unchanged.
   */
  usedAsKey(key: string, at: number): string {
    if (this.#builtFromNull?.has(key)) {
      this.add(at, 'a part of this key is null and was left out; use key(…) to reject null, or (a ?? "") to allow it')
    }
    return key
  }
}

const NOTES_MAX = 5
const STRINGS_MAX = 100
