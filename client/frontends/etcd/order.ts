import {
  type KeyValue,
  type RangeRequest,
  type RangeResponse,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
} from '../../../proto/gen/etcd.ts'

/** Describes which entries of a range must be read to build the response. */
export interface ReadPlan {
  /** How many entries to read, in key order. Infinite if the whole range must be read. */
  readonly limit: number
  /** Whether to read from the end of the range instead of the start. */
  readonly isReverse: boolean
  readonly needsValues: boolean
}

export function planRead(request: RangeRequest): ReadPlan {
  const { sortOrder, sortTarget, keysOnly, countOnly } = request
  const all = { limit: Infinity, isReverse: false, needsValues: !keysOnly || sortTarget === SortTarget.VALUE }
  if (countOnly) return { ...all, limit: 0, needsValues: false }
  if (request.limit <= 0n || hasFilters(request)) return all
  const limit = Number(request.limit)
  if (sortTarget === SortTarget.KEY) return { ...all, limit, isReverse: sortOrder === SortOrder.DESCEND }
  // Match a quirk of etcd: given a sort target but no sort order, it reads and sorts only the first `limit + 1` keys.
  return sortOrder === SortOrder.NONE ? { ...all, limit: limit + 1 } : all
}

/** Sorts the entries by key, in descending order if `isReverse` is set, and returns the first `limit` entries. */
export function firstByKey(entries: readonly KeyValue[], { limit, isReverse }: ReadPlan): KeyValue[] {
  const direction = isReverse ? -1 : 1
  return entries.toSorted((one, other) => direction * one.key.compare(other.key)).slice(0, limit)
}

/**
 * Builds the response to a range request. `entries` may be in any order, but must include every entry that the request
 * needs (see `planRead`). `count` is the number of keys in the range.
 * Set `isSorted` if the entries come from `firstByKey`.
 */
export function buildRangeResponse(
  request: RangeRequest,
  entries: readonly KeyValue[],
  count: bigint,
  isSorted = false,
): Omit<RangeResponse, 'header'> {
  const { limit, sortOrder, sortTarget, keysOnly, countOnly } = request
  if (countOnly) return { kvs: [], more: false, count }
  const plan = planRead(request)
  let kvs = (isSorted ? entries : firstByKey(entries, plan)).filter((entry) => passesFilters(request, entry))
  const more = limit > 0n && (kvs.length > limit || (!hasFilters(request) && count > kvs.length))
  const direction = sortOrder === SortOrder.DESCEND ? -1 : 1
  const order = ORDERS[sortTarget]
  // `kvs` is already ordered by key, and `sort` is stable. Entries that tie therefore stay in ascending key order, even
  // in a descending sort.
  if (order !== undefined) kvs.sort((one, other) => direction * order(one, other))
  else if (direction < 0 && !plan.isReverse) kvs.reverse()
  if (limit > 0n) kvs = kvs.slice(0, Number(limit))
  return { kvs: keysOnly ? kvs.map((entry) => ({ ...entry, value: Buffer.alloc(0) })) : kvs, more, count }
}

function hasFilters({ minModRevision, maxModRevision, minCreateRevision, maxCreateRevision }: RangeRequest): boolean {
  return minModRevision !== 0n || maxModRevision !== 0n || minCreateRevision !== 0n || maxCreateRevision !== 0n
}

function passesFilters(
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
  [SortTarget.VALUE]: (one, other) => one.value.compare(other.value),
}
