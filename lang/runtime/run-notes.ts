import { limits } from '../limits.ts'
import type { Value } from '../value.ts'

/** Collects the warnings of one execution. They report probable mistakes that can be detected only at run time. */
export class RunNotes {
  /** The messages, keyed by token number. They never contain user data. Undefined if there are no notes. */
  found: Map<number, string> | undefined = undefined
  /**
   * The results of concatenations with null, such as `"user/" + null`. An unrelated string with the same text also
   * matches, which is acceptable for a warning. Unlike the `NullJoins` tracker, this set adds no overhead to programs
   * that never concatenate null.
   */
  #builtFromNull: Set<Value> | undefined = undefined

  add(at: number, sentence: string): void {
    this.found ??= new Map()
    if (this.found.size < NOTES_MAX) this.found.set(at, sentence)
  }

  /**
   * Call this after computing `sum = left + right`. Remembers a string result if either operand is null or was itself
   * built by adding null.
   */
  recordAddition(left: Value, right: Value, sum: Value): void {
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
