import type { Expression } from '../../ast.ts'
import { formatFloat } from '../../builtins/number-text.ts'
import type { Value } from '../../value.ts'
import { abbreviate } from '../abbreviate.ts'

/** Formats an expression as source code, for use in a message. Returns `...` if the code would be too long. */
export function codeOf(expression: Expression, literals: readonly Value[]): string {
  const code = formatExpression(expression, literals)
  return code.length > CODE_LENGTH_MAX ? '...' : code
}

/** Like `codeOf`, but adds parentheses if the expression needs them when used as a key. */
export function keyCodeOf(key: Expression, literals: readonly Value[]): string {
  const code = codeOf(key, literals)
  return ['literal', 'template', 'variable', 'parameter', 'call'].includes(key.type) ? code : `(${code})`
}

const CODE_LENGTH_MAX = 40

function formatExpression(expression: Expression, literals: readonly Value[]): string {
  switch (expression.type) {
    case 'literal': {
      const value = literals[expression.slot] ?? null
      if (typeof value === 'number') return formatFloat(value)
      return typeof value === 'string' ? JSON.stringify(abbreviate(value)) : String(value)
    }
    case 'constant':
      return String(expression.value)
    case 'variable':
      return abbreviate(expression.name)
    case 'parameter':
      return `$${abbreviate(expression.name)}`
    case 'list':
      return expression.items.length === 0 ? '[]' : '[...]'
    case 'map':
      return expression.entries.length === 0 ? '{}' : '{...}'
    case 'get':
    case 'exists':
    case 'version':
    case 'revision':
    case 'expires':
      return `${expression.type} ${keyCodeOf(expression.key, literals)}`
    case 'template':
      return '$"..."'
    case 'call':
      return `${expression.name}(${expression.args.map((argument) => codeOf(argument, literals)).join(', ')})`
    case 'path': {
      const target = codeOf(expression.target, literals)
      const steps = expression.steps.map((step) =>
        step.type === 'member'
          ? `${step.isOptional ? '?' : ''}.${abbreviate(step.name)}`
          : `${step.isOptional ? '?.' : ''}[${codeOf(step.index, literals)}]`,
      )
      return ('key' in expression.target ? `(${target})` : target) + steps.join('')
    }
    default:
      return '...'
  }
}
