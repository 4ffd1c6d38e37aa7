import type { Type } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { NaiveFault } from './naive-fault.ts'
import { kindOf, type List, type Mapping, mapOf } from './naive-values.ts'

/**
 * Checks `value` against `type`, and throws `type_error` on a mismatch. Returns the value, with ints converted wherever
 * the type expects a float.
 *
 * `at` is the token index for error reporting. Pass null for an argument that the client sent. In that case, unknown
 * record fields are rejected too.
 */
export function asType(value: Value, type: Type, at: number | null): Value {
  if (type.kind === 'any') return value
  if (type.kind === 'optional') return value === null ? null : asType(value, type.of, at)
  if (type.kind === 'float' && typeof value === 'bigint') return Number(value)
  if (kindOf(value) !== (type.kind === 'record' ? 'map' : type.kind)) throw new NaiveFault('type_error', at)
  if (type.kind === 'list') return (value as List).map((item) => asType(item, type.of, at))
  if (type.kind === 'map') return mapOf([...(value as Mapping)].map(([key, item]) => [key, asType(item, type.of, at)]))
  if (type.kind !== 'record') return value

  const record = new Map(value as Mapping)
  for (const field of type.fields) {
    const item = record.get(field.name)
    if (item !== undefined) record.set(field.name, asType(item, field.type, at))
    else if (!['optional', 'any'].includes(field.type.kind)) throw new NaiveFault('type_error', at)
  }
  const hasUnknown = [...record.keys()].some((key) => type.fields.every(({ name }) => name !== key))
  if (at === null && hasUnknown) throw new NaiveFault('type_error', at)
  return record
}
