import type { Expression } from '../../ast.ts'
import { entriesWithValue } from '../../parse/words.ts'
import type { Value } from '../../value.ts'
import { type TypeName, typeName } from '../../value-operations.ts'

/**
 * A value's type as seen by the linter. Values of different kinds are never equal. An int can equal a float, so both
 * have the kind `number`.
 */
export type Kind = Exclude<TypeName, 'int' | 'float'> | 'number'

/**
 * Returns the type of an expression's value, or undefined if the type is known only at run time. `literals` contains
 * the values of the program's literals.
 */
export function kindOf(expression: Expression, literals: readonly Value[]): Kind | undefined {
  switch (expression.type) {
    case 'constant':
      return kindOfValue(expression.value)
    case 'literal':
      return kindOfValue(literals[expression.slot] ?? null)
    case 'list':
    case 'map':
      return expression.type
    case 'template':
      return 'string'
    case 'comprehension':
      return 'list'
    case 'scan':
      return expression.isPage ? 'map' : 'list'
    case 'exists':
    case 'comparison':
      return 'bool'
    case 'revision':
    case 'product':
      return 'number'
    case 'unary':
      return expression.operator === '!' ? 'bool' : 'number'
    case 'logic':
      return expression.operator === '??' ? undefined : 'bool'
    case 'sum':
      return kindOfSum([expression.first, ...expression.terms.map(({ operand }) => operand)], literals)
    case 'call':
      return KINDS.get(expression.name)
    default:
      return undefined
  }
}

/** Returns the type of a sum, which is the type of its non-null operands. */
function kindOfSum(operands: readonly Expression[], literals: readonly Value[]): Kind | undefined {
  for (const operand of operands) {
    const kind = kindOf(operand, literals)
    if (kind !== undefined && kind !== 'null') return kind
  }
  return undefined
}

function kindOfValue(value: Value): Kind {
  const type = typeName(value)
  return type === 'int' || type === 'float' ? 'number' : type
}

/** The result type of each built-in function that always returns the same type. */
const KINDS: ReadonlyMap<string, Kind> = new Map([
  ...entriesWithValue('number', ['len', 'int', 'float', 'floor', 'ceil', 'round', 'abs', 'sum', 'avg']),
  ...entriesWithValue('number', ['now', 'time', 'addDays', 'addMonths']),
  ...entriesWithValue('string', ['str', 'text', 'upper', 'lower', 'trim', 'join', 'replace', 'uuid', 'date']),
  ...entriesWithValue('string', ['key', 'keyPrefix', 'type', 'sha256']),
  ...entriesWithValue('list', ['append', 'keys', 'values', 'sort', 'split', 'range', 'remove', 'reverse', 'unique']),
  ...entriesWithValue('map', ['merge', 'unset']),
  ...entriesWithValue('bool', ['contains', 'starts', 'ends']),
])
