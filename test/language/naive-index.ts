import type { IndexDeclaration, KeyDeclaration } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { splitKey } from './naive-key.ts'
import type { NaiveTypes } from './naive-types.ts'
import { compare, kindOf, mapOf } from './naive-values.ts'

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

/** Counts the rows, and adds up the summed field if the index has one. */
export function totalsOf({ sum }: IndexDeclaration, rows: readonly Row[], types: NaiveTypes): Value {
  const totals: [string, Value][] = [['count', BigInt(rows.length)]]
  if (sum === undefined) return mapOf(totals)
  const addends = rows.map(({ value }) => (value instanceof Map ? value.get(types.nameOf(sum)) : null))
  return mapOf([...totals, ['sum', addends.filter((each) => typeof each === 'bigint').reduce((a, b) => a + b, 0n)]])
}

/** Returns one row for each group. Its `order` holds the group's values, and its value holds the totals. */
export function groupsOf(index: IndexDeclaration, rows: readonly Row[], types: NaiveTypes): Row[] {
  return rows.flatMap((row) => {
    const order = row.order.slice(0, index.count?.length)
    const members = rows.filter((other) => compareLeading(other.order, order) === 0)
    return members[0] === row ? [{ order, key: '', value: totalsOf(index, members, types) }] : []
  })
}
