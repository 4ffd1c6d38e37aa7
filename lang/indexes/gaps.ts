// Writes that succeed although an index does not apply to them. See "When an index does not apply" in docs/indexes.md.
import { type KeyPart, parseKey } from '../key-parts.ts'
import { fieldOf, type Value } from '../value.ts'
import type { Catalog } from './catalog.ts'
import type { Index } from './entries.ts'

export interface IndexGap {
  /** `unready` means that a unique index is not deployed or not built. Otherwise the key, the value or the summed field does not fit. */
  readonly cause: 'unready' | 'key' | 'value' | 'sum'
  readonly index: Pick<Index, 'name' | 'text'>
  readonly at: number
}

/** The warning for the writer. It contains no user data. */
export function describeGap({ cause, index: { name } }: IndexGap): string {
  if (cause === 'sum')
    return `the sum of the index ${name} omits a written record, whose summed field is not an int; decree-client verify lists such records`
  return cause === 'unready'
    ? `the unique index ${name} is not deployed or not completely built, so this write may have created a duplicate; deploy its module`
    : `the index ${name} omits a written record, whose ${cause} does not fit the declaration; decree-client verify lists such records`
}

/**
 * Returns the index that an uncovered record seems to be meant for, because it has that index's fixed parts and fields.
 * `isDeclared` means that the key comes from a declaration, so that additional parts are not due to an unescaped slash.
 */
export function intendedIndex(catalog: Catalog, key: string, value: Value, isDeclared: boolean): Index | undefined {
  const candidates = catalog.candidatesFor(key)
  if (candidates === undefined) return undefined
  const parts = parseKey(key)
  return candidates.find((index) => resembles(index, parts, value, isDeclared))
}

function resembles({ definition }: Index, parts: readonly KeyPart[], value: Value, isDeclared: boolean): boolean {
  const { layout, columns, isUnique } = definition
  const fields = columns.flat().filter((column) => typeof column === 'string')
  const mayBeLonger = isUnique && !isDeclared && fields.length > 0 && layout.includes('string')
  const isFixed = (kind: (typeof layout)[number]) => typeof kind !== 'string' && (kind.length === 1 || isDeclared)
  return (
    (mayBeLonger ? parts.length >= layout.length : parts.length === layout.length) &&
    layout.some(isFixed) &&
    layout.every((kind, position) => !isFixed(kind) || kind.includes(String(parts[position]))) &&
    fields.every((name) => (fieldOf(value, name) ?? null) !== null)
  )
}
