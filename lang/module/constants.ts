import type { Block, ConstDeclaration, DeclarationNode, Expression } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import type { Value } from '../value.ts'
import { flatten } from '../walk.ts'

export type ConstantValue = string | bigint | number | boolean

/** Returns a constant's value. Throws a TokenError unless it is a literal, a negated number or a bool. */
export function constantValue({ value: node }: ConstDeclaration, literals: readonly Value[]): ConstantValue {
  const isNegated = node.type === 'unary' && node.operator === '-'
  const operand = isNegated ? node.operand : node
  const value = operand.type === 'literal' ? literals[operand.slot] : operand.type === 'constant' ? operand.value : null
  if (typeof value === 'bigint' || typeof value === 'number') return isNegated ? -value : value
  if (!isNegated && (typeof value === 'string' || typeof value === 'boolean')) return value
  throw new TokenError('syntax_error', 'a constant must be a number, a duration, a string, true or false', node.at)
}

/** Returns a program's parameters, and each place that sets a variable. */
export function variablesOf({ parameters, body }: DeclarationNode): readonly { name: string; at: number }[] {
  const variables = flatten(body).flatMap((node) => {
    if (node.type === 'assignment' || node.type === 'try') return [node]
    return 'names' in node ? node.names.map((name) => ({ name, at: node.at })) : []
  })
  return [...parameters, ...variables]
}

/**
 * Replaces each constant in a program with its literal, at the position of the use. The compiler, the checker and the
 * prediction of keys therefore need not know constants. Throws a TokenError if a variable has the name of a constant.
 */
export function inlineConstants(
  program: DeclarationNode,
  constants: ReadonlyMap<string, ConstDeclaration>,
): { readonly body: Block; readonly used: ReadonlySet<ConstDeclaration> } {
  const { body } = program
  const used = new Set<ConstDeclaration>()
  if (constants.size === 0) return { body, used }
  const clash = variablesOf(program).find(({ name }) => constants.has(name))
  if (clash)
    throw new TokenError('syntax_error', `${abbreviate(clash.name)} is a constant; rename the variable`, clash.at)
  const copy = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null) return part
    if (Array.isArray(part)) return part.map(copy)
    const node = part as Expression
    const constant = node.type === 'variable' ? constants.get(node.name) : undefined
    if (constant === undefined)
      return Object.fromEntries(Object.entries(part).map(([name, child]) => [name, copy(child)]))
    used.add(constant)
    const { value } = constant
    const { at } = node
    const moved = (literal: Expression) => ({ ...literal, at, writtenAt: literal.at })
    return value.type === 'unary' ? { ...value, operand: moved(value.operand), at } : moved(value)
  }
  return { body: copy(body) as Block, used }
}
