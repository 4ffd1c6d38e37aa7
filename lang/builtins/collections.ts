import { ChangedRecord } from '../changed-record.ts'
import { formatElementCount } from '../diagnostics/abbreviate.ts'
import { opened, type Value } from '../value.ts'
import { compareKeys, isList, typeName } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { inKeyOrder } from './order.ts'
import { collisionWeight, entriesWeight, weights } from './weights.ts'

const append = define(
  'append(list, x)',
  'list, any -> *',
  'the list with x appended',
  ([list = null, x = null], call) => {
    const elements = call.list(list, 'list')
    call.buildElements(elements.length + 1, weights.element)
    return [...elements, x]
  },
  ([list = null, x = null], call) => {
    const elements = call.list(list, 'list') as Value[]
    call.checkCount(elements.length + 1)
    elements.push(x)
    return elements
  },
)

const first = define(
  'first(list)',
  'list -> *',
  'the first element, or null if the list is empty',
  ([list = null], call) => call.list(list, 'list')[0] ?? null,
)

const set = define(
  'set(x, k, v)',
  'list|map, any, any -> *',
  'the map x with v under the key k, or the list x with v at the index k',
  ([x = null, k = null, v = null], call) => withPart(x, k, v, call),
  ([x = null, k = null, v = null], call) => withPart(x, k, v, call, true),
)

/**
 * Returns the result of setting `x[k]` to `v`, where `x` is a map or a list. If `mayChange` is true, `x` is not shared
 * and may be modified in place.
 */
export function withPart(x: Value, k: Value, v: Value, call: BuiltinCall, mayChange = false): Value {
  if (typeName(x) === 'map') return withField(x, call.mapKey(k, 'k'), v, call, mayChange)
  const holder = opened(x)
  if (isList(holder)) return withElement(holder, call.int(k, 'k'), v, call, mayChange)
  throw call.wrongType('x', 'a map or list', x, '{}')
}

const unset = define(
  'unset(map, k)',
  'map, string -> *',
  'the map without the key k',
  ([map = null, k = null], call) => {
    const entries = call.map(map, 'map')
    const key = call.mapKey(k, 'k')
    if (!entries.has(key)) return entries
    call.buildEntries(entries.size, entries)
    const rest = new Map(entries)
    rest.delete(key)
    return rest
  },
)

const keys = define('keys(map)', 'map -> *', 'the keys of the map, in order', ([map = null], call) => {
  const entries = call.map(map, 'map')
  call.buildElements(entries.size, weights.taken)
  return [...entries.keys()]
})

const values = define('values(map)', 'map -> *', 'the values of the map, in key order', ([map = null], call) => {
  const entries = call.map(map, 'map')
  call.buildElements(entries.size, weights.taken)
  return [...entries.values()]
})

/** `remove` uses the same equality test as `contains`, so `contains(remove(list, x), x)` is always false. */
const remove = define(
  'remove(list, x)',
  'list, any -> *',
  'the list without the elements equal to x',
  ([list = null, x = null], call) => {
    if (typeName(list) === 'map') throw call.typeError('list must be a list, not map; write unset(map, k)')
    const elements = call.list(list, 'list')
    call.buildElements(elements.length, weights.visit)
    return elements.filter((element) => !call.equal(element, x))
  },
)

/** Each field that `merge` sets in a record needs a search, so a larger second map is merged as a whole. */
const PATCH_FIELDS_MAX = 8

const merge = define(
  'merge(a, b)',
  'map, map -> *',
  'a map with the entries of both; b takes precedence for duplicate keys',
  ([a = null, b = null], call) => {
    const record = ChangedRecord.copyOf(a)
    const before = record?.names.length
    const patch = record && call.map(b, 'b')
    if (record && patch && patch.size <= PATCH_FIELDS_MAX && record.trySetAll(patch)) {
      call.weigh(2 * entriesWeight(record.names.length))
      if (record.names.length !== before) call.weigh((record.names.length - 1) * weights.comparison)
      return record
    }
    const first = call.map(a, 'a')
    const second = call.map(b, 'b')
    call.weigh(2 * entriesWeight(first.size + second.size) + collisionWeight(first, second))
    const both = new Map([...first, ...second])
    call.checkCount(both.size)
    return both.size === first.size ? both : inKeyOrder(both, call.meter())
  },
)

export const collections = [first, append, set, unset, remove, merge, keys, values]

function withElement(
  list: readonly Value[],
  index: bigint,
  value: Value,
  call: BuiltinCall,
  mayChange: boolean,
): readonly Value[] {
  if (index < 0n || index >= BigInt(list.length)) {
    throw call.invalid(`the index ${index} is out of range for a list of ${formatElementCount(list.length)}`)
  }
  if (mayChange) {
    const changed = list as Value[]
    changed[Number(index)] = value
    return changed
  }
  call.buildElements(list.length, weights.element)
  return list.with(Number(index), value)
}

function withField(map: Value, key: string, value: Value, call: BuiltinCall, mayChange: boolean): Value {
  const record = mayChange && map instanceof ChangedRecord ? map.fields() : ChangedRecord.copyOf(map)
  const before = record?.names.length
  if (!record?.trySet(key, value)) return withEntry(call.map(map, 'x'), key, value, call, mayChange)
  // The price includes opening the record later.
  if (record !== map || record.names.length !== before) call.weigh(entriesWeight(record.names.length))
  return record
}

function withEntry(
  map: ReadonlyMap<string, Value>,
  key: string,
  value: Value,
  call: BuiltinCall,
  mayChange: boolean,
): ReadonlyMap<string, Value> {
  const hasKey = map.has(key)
  if (hasKey && mayChange) return (map as Map<string, Value>).set(key, value)
  call.buildEntries(hasKey ? map.size : map.size + 1, map)
  if (hasKey) return new Map(map).set(key, value)
  const grown = new Map<string, Value>()
  let needsInsert = true
  for (const [other, item] of map) {
    if (needsInsert && compareKeys(key, other) < 0) {
      grown.set(key, value)
      needsInsert = false
    }
    grown.set(other, item)
  }
  return needsInsert ? grown.set(key, value) : grown
}
