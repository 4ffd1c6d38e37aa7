import type { DeclaredIndex, Expression } from '../ast.ts'
import { joinKey, type KeyPart } from '../key-parts.ts'
import { limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import { parseDefault } from '../module/defaults.ts'
import { fieldNamed } from '../module/variants.ts'
import { fieldOf, type Value } from '../value.ts'

/** What a store needs in order to maintain an index. It has no names, so equal declarations share one index. */
export interface IndexDefinition {
  /** For each part of the indexed keys, its kind or the strings that it can be. */
  readonly layout: readonly ('string' | 'number' | readonly string[])[]
  /** A number is the position of a part, a string names a field, and a name in a list names a field that is a list. */
  readonly columns: readonly (number | string | readonly [string])[]
  readonly isUnique: boolean
  /** The number of leading columns that form a group, if the index has counters. */
  readonly count?: number | undefined
  /** The field that the counters add up. */
  readonly sum?: string | undefined
  /** The columns and the summed field that have a default, each with its JSON text. */
  readonly defaults?: readonly (readonly [field: string, text: string])[] | undefined
}

/** Returns the text that identifies a declaration's definition. Stores keep this text, so its form must never change. */
export const definitionOf = memoize((index: DeclaredIndex): string => {
  const { key, columns, isUnique, count, sum } = index
  const used = new Set(fieldsReadBy(index).map(({ name }) => name))
  const defaults = [...used].flatMap((name) => {
    const text = key.value.kind === 'record' ? fieldNamed(key.value, name)?.defaultText : undefined
    return text === undefined ? [] : [[name, text] as const]
  })
  const definition: IndexDefinition = {
    layout: key.parts.map((part) => {
      if (typeof part === 'string') return [part]
      return part.type.kind === 'union'
        ? part.type.values.toSorted()
        : part.type.kind === 'string'
          ? 'string'
          : 'number'
    }),
    columns: columns.map(({ name, part, isList }) => part ?? (isList ? [name] : name)),
    isUnique,
    count: count?.length,
    sum: sum?.name,
    defaults: defaults.length > 0 ? defaults : undefined,
  }
  return JSON.stringify(definition)
})

/** The inverse of `definitionOf`. Throws an Error if no declaration has this definition. */
export function parseDefinition(text: string): IndexDefinition {
  const { layout, columns, isUnique, count, sum, defaults } =
    Buffer.byteLength(text) > limits.indexDefinitionBytesMax ? NOTHING : JSON.parse(text)
  const isTexts = (list: unknown): list is string[] =>
    Array.isArray(list) && list.length > 0 && list.every((each) => typeof each === 'string' && each.isWellFormed())
  const isValid =
    Array.isArray(layout) &&
    layout.length > 0 &&
    layout.every((part) => part === 'string' || part === 'number' || isTexts(part)) &&
    Array.isArray(columns) &&
    columns.length > 0 &&
    columns.filter(Array.isArray).length <= 1 &&
    columns.every((each) =>
      typeof each === 'number' ? each in layout : typeof each === 'string' || (isTexts(each) && each.length === 1),
    ) &&
    typeof isUnique === 'boolean' &&
    (count === undefined || (!isUnique && Number.isInteger(count) && count >= 0 && count <= columns.length)) &&
    (sum === undefined || (count !== undefined && isTexts([sum]))) &&
    (defaults === undefined ||
      (Array.isArray(defaults) && defaults.every((each) => isTexts(each) && parseDefault(each[1] ?? '') !== null))) &&
    JSON.stringify({ layout, columns, isUnique, count, sum, defaults }) === text
  if (!isValid) throw new Error(INVALID_DEFINITION)
  return { layout, columns, isUnique, count, sum, defaults }
}

const NOTHING = {}
export const INVALID_DEFINITION = 'the definition of the index is invalid'

/** The columns that are not parts of the key, and the summed field. */
export function fieldsReadBy({ columns, sum }: DeclaredIndex) {
  return [...columns.filter(({ part }) => part === undefined), ...(sum ? [sum] : [])]
}

const defaultsOf = memoize(
  ({ defaults }: IndexDefinition) => new Map(defaults?.map(([name, text]) => [name, parseDefault(text)])),
)

/** Like `fieldOf`, but returns the field's default in place of null. */
export function indexedField(definition: IndexDefinition, record: Value, name: string): Value | undefined {
  const field = fieldOf(record, name)
  return field === null && definition.defaults ? (defaultsOf(definition).get(name) ?? null) : field
}

/** Returns the prefix of all keys in an index, or the only key if all parts are fixed. */
export function recordPrefix({ layout }: IndexDefinition): string {
  const variable = layout.findIndex((part) => typeof part === 'string' || part.length > 1)
  return joinKey(variable < 0 ? layout.flat() : [...layout.slice(0, variable).flat(), ''])
}

/**
 * Whether an index covers the key with these parts, which must come from `parseExactKey`. A key that is spelled
 * differently lies outside the prefix that a reader of its parts must have access to.
 */
export function hasLayout(parts: readonly KeyPart[], { layout }: IndexDefinition): boolean {
  return (
    parts.length === layout.length &&
    layout.every((kind, position) => {
      const part = parts[position]
      return typeof part === 'string'
        ? kind === 'string' || (kind !== 'number' && kind.includes(part))
        : kind === 'number'
    })
  )
}

/** Returns the index that an operand calls, if any. */
export function calledIndex(
  operand: Expression,
  { indexes }: { readonly indexes?: ReadonlyMap<string, DeclaredIndex> },
): DeclaredIndex | undefined {
  return operand.type === 'call' ? indexes?.get(operand.name) : undefined
}

/** Returns the values of a bound. As for a declared key, `key(a, b)` bounds the next two columns. */
export function boundValues(bound: Expression, isDeclared: (name: string) => boolean): readonly Expression[] {
  return bound.type === 'call' && bound.name === 'key' && !isDeclared('key') ? bound.args : [bound]
}

export const AMBIGUOUS_BOUND =
  'this bound of an index was built by key(…) elsewhere, so it is one string; write key(a, b) here to bound several columns, or key(x) to compare the next column with the string x'
