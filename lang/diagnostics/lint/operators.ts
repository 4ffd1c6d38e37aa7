import type { Comparison, Expression, Logic, Product } from '../../ast.ts'
import type { TreeNode } from '../../walk.ts'
import { abbreviate } from '../abbreviate.ts'
import { codeOf } from './code-of.ts'
import { type Kind, kindOf } from './kinds.ts'
import type { Context } from './rule.ts'

/** Detects mistakes involving operator precedence and operand types. */
export function operators(node: TreeNode, context: Context): void {
  switch (node.type) {
    case 'if':
    case 'conditional':
      for (const { condition } of node.type === 'if' ? node.branches : node.choices)
        truthiness(condition, '!=', context)
      return
    case 'comprehension':
      return truthiness(node.condition, '!=', context)
    case 'unary':
      if (node.operator === '!') truthiness(node.operand, '==', context)
      return
    case 'logic':
      if (node.operator === '??') return misplacedDefault(node, context)
      // In a module, the type checker reports operands of the wrong type.
      return context.scope === undefined ? incompleteCondition(node, context) : undefined
    case 'comparison':
      return context.scope === undefined ? constantComparison(node, context) : undefined
    case 'product':
      return integerDivision(node, context)
    default:
  }
}

/**
 * Detects mistakes caused by the low precedence of `??`. For example, `get "n" ?? 0 + 1` means `get "n" ?? (0 + 1)`,
 * and `x in get "list" ?? []` means `(x in get "list") ?? []`.
 */
function misplacedDefault({ operands: [left, right] }: Logic, context: Context): void {
  if (left === undefined || right === undefined) return
  if (left.type === 'comparison') {
    return context.suspect(left.at, (literals) => {
      const operand = `${codeOf(left.right, literals)} ?? ${codeOf(right, literals)}`
      return `?? is applied after ${left.operator}, whose result is never null; write ... ${left.operator} (${operand})`
    })
  }
  const operation = leftmostOperation(right)
  if (operation === undefined) return
  const { first, operator, at } = operation
  context.suspect(at, (literals) => {
    const value = first.type === 'literal' ? literals[first.slot] : first.type === 'constant' ? first.value : undefined
    const isPlain = value !== undefined || (first.type === 'list' && first.items.length === 0)
    // Do not warn if the whole right-hand side is a plausible default value, as in `name ?? "user " + id`.
    const isPlausible = ['+', '-', 'in'].includes(operator) && Boolean(value)
    if (!isPlain || isPlausible) return undefined
    const a = codeOf(left, literals)
    const b = codeOf(first, literals)
    return `?? is applied after ${operator}, as in ${a} ?? (${b} ${operator} ...); write (${a} ?? ${b}) ${operator} ...`
  })
}

interface Operation {
  readonly first: Expression
  readonly operator: string
  readonly at: number
}

/**
 * Returns the operation applied directly to the expression's leftmost operand. For `a + b < c`, that is the addition.
 */
function leftmostOperation(node: Expression): Operation | undefined {
  const descend = (first: Expression | undefined, operator = '+') =>
    first && (leftmostOperation(first) ?? { first, operator, at: node.at })
  if (node.type === 'sum') return descend(node.first, node.terms[0]?.operator)
  if (node.type === 'comparison') return descend(node.left, node.operator)
  return node.type === 'logic' ? descend(node.operands[0], node.operator) : undefined
}

/**
 * Detects `if coupon ?? false` where the author meant `if coupon != null`. A condition must be a bool, so the first
 * form fails if `coupon` is a map or list. We infer the variable's type from its other uses, such as `coupon.percent`.
 */
function truthiness(condition: Expression | null, operator: '==' | '!=', context: Context): void {
  if (condition?.type !== 'logic' || condition.operator !== '??') return
  const [value, fallback] = condition.operands
  if (value?.type !== 'variable' || fallback?.type !== 'constant') return
  // Skip variables that are assigned more than once, because they may hold a bool here and a map elsewhere.
  if (!context.containers.has(value.name) || context.variables.get(value.name)?.length !== 1) return
  const name = abbreviate(value.name)
  context.suspect(
    value.at,
    () => `a condition must be a bool, but ${name} is used as a map or list; write ${name} ${operator} null`,
  )
}

/** Detects mistakes such as `state == "new" || "open"`, where the author meant `state == "open"`. */
function incompleteCondition({ operands, operator }: Logic, context: Context): void {
  operands.forEach((operand, index) => {
    const previous = operands[index - 1]
    if (previous?.type !== 'comparison' || operand.type === 'comparison') return
    context.suspect(operand.at, (literals) => {
      const kind = kindOf(operand, literals)
      if (kind === undefined || kind === 'bool') return undefined
      const comparison = `${codeOf(previous.left, literals)} ${previous.operator} ${codeOf(operand, literals)}`
      return `${operator} takes conditions, not ${withArticle(kind)}; write ${operator} ${comparison}`
    })
  })
}

/** Detects a comparison of types that can never be equal, as in `revision "a" == null`. */
function constantComparison({ left, operator, right, at }: Comparison, { suspect }: Context): void {
  if (operator !== '==' && operator !== '!=') return
  if (kindOf(left, []) === undefined || kindOf(right, []) === undefined) return
  suspect(at, (literals) => {
    const a = kindOf(left, literals)
    const b = kindOf(right, literals)
    if (a === undefined || b === undefined || a === b) return undefined
    // Outside modules, the language treats `null == ""` as true, so comparing null with a string is legitimate.
    if ([a, b].every((kind) => kind === 'null' || kind === 'string')) return undefined
    const advice = b === 'null' ? (ABSENCE_TESTS.get(left.type) ?? '') : ''
    return `this is always ${operator === '!='}: ${withArticle(a)} never equals ${withArticle(b)}${advice}`
  })
}

/** Detects accidental integer division of two literals. For example, `price * (90 / 100)` is always 0. */
function integerDivision({ first, terms: [next] }: Product, context: Context): void {
  if (next?.operator !== '/' || first.type !== 'literal' || next.operand.type !== 'literal') return
  const { slot } = next.operand
  context.suspect(next.at, (literals) => {
    const a = literals[first.slot]
    const b = literals[slot]
    if (typeof a !== 'bigint' || typeof b !== 'bigint' || b === 0n || a % b === 0n) return undefined
    return `ints are rounded towards zero, so this is ${a / b}; write ${a}.0 / ${b}`
  })
}

function withArticle(kind: Kind): string {
  return kind === 'null' ? kind : `a ${kind}`
}

/** Hints on how to test for a missing key with the read operators that never return null. */
const ABSENCE_TESTS: ReadonlyMap<Expression['type'], string> = new Map([
  ['exists', '; write !exists key'],
  ['revision', '; an absent key has the revision 0'],
  ['scan', '; write len(scan prefix) == 0'],
])
