import { limits } from '../limits.ts'
import type { Value } from '../value.ts'

/** Collects warnings while a program runs. The warnings point out probable mistakes that the compiler cannot detect. */
export class RunNotes {
  /**
   * Maps a source position (a token index) to its warning. Undefined until the first warning is added. Warnings never
   * contain user data.
   */
  found: Map<number, string> | undefined = undefined
  /**
   * The strings produced by concatenation with null, as in `"user/" + null`. Using one as a key triggers a warning.
   *
   * An unrelated string with the same value also triggers the warning. Tracking variables would be more precise (see
   * `NullJoins`), but would slow down every program.
   */
  #builtFromNull: Set<Value> | undefined = undefined

  add(at: number, sentence: string): void {
    this.found ??= new Map()
    if (this.found.size < NOTES_MAX) this.found.set(at, sentence)
  }

  /**
   * Tracks strings produced by concatenation with null, so that `usedAsKey` can warn about them. Call this after
   * computing `sum = left + right`.
   */
  recordAddition(left: Value, right: Value, sum: Value): void {
    if (typeof sum !== 'string' || sum === '' || sum.length > limits.keyBytesMax) return
    const known = this.#builtFromNull
    if (left !== null && right !== null && !(known?.has(left) || known?.has(right))) return
    this.#builtFromNull = known ?? new Set()
    if (this.#builtFromNull.size < STRINGS_MAX) this.#builtFromNull.add(sum)
  }

  /**
   * Adds a warning if a part of `key` was null, as in `"user/" + null`. Call this whenever a computed string is used as
   * a key or prefix. Returns `key` unchanged.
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
