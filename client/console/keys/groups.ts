import { joinKey, type KeyPart, parseKey } from '../../../lang/key-parts.ts'
import type { KeyLayout } from '../language/declared-keys.ts'

/** Rows that share a declaration. `layout` is undefined for the keys that no module declares. */
export interface Group<Row> {
  readonly layout: KeyLayout | undefined
  readonly rows: readonly Row[]
}

/**
 * Groups rows by declaration, with undeclared keys last. If several modules declare a key, the declaration with the
 * most fixed parts applies, and then the one with the most fields.
 */
export function groupRows<Row extends { readonly key: string }>(
  rows: readonly Row[],
  layouts: readonly KeyLayout[],
): readonly Group<Row>[] {
  const fixed = ({ parts }: KeyLayout) => parts.filter((part) => typeof part === 'string').length
  const ranked = [...layouts].sort((a, b) => fixed(b) - fixed(a) || b.fields.length - a.fields.length)
  const found = rows.map(({ key }) => {
    const parts = parseKey(key)
    return ranked.find((layout) => fits(parts, layout) && joinKey(parts) === key)
  })
  return [...layouts.filter((layout) => found.includes(layout)), undefined]
    .map((layout) => ({ layout, rows: rows.filter((_, index) => found[index] === layout) }))
    .filter(({ rows }) => rows.length > 0)
}

function fits(given: readonly KeyPart[], { parts }: KeyLayout): boolean {
  if (given.length !== parts.length) return false
  return parts.every((part, index) => {
    const value = given[index]
    if (typeof part === 'string') return part === value
    const { type } = part
    if (typeof value === 'string') return type.kind === 'union' ? type.values.includes(value) : type.kind === 'string'
    return type.kind === 'float' || (type.kind === 'int' && Number.isInteger(Number(value)))
  })
}
