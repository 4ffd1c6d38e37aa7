import { limits } from '../limits.ts'
import type { Value } from '../value.ts'

/** Collects the notes about one execution: probable mistakes that depend on the values. */
export class RunNotes {
  /** The messages, keyed by token number. They never contain user data. Undefined if there are no notes. */
  found: Map<number, string> | undefined = undefined
  /**
   * Strings that were built by adding null. Unlike `NullJoins`, this costs nothing until null is added, and it may be inexact
   * because it only leads to a note.
   */
  #builtFromNull: Set<Value> | undefined = undefined

  add(at: number, sentence: string): void {
    this.found ??= new Map()
    if (this.found.size < NOTES_MAX) this.found.set(at, sentence)
  }

  /** Records that `left + right` was `sum`. */
  added(left: Value, right: Value, sum: Value): void {
    if (typeof sum !== 'string' || sum === '' || sum.length > limits.keyBytesMax) return
    const known = this.#builtFromNull
    if (left !== null && right !== null && !(known?.has(left) || known?.has(right))) return
    this.#builtFromNull = known ?? new Set()
    if (this.#builtFromNull.size < STRINGS_MAX) this.#builtFromNull.add(sum)
  }

  /** Records that a computed string is used as a key or a prefix, and returns it. */
  usedAsKey(key: string, at: number): string {
    if (this.#builtFromNull?.has(key)) {
      this.add(at, 'a part of this key is null and was left out; use key(…) to reject null, or (a ?? "") to allow it')
    }
    return key
  }
}

const NOTES_MAX = 5
const STRINGS_MAX = 100
