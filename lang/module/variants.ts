// Unions of records. See "Unions and defaults" in docs/internals/language.md.
import type { Field, RecordType, Type } from '../ast.ts'
import { memoize } from '../lru.ts'
import { defaultOf } from './defaults.ts'
import { formatType } from './signature.ts'

/** Returns the first field whose strings tell the records apart. */
export function findTag(members: readonly RecordType[]): string | undefined {
  return members[0]?.fields.find(({ name }) => {
    const tags = members.map((member) => tagsOf(member, name))
    return tags.every((own) => own.length > 0) && new Set(tags.flat()).size === tags.flat().length
  })?.name
}

/** The strings that a record's field can be. Empty if the field can be anything else. */
export function tagsOf(record: RecordType, tag: string): readonly string[] {
  const type = fieldNamed(record, tag)?.type
  return type?.kind === 'union' ? type.values : []
}

const fieldsByName = memoize((fields: readonly Field[]) => new Map(fields.map((field) => [field.name, field])))

export function fieldNamed({ fields }: RecordType, name: string): Field | undefined {
  return fieldsByName(fields).get(name)
}

/** Builds a union. Its `fields` describe what all variants have in common, and what only some have as optional. */
export function unionOf(tag: string, members: readonly RecordType[]): RecordType {
  const byName = new Map<string, [Field, ...Field[]]>()
  for (const field of members.flatMap(({ fields }) => fields))
    if (byName.get(field.name)?.push(field) === undefined) byName.set(field.name, [field])
  const fields = Array.from(byName, ([name, all]): Field => {
    const [{ defaultText: first, ...field }] = all
    const isInAll = all.length === members.length
    const isShared = isInAll && all.every(({ defaultText }) => defaultText === first)
    const defaultText = name === tag ? all.find((each) => each.defaultText)?.defaultText : isShared ? first : undefined
    const common = commonType(all.map(({ type }) => (type.kind === 'optional' ? type.of : type)))
    const mayBeNull = common.kind !== 'any' && (!isInAll || all.some(({ type }) => type.kind === 'optional'))
    return {
      ...field,
      type: mayBeNull ? { kind: 'optional', of: common } : common,
      ...(defaultText && { defaultText }),
    }
  })
  return { kind: 'record', fields, variants: { tag, members } }
}

function commonType(types: readonly Type[]): Type {
  const [first] = types
  if (first !== undefined && new Set(types.map(formatType)).size === 1) return first
  if (types.every((type) => type.kind === 'union'))
    return { kind: 'union', values: [...new Set(types.flatMap(({ values }) => values))] }
  return { kind: types.every(({ kind }) => kind === 'union' || kind === 'string') ? 'string' : 'any' }
}

const membersByTag = memoize(
  ({ tag, members }: NonNullable<RecordType['variants']>) =>
    new Map<unknown, RecordType>(
      members.flatMap((member) => tagsOf(member, tag).map((value) => [value, member] as const)),
    ),
)

/** Returns the variant for a value of the tag, which may be null. A record that is not a union is its own variant. */
export function variantFor(type: RecordType, tagValue: unknown): RecordType | undefined {
  const { variants } = type
  return variants ? membersByTag(variants).get(tagValue ?? defaultOf(fieldNamed(type, variants.tag) ?? {})) : type
}

export function membersOf(type: RecordType): readonly RecordType[] {
  return type.variants?.members ?? [type]
}

/** Pairs each variant of `given` with the variants of `expected` that would read its values, or with undefined. */
export function pairVariants(given: RecordType, expected: RecordType) {
  const tag = expected.variants?.tag ?? ''
  return membersOf(given).flatMap((member) => {
    const values = fieldNamed(member, tag) === undefined ? [null] : tagsOf(member, tag)
    const readers = values.length === 0 ? membersOf(expected) : values.map((value) => variantFor(expected, value))
    return Array.from(new Set(readers), (reader) => [member, reader] as const)
  })
}
