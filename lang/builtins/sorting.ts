import { abbreviate, formatElementCount } from '../diagnostics/abbreviate.ts'
import { fieldOf, type Opened, opened, type Value } from '../value.ts'
import { isList, typeName } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { comparatorFor } from './order.ts'
import { weights } from './weights.ts'

/** The `sort` builtin. Equal elements keep their original order. */
const sort = define(
  'sort(list, k?)',
  'list, string|int -> *',
  'the list in ascending order; with k, sorted by that field of each element, or of each value of a scan',
  ([list = null, k], call) => {
    const given = call.list(list, 'list')
    call.buildElements(given.length, weights.visit)
    return k === undefined ? sorted(given, call) : sortedBy(given, k, call)
  },
)

const reverse = define('reverse(list)', 'list -> *', 'the list in reverse order', ([list = null], call) => {
  const given = call.list(list, 'list')
  call.buildElements(given.length, weights.element)
  return given.toReversed()
})

export const sorting = [sort, reverse]

function sorted(list: readonly Value[], call: BuiltinCall): readonly Value[] {
  const order = comparatorFor(list, 'the elements', call)
  const comparisons = list.length * Math.ceil(Math.log2(list.length + 1))
  // If the elements are all ints or all floats, use the faster typed-array sort. Stability does not matter here,
  // because equal elements are indistinguishable.
  if (list.every((element) => typeof element === 'bigint')) {
    call.weigh(comparisons * weights.sortedInt)
    return Array.from(BigInt64Array.from(list).sort())
  }
  if (list.every((element) => typeof element === 'number')) {
    call.weigh(comparisons * weights.sortedInt)
    return Array.from(Float64Array.from(list).sort())
  }
  return [...list].sort(order)
}

/**
 * Sorts the elements by their field or index `k`. Elements whose sort key is null or missing come first, in their
 * original order.
 */
function sortedBy(list: readonly Value[], k: Value, call: BuiltinCall): readonly Value[] {
  if (typeof k !== 'string' && typeof k !== 'bigint') throw call.wrongType('k', 'a string or int', k)
  const without: Value[] = []
  const rows: { readonly element: Value; readonly value: Value }[] = []
  for (const [index, element] of list.entries()) {
    const value = typeof k === 'string' ? memberOf(element, k, index, call) : itemOf(opened(element), k, index, call)
    if (value === null) without.push(element)
    else rows.push({ element, value })
  }
  if (rows.length === 0 && list.length > 0) call.note('no element has the field to sort by, so the order is unchanged')
  const values = rows.map(({ value }) => value)
  const order = comparatorFor(
    values,
    `the values under ${typeof k === 'string' ? JSON.stringify(abbreviate(k)) : k}`,
    call,
  )
  rows.sort((a, b) => order(a.value, b.value))
  return without.concat(rows.map(({ element }) => element))
}

function memberOf(element: Value, k: string, index: number, call: BuiltinCall): Value {
  // A scan returns `[key, value]` pairs. A pair has no named fields, so look up the field in the pair's value.
  const pair = typeName(element) === 'list' ? call.list(element, 'list') : undefined
  call.weigh(k.length)
  const field = fieldOf(pair?.length === 2 ? (pair[1] ?? null) : element, k)
  if (field !== undefined) return field
  throw call.typeError(`element ${index} must be a map, or an entry of a scan with a map as its value`)
}

function itemOf(element: Opened, k: bigint, index: number, call: BuiltinCall): Value {
  if (!isList(element))
    throw call.typeError(`element ${index} must be a list, as k is an int, not ${typeName(element)}`)
  const item = k < 0n ? undefined : element[Number(k)]
  if (item === undefined)
    throw call.invalid(`the index ${k} is outside element ${index}, a list of ${formatElementCount(element.length)}`)
  return item
}
