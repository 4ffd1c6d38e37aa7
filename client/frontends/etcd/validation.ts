import {
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  type TxnRequest,
} from '../../../proto/gen/etcd.ts'
import {
  duplicateKey,
  emptyKey,
  invalidSortOption,
  keyNotFound,
  leaseProvided,
  tooManyOperations,
  valueProvided,
} from './errors.ts'

// The checks that etcd makes before it looks at any data. They run in etcd's order, so that a request with several mistakes
// gets the same error. Each throws an `EtcdError`.

/**
 * etcd's limit on the comparisons and on each branch of a transaction. A nested transaction gets its parent's remaining
 * budget.
 */
const OPERATIONS_MAX = 128
/**
 * The limit on operations across all nesting levels. Nesting multiplies them, and each put is checked against each
 * delete.
 */
const ALL_OPERATIONS_MAX = 10_000

export function checkKey({ key }: { readonly key: Buffer }): void {
  if (key.length === 0) throw emptyKey()
}

export function checkRange(request: RangeRequest): void {
  checkKey(request)
  const { sortOrder, sortTarget } = request
  if (sortOrder < SortOrder.NONE || sortOrder > SortOrder.DESCEND) throw invalidSortOption()
  if (sortTarget < SortTarget.KEY || sortTarget > SortTarget.VALUE) throw invalidSortOption()
}

export function checkPut(request: PutRequest): void {
  checkKey(request)
  if (request.ignoreValue && request.value.length > 0) throw valueProvided()
  if (request.ignoreLease && request.lease !== 0n) throw leaseProvided()
}

export function checkTransaction(request: TxnRequest): void {
  if (checkOperations(request, OPERATIONS_MAX) > ALL_OPERATIONS_MAX) throw tooManyOperations()
  checkWrites(request.success)
  checkWrites(request.failure)
}

/** Returns the number of operations, including nested ones. */
function checkOperations({ compare, success, failure }: TxnRequest, allowed: number): number {
  const used = Math.max(compare.length, success.length, failure.length)
  if (used > allowed) throw tooManyOperations()
  compare.forEach(checkKey)
  let count = success.length + failure.length
  for (const { request } of [...success, ...failure]) {
    if (request === undefined) throw keyNotFound()
    if (request.$case === 'requestRange') checkRange(request.value)
    else if (request.$case === 'requestPut') checkPut(request.value)
    else if (request.$case === 'requestDeleteRange') checkKey(request.value)
    else count += checkOperations(request.value, allowed - used)
  }
  return count
}

/** What a branch may write. Keys are Latin-1 strings, which compare like their bytes. */
interface Writes {
  readonly puts: Set<string>
  readonly deletes: (readonly [from: string, to: string])[]
}

/**
 * Rejects a branch that puts a key twice, or both puts and deletes it. Like etcd, it accepts an overlap with a delete that
 * has no upper bound, and an overlap of a nested put with a delete in a later nested transaction.
 */
function checkWrites(branch: readonly RequestOp[]): Writes {
  const writes: Writes = { puts: new Set(), deletes: [] }
  const addPut = (key: string): void => {
    if (writes.puts.has(key) || writes.deletes.some(([from, to]) => from <= key && key < to)) throw duplicateKey()
    writes.puts.add(key)
  }
  for (const { request } of branch) {
    if (request?.$case !== 'requestDeleteRange') continue
    const from = request.value.key.toString('latin1')
    writes.deletes.push([from, request.value.rangeEnd.toString('latin1') || `${from}\0`])
  }
  for (const { request } of branch) {
    if (request?.$case !== 'requestTxn') continue
    const [success, failure] = [checkWrites(request.value.success), checkWrites(request.value.failure)]
    // Only one of the two branches runs, so both may put the same key.
    for (const key of new Set([...success.puts, ...failure.puts])) addPut(key)
    writes.deletes.push(...success.deletes, ...failure.deletes)
  }
  for (const { request } of branch) if (request?.$case === 'requestPut') addPut(request.value.key.toString('latin1'))
  return writes
}
