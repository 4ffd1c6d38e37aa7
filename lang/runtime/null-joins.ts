import { TokenError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Value } from '../value.ts'

/**
 * The strings that one execution has built by adding null. `"tenant/" + null` is `"tenant/"`, so a misspelled field would
 * make `delete scan` delete every tenant. Strings are tracked by value, so it does not matter whether they reach the scan
 * directly or through variables, lists and maps.
 */
export class NullJoins {
  readonly #texts = new Set<string>()

  /** Records that `left + right` was `sum`. */
  record(left: Value, right: Value, sum: Value): void {
    if (typeof sum !== 'string' || sum.length > limits.keyBytesMax) return
    if (this.#lacksPart(left) || this.#lacksPart(right)) this.#texts.add(sum)
  }

  /** Throws a TokenError if the operand of a `delete scan` was built with null. `role` describes the operand. */
  check(operand: Value, role: string, at: number): void {
    if (typeof operand !== 'string' || !this.#texts.has(operand)) return
    const problem = `${role}, ${JSON.stringify(operand)}, was built by adding null, so it could delete too much`
    throw new TokenError('invalid_key', `${problem}; write (a ?? "") if a part is optional`, at)
  }

  #lacksPart(value: Value): boolean {
    return value === null || (typeof value === 'string' && this.#texts.has(value))
  }
}
