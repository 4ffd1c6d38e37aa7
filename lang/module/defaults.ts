// The defaults of fields and parameters. Types and index definitions contain them as JSON text.
import type { Expression, Field, Type } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { readJson } from '../json/read.ts'
import { memoize } from '../lru.ts'
import type { Value } from '../value.ts'
import { compareKeys } from '../value-operations.ts'

/** The inverse of `writeJson`. Throws a SyntaxError if the text is not JSON. */
export function parseDefault(text: string): Value {
  return readJson<Value>(text, {
    allowsHalfPairs: false,
    number: (digits, isFloat) => (isFloat ? Number(digits) : BigInt(digits)),
    map: (entries) => entries,
    fault: (sentence) => new SyntaxError(sentence),
  })
}

/** The value that replaces null in a field or parameter. It is null if there is no default. */
export const defaultOf = memoize(
  ({ defaultText }: Pick<Field, 'defaultText'>): Value =>
    defaultText === undefined ? null : parseDefault(defaultText),
)

/** Whether a caller can leave out a parameter, or a writer a field. A field of the type `any` can be left out too. */
export function isOmittable(field: Pick<Field, 'type' | 'defaultText'>): boolean {
  return field.type.kind === 'optional' || field.defaultText !== undefined
}

/** The values that a field or a parameter accepts. Null stands for the default. */
export const acceptedBy = memoize(
  ({ type, defaultText }: Pick<Field, 'type' | 'defaultText'>): Type =>
    defaultText === undefined ? type : { kind: 'optional', of: type },
)

/** Whether a field in the type has a default, so that a checked value has more fields than a given one needs. */
export const hasDefaults: (type: Type) => boolean = memoize((type: Type) => {
  if (type.kind !== 'record') return 'of' in type && hasDefaults(type.of)
  return (
    type.variants?.members.some(hasDefaults) ??
    type.fields.some((field) => field.defaultText || hasDefaults(field.type))
  )
})

/** Evaluates a default. Throws a TokenError unless it consists only of literals and of the constants that `named` finds. */
export function evaluateDefault(
  node: Expression,
  literals: readonly Value[],
  named: (name: string) => Value | undefined,
): Value {
  const evaluate = (part: Expression) => evaluateDefault(part, literals, named)
  if (node.type === 'constant') return node.value
  if (node.type === 'literal') return literals[node.slot] ?? null
  if (node.type === 'list') return node.items.map(evaluate)
  if (node.type === 'map') {
    const entries = node.entries.map(({ key, value }) => [evaluate(key), evaluate(value)] as [string, Value])
    const names = new Set(entries.flatMap(([name]) => (typeof name === 'string' ? name : [])))
    if (names.size === entries.length) return new Map(entries.sort(([a], [b]) => compareKeys(a, b)))
    throw new TokenError('syntax_error', 'the keys of a map must be distinct strings', node.at)
  }
  const constant = node.type === 'variable' ? named(node.name) : undefined
  if (constant !== undefined) return constant
  const operand = node.type === 'unary' && node.operator === '-' ? evaluate(node.operand) : null
  if (typeof operand === 'bigint' || typeof operand === 'number') return operand ? -operand : operand
  const rule = 'a default cannot be computed; write a literal, a constant, or a list or map of them'
  throw new TokenError('syntax_error', rule, node.at)
}
