import type { Field, Literal, Type, TypeDeclaration, TypeNode } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import type { Choices } from './choices.ts'
import { type Kind, mapOf } from './naive-values.ts'
import { randomString, randomValue } from './random-value.ts'

export function randomType(choices: Choices, depth: number): Type {
  const type = requiredType(choices, depth)
  return choices.chance(25) ? { kind: 'optional', of: type } : type
}

function requiredType(choices: Choices, depth: number): Type {
  if (choices.chance(8)) return { kind: 'union', values: ['a', 'b', ''].slice(choices.below(3)) }
  if (depth === 0 || !choices.chance(40)) {
    return { kind: choices.pick(['int', 'string', 'float', 'bool', 'bytes', 'any']) }
  }
  const kind = choices.pick(['list', 'map', 'record'] as const)
  if (kind === 'record') return { kind, fields: randomFields(choices, ['a', 'b', 'get', '__proto__'], depth - 1) }
  return { kind, of: randomType(choices, depth - 1) }
}

/** Generates up to three fields, occasionally with duplicate names. */
export function randomFields(choices: Choices, names: readonly string[], depth: number): Field[] {
  const picked = Array.from({ length: choices.below(4) }, () => choices.pick(names))
  const used = choices.chance(3) ? picked : [...new Set(picked)]
  return used.map((name) => ({ name, type: randomType(choices, depth), at: 0 }))
}

/** Returns the kind of value that `type` describes. For the type `any`, returns `'null'` as a placeholder. */
export function kindOfType(type: Type): Kind {
  if (type.kind === 'optional') return kindOfType(type.of)
  if (type.kind === 'record') return 'map'
  if (type.kind === 'union') return 'string'
  return type.kind === 'any' ? 'null' : type.kind
}

/** Generates a value that usually matches `type`, but occasionally has a mismatch at some depth. */
export function valueOfType(choices: Choices, type: Type): Value {
  if (type.kind === 'any' || choices.chance(2)) {
    return randomValue(choices, choices.pick(['null', 'int', 'float', 'string', 'list', 'map']), 1)
  }
  switch (type.kind) {
    case 'optional':
      return choices.chance(30) ? null : valueOfType(choices, type.of)
    case 'union':
      return choices.chance(5) ? 'other' : choices.pick(type.values)
    case 'list':
      return choices.list(4, () => valueOfType(choices, type.of))
    case 'map':
      return mapOf(choices.list(4, () => [randomString(choices), valueOfType(choices, type.of)] as const))
    case 'record': {
      const fields = type.fields.filter((field) => !choices.chance(field.type.kind === 'optional' ? 40 : 3))
      const entries = fields.map((field) => [field.name, valueOfType(choices, field.type)] as const)
      return mapOf(choices.chance(10) ? [...entries, ['more', 1n]] : entries)
    }
    default:
      return randomValue(choices, type.kind === 'float' && choices.chance(50) ? 'int' : type.kind, 0)
  }
}

/** Writes a type as a syntax tree. Some of its parts get a name, which is added to `types`. */
export function annotationOf(choices: Choices, type: Type, literals: Value[], types: TypeDeclaration[]): TypeNode {
  const literal = (text: string): Literal => ({ type: 'literal', slot: literals.push(text) - 1, at: 0 })
  const inner = (part: Type) => annotationOf(choices, part, literals, types)
  const field = ({ name, type }: Field) => ({
    ...(choices.chance(20) ? { name: '', quoted: literal(name) } : { name }),
    type: inner(type),
    at: 0,
  })
  let definition: TypeNode
  if (type.kind === 'union') definition = { kind: 'union', members: type.values.map(literal) }
  else if (type.kind === 'record') definition = { kind: 'record', fields: type.fields.map(field) }
  else definition = 'of' in type ? { kind: type.kind, of: inner(type.of) } : type
  if (!choices.chance(20)) return definition
  const name = `T${types.length}`
  types.push({ name, definition, at: 0, end: 0 })
  return { kind: 'named', name, at: 0 }
}
