import type { IndexDeclaration, KeyDeclaration } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { splitKey } from './naive-key.ts'
import type { NaiveTypes } from './naive-types.ts'
import { compare, kindOf } from './naive-values.ts'

/** A record as a scan finds it. Rows are sorted by `order`, which holds the indexed values and then the key. */
export interface Row {
  readonly order: readonly Value[]
  readonly key: string
  readonly value: Value
}

/** Computes an index from all records. Nothing is stored, so nothing needs to be maintained. */
export function rowsOf(
  index: IndexDeclaration,
  { parts }: KeyDeclaration,
  records: readonly (readonly [string, Value])[],
  types: NaiveTypes,
): Row[] {
  const rows = records.flatMap(([key, value]) => {
    const found = splitKey(key)
    if (found.length !== parts.length || !parts.every((part, at) => types.fitsPart(found[at] as Value, part))) return []
    let tuples: Value[][] = [[]]
    for (const column of index.columns) {
      const name = types.nameOf(column)
      const part = parts.findIndex((each) => !('slot' in each) && each.name === name)
      const held = (part >= 0 ? found[part] : value instanceof Map ? value.get(name) : null) ?? null
      const scalars = (Array.isArray(held) ? held : [held]).filter((each) => SCALARS.includes(kindOf(each)))
      tuples = tuples.flatMap((tuple) => scalars.map((scalar) => [...tuple, scalar]))
    }
    return tuples.map((tuple): Row => ({ order: [...tuple, key], key, value }))
  })
  rows.sort((a, b) => compareLeading(a.order, b.order))
  return rows.filter((row, at) => at === 0 || compareLeading(row.order, (rows[at - 1] as Row).order) !== 0)
}

export function hasDuplicate(rows: readonly Row[]): boolean {
  return rows.some((row, at) => at > 0 && compareLeading(row.order, (rows[at - 1] as Row).order.slice(0, -1)) === 0)
}

/** Compares the beginning of `values` with `leading`. The values in one column must have comparable types. */
export function compareLeading(values: readonly Value[], leading: readonly Value[]): number {
  const comparable = (value: Value) => (typeof value === 'boolean' ? Number(value) : value)
  const orders = leading.map((value, at) => compare(comparable(values[at] as Value), comparable(value), 0))
  return orders.find((order) => order !== 0) ?? 0
}

const SCALARS: readonly string[] = ['string', 'int', 'float', 'bool', 'bytes']
