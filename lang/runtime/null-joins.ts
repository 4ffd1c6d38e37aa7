import { TokenError } from '../errors.ts'
import type { Value } from '../value.ts'

/**
 * Tracks which values one execution has computed from a string to which null was added. `"tenant/" + null` is `"tenant/"`, so
 * a misspelled field would make `delete scan` delete every tenant. Variables are tracked as a whole, including lists and maps.
 */
export class NullJoins {
  /** Whether the expression that is being evaluated depends on such a string. */
  isAffected = false
  /** The slots of the variables that depend on one. */
  readonly #variables = new Set<number>()

  /** Must be called before an expression is evaluated. */
  begin(): this {
    this.isAffected = false
    return this
  }

  /** Records that `left + right` was `sum`. */
  added(left: Value, right: Value, sum: Value): void {
    if (typeof sum === 'string' && (left === null || right === null)) this.isAffected = true
  }

  read(slot: number): void {
    if (this.#variables.has(slot)) this.isAffected = true
  }

  assigned(slot: number, isAffected: boolean): void {
    if (isAffected) this.#variables.add(slot)
    else this.#variables.delete(slot)
  }

  /** Throws a TokenError if the operand of a `delete scan` that was just evaluated is affected. `role` describes it. */
  check(role: string, at: number): void {
    if (!this.isAffected) return
    const problem = `${role} was built by adding null to a string, so it could delete too much`
    throw new TokenError('invalid_key', `${problem}; write (a ?? "") if a part is optional`, at)
  }
}
