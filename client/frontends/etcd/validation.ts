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

// Validates requests the way etcd does before it reads any data. The checks run in the same order as in etcd, so that a
// request with several mistakes gets the same error. A failed check throws an `EtcdError`.

/**
 * The maximum length of each list in a transaction: `compare`, `success` and `failure`. As in etcd, the limit for a
 * nested transaction is reduced by the length of its parent's longest list.
 */
const OPERATIONS_MAX = 128
/**
 * The maximum total number of operations across all nesting levels. This bounds the cost of validation, which is
 * quadratic because every put is checked against every delete. `OPERATIONS_MAX` alone is not enough, because each
 * operation can itself be a transaction.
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

/** Validates a transaction's operations and returns their count, including nested operations. */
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

/** The keys that a branch may put or delete. They are held as Latin-1 strings, so that they sort in byte order. */
interface Writes {
  readonly puts: Set<string>
  readonly deletes: (readonly [from: string, to: string])[]
}

/**
 * Returns the keys that a branch may write. Throws if the branch puts the same key twice, or puts a key that it also
 * deletes. As in etcd, there are two exceptions:
 * - A put may overlap a deleted range that has no upper bound.
 * - A nested transaction may put a key that a later nested transaction deletes.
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
    const success = checkWrites(request.value.success)
    const failure = checkWrites(request.value.failure)
    // A key that is put in both branches is not a duplicate, because only one branch runs.
    for (const key of new Set([...success.puts, ...failure.puts])) addPut(key)
    writes.deletes.push(...success.deletes, ...failure.deletes)
  }
  for (const { request } of branch) if (request?.$case === 'requestPut') addPut(request.value.key.toString('latin1'))
  return writes
}
