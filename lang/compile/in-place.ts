import type { Assignment, Call } from '../ast.ts'
import { builtins } from '../builtins/index.ts'

/**
 * `x = append(x, y)`, `x += [y]` and `x[k] = y` would copy a list or map for each element that a loop adds. The first one
 * does, and from then on the variable owns the copy, so that later ones change it. As soon as the variable is read in
 * another way, something else may refer to its value, and the next change copies it again.
 */
export function isChange(statement: Assignment): boolean {
  return statement.steps.length > 0 || statement.operator === '+=' || isCallOfChange(statement)
}

/** `x = f(x, …)`, with a function that can change its first argument. */
export interface CallOfChange extends Assignment {
  readonly value: Call
}

export function isCallOfChange(statement: Assignment): statement is CallOfChange {
  const { name, steps, operator, value } = statement
  if (operator !== '=' || steps.length > 0 || value.type !== 'call') return false
  const [first] = value.args
  return builtins.get(value.name)?.change !== undefined && first?.type === 'variable' && first.name === name
}
