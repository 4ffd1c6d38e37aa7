import type { Type } from '../../../lang/ast.ts'
import type { Module } from '../../../lang/module/module.ts'
import { tagsOf } from '../../../lang/module/variants.ts'
import { quote } from './names.ts'

// The generated code for `--int bigint`. The library returns both a safe int and a float as a number, so only the
// declared type shows which numbers to convert.

/** Returns the `$Shape` that locates the ints in a value of this type. */
export function shapeOf(type: Type | null): string {
  if (type?.name !== undefined) return `{ named: '${type.name}' }`
  switch (type?.kind) {
    case 'int':
      return `'int'`
    case 'optional':
      return shapeOf(type.of)
    case 'list':
    case 'map':
      return `{ each: ${shapeOf(type.of)} }`
    case 'record': {
      if (type.variants) {
        const { tag, members } = type.variants
        const cases = members.flatMap((member) =>
          tagsOf(member, tag).map((value) => `[${quote(value)}, ${shapeOf(member)}]`),
        )
        return `{ tag: ${quote(tag)}, variants: [${cases.join(', ')}] }`
      }
      const fields = type.fields.map((field) => [quote(field.name), shapeOf(field.type)])
      const withInts = fields.filter(([, shape]) => shape !== 'null').map((pair) => `[${pair.join(', ')}]`)
      return `{ fields: [${withInts.join(', ')}] }`
    }
    default:
      return 'null'
  }
}

/** The type of a declared key's value, which the library reads without the generated conversion. */
export const STORED_CODE = `type $Stored<T> = decree.Value extends T
  ? T
  : T extends bigint
    ? number | bigint
    : T extends Uint8Array
      ? T
      : { [K in keyof T]: $Stored<T[K]> }`

/** Defines `$bigints`, which converts the ints in a call's result. */
export function bigintsCode(types: Module['types']): string {
  return `type $Shape =
  | null
  | 'int'
  | { readonly named: string }
  | { readonly each: $Shape }
  | { readonly fields: ReadonlyArray<readonly [string, $Shape]> }
  | { readonly tag: string; readonly variants: ReadonlyArray<readonly [string, $Shape]> }

const $shapes = new globalThis.Map<string, $Shape>([
${types.map(({ name, type }) => `  // type ${name}\n  ['${name}', ${shapeOf(type)}],\n`).join('')}])

function $convert(value: unknown, shape: $Shape = null): unknown {
  if (shape === null || value === null) return value
  if (shape === 'int') return globalThis.Number.isInteger(value) ? globalThis.BigInt(value as number) : value
  if ('named' in shape) return $convert(value, $shapes.get(shape.named))
  if (typeof value !== 'object') return value
  if ('tag' in shape) return $convert(value, new globalThis.Map<unknown, $Shape>(shape.variants).get((value as { [key: string]: unknown })[shape.tag]))
  const shapeAt = (key: string) => ('each' in shape ? shape.each : shape.fields.find(([name]) => name === key)?.[1])
  if (globalThis.Array.isArray(value)) return value.map((item) => $convert(item, shapeAt('')))
  return Object.fromEntries(Object.entries(value as object).map(([key, item]) => [key, $convert(item, shapeAt(key))]))
}

function $bigints<T>(shape: $Shape, call: Promise<decree.CallResult<T>>): Promise<decree.CallResult<T>> {
  return call.then((result) => (result.complete ? { ...result, value: $convert(result.value, shape) as T } : result))
}`
}
