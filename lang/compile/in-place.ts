import type { Assignment, CallExpression } from '../ast.ts'
import { builtins } from '../builtins/index.ts'

/**
 * Whether the assignment can update its variable in place.
 *
 * Implemented naively, `x = append(x, y)`, `x += [y]` and `x[k] = y` would copy the list or map on every loop
 * iteration. Instead, only the first update copies. The variable then owns the copy, and later updates mutate it in
 * place. Any other read of the variable may create an alias, so the next update copies again.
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
