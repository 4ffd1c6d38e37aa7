import {
  type KeyValue,
  type RangeRequest,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
} from '../../../proto/gen/etcd.ts'

/** Whether all entries of the range are needed before the first ones can be chosen. */
export function isSorted(request: RangeRequest): boolean {
  const { sortOrder, sortTarget, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request
  const bounds = [minModRevision, maxModRevision, minCreateRevision, maxCreateRevision]
  return sortOrder === SortOrder.DESCEND || sortTarget !== SortTarget.KEY || bounds.some((bound) => bound !== 0n)
}

/** What a client gets of the entries in its range, which are in key order. `count`: how many the range has. */
export function chosen(
  request: RangeRequest,
  entries: readonly KeyValue[],
  count: bigint,
): { readonly kvs: KeyValue[]; readonly more: boolean; readonly count: bigint } {
  const { limit, sortOrder, sortTarget, keysOnly, countOnly } = request
  if (countOnly) return { kvs: [], more: false, count }
  let kvs = entries.filter((entry) => isWithin(request, entry))
  const hasMore = limit > 0n && (isSorted(request) ? BigInt(kvs.length) : count) > limit
  if (sortTarget !== SortTarget.KEY) kvs.sort(ORDERS[sortTarget])
  if (sortOrder === SortOrder.DESCEND) kvs.reverse()
  if (limit > 0n) kvs = kvs.slice(0, Number(limit))
  return { kvs: keysOnly ? kvs.map((entry) => ({ ...entry, value: Buffer.alloc(0) })) : kvs, more: hasMore, count }
}

function isWithin(
  { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision }: RangeRequest,
  { modRevision, createRevision }: KeyValue,
): boolean {
  const isBelow = (revision: bigint, bound: bigint) => bound === 0n || revision <= bound
  return (
    modRevision >= minModRevision &&
    isBelow(modRevision, maxModRevision) &&
    createRevision >= minCreateRevision &&
    isBelow(createRevision, maxCreateRevision)
  )
}

type Order = (one: KeyValue, other: KeyValue) => number

const by =
  (property: 'version' | 'createRevision' | 'modRevision'): Order =>
  (one, other) =>
    Number(one[property] - other[property])

const ORDERS: { readonly [target: number]: Order } = {
  [SortTarget.VERSION]: by('version'),
  [SortTarget.CREATE]: by('createRevision'),
  [SortTarget.MOD]: by('modRevision'),
  [SortTarget.VALUE]: (one, other) => Buffer.compare(one.value, other.value),
}
