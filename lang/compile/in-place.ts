import type { Assignment, CallExpression } from '../ast.ts'
import { builtins } from '../builtins/index.ts'

/**
 * Whether the assignment can update its variable in place.
 *
 * A naive implementation of `x = append(x, y)`, `x += [y]` or `x[k] = y` would copy the list or map every time, which
 * is slow in a loop. Instead, only the first update makes a copy, and later updates mutate that copy. Reading `x`
 * anywhere else may create an alias, so the next update after such a read makes a new copy.
 */
export function isInPlaceUpdate(statement: Assignment): boolean {
  return statement.steps.length > 0 || statement.operator === '+=' || isInPlaceCall(statement)
}

/** An assignment of the form `x = f(x, …)`, where the built-in function `f` can update its first argument in place. */
export interface InPlaceCall extends Assignment {
  readonly value: CallExpression
}

export function isInPlaceCall(statement: Assignment): statement is InPlaceCall {
  const { name, steps, operator, value } = statement
  if (operator !== '=' || steps.length > 0 || value.type !== 'call') return false
  const [first] = value.args
  return builtins.get(value.name)?.change !== undefined && first?.type === 'variable' && first.name === name
}
