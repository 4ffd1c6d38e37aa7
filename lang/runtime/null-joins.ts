import { TokenError } from '../errors.ts'
import type { Value } from '../value.ts'

/**
 * Tracks the values that a running program builds by concatenating a string with null. Such values are dangerous as the
 * prefix of a `delete scan`. For example, `"tenant/" + null` is `"tenant/"`, which would match every tenant.
 *
 * A list or map is tracked as a whole, not element by element.
 */
export class NullJoins {
  /** Whether the expression being evaluated depends on a string that was concatenated with null. */
  isAffected = false
  /** The indexes of the variables whose values derive from concatenating a string with null. */
  readonly #variables = new Set<number>()

  /** Resets `isAffected`. Must be called before evaluating an expression. */
  begin(): this {
    this.isAffected = false
    return this
  }

  /** Call this after computing `sum = left + right`. Sets `isAffected` if a string was concatenated with null. */
  recordAddition(left: Value, right: Value, sum: Value): void {
    if (typeof sum === 'string' && (left === null || right === null)) this.isAffected = true
  }

  has(slot: number): boolean {
    return this.#variables.has(slot)
  }

  recordRead(slot: number): void {
    if (this.#variables.has(slot)) this.isAffected = true
  }

  recordAssignment(slot: number, isAffected: boolean): void {
    if (isAffected) this.#variables.add(slot)
    else this.#variables.delete(slot)
  }

  /**
   * Throws a TokenError if an operand of `delete scan` was built by adding null to a string. Call this right after
   * evaluating the operand. `role` names the operand in the error message.
   */
  check(role: string, at: number): void {
    if (!this.isAffected) return
    const problem = `${role} was built by adding null to a string, so it could delete too much`
    throw new TokenError('invalid_key', `${problem}; write (a ?? "") if a part is optional`, at)
  }
}
