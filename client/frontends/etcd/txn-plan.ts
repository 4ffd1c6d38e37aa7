import { limits } from '../../../lang/limits.ts'
import type { RequestOp, TxnRequest } from '../../../proto/gen/etcd.ts'
import type { Input } from '../../value.ts'
import { encodeComparison } from './comparisons.ts'
import { tooLarge } from './errors.ts'
import { keyOf, leaseKey, storedValue } from './keys.ts'
import { planRead } from './order.ts'
import { type KeyRange, rangeOf } from './ranges.ts'
import { scanOf } from './spans.ts'

/** A single operation in a transaction: a range read, a put or a delete. */
export type Operation = Exclude<NonNullable<RequestOp['request']>, { readonly $case: 'requestTxn' }>

export interface Step {
  readonly operation: Operation
  readonly keys: KeyRange
  /** The step runs only if this branch is taken. */
  readonly branch: number
}

/**
 * An etcd transaction, flattened into lists of conditions and steps. Flattening is needed because etcd transactions can
 * nest, but Decree programs cannot recurse.
 *
 * Branches are numbered. Branch 0 is the top level and is always taken. Condition `i` leads to branch `2i+1` on success
 * and to branch `2i+2` on failure.
 */
export interface Plan {
  /**
   * One condition per transaction, including nested transactions. The programs in txn-programs.ts receive this list as
   * `$conditions`.
   */
  readonly conditions: readonly Input[]
  /** The operations of all branches, in the order of the request. */
  readonly steps: readonly Step[]
  readonly successBranches: ReadonlyMap<TxnRequest, number>
}

/**
 * Flattens a transaction into a plan. Throws an `EtcdError` if a key is reserved, or if the ranges need more scans than
 * a request can contain.
 */
export function planOf(request: TxnRequest): Plan {
  const conditions: Input[] = []
  const steps: Step[] = []
  const successBranches = new Map<TxnRequest, number>()
  let boundsLength = 0

  const keysOf = ({ key, rangeEnd }: { readonly key: Buffer; readonly rangeEnd: Buffer }): KeyRange => {
    const keys = rangeOf(key, rangeEnd)
    if (typeof keys !== 'string') for (const [from] of keys) boundsLength += from.length
    if (boundsLength > limits.parametersBytesMax) throw tooLarge()
    return keys
  }
  const addBranch = (operations: readonly RequestOp[], branch: number): void => {
    for (const { request: operation } of operations) {
      if (operation?.$case === 'requestTxn') addTransaction(operation.value, branch)
      else if (operation?.$case === 'requestPut') steps.push({ operation, keys: keyOf(operation.value.key), branch })
      else if (operation !== undefined) steps.push({ operation, keys: keysOf(operation.value), branch })
    }
  }
  const addTransaction = (transaction: TxnRequest, branch: number): void => {
    const success = 2 * conditions.length + 1
    const comparisons = transaction.compare.map((each) => ({ ...encodeKeys(keysOf(each)), ...encodeComparison(each) }))
    conditions.push({ branch, comparisons })
    successBranches.set(transaction, success)
    addBranch(transaction.success, success)
    addBranch(transaction.failure, success + 1)
  }

  addTransaction(request, 0)
  return { conditions, steps, successBranches }
}

function encodeKeys(keys: KeyRange): { readonly [name: string]: Input } {
  return typeof keys === 'string' ? { key: keys } : { scans: keys.map(scanOf) }
}

/**
 * Controls whether the transaction's program returns the entries that it reads. We avoid returning large ranges,
 * because doing so delays other programs.
 *
 * - `few`: return the entries, but abort if a range is large. We try this mode first.
 * - `none`: only check read access. We fetch the entries afterwards from the node's history of recent revisions.
 * - `all`: return as many entries as the limits allow. We fall back to this mode if the history cannot be used.
 */
export type ReturnMode = 'few' | 'none' | 'all'

/** In `few` mode, the program aborts if a range has at least this many keys. */
const LARGE_RANGE_KEYS = 1_000

/** Encodes a step as an element of `$operations`, a parameter of the programs in txn-programs.ts. */
export function encodeStep({ operation, keys, branch }: Step, returnMode: ReturnMode, hasDeletes: boolean): Input {
  const wanted = (limit: number) => (returnMode === 'none' ? 0 : Math.min(limit, Number.MAX_SAFE_INTEGER))
  const scanMax = { few: LARGE_RANGE_KEYS, none: 0, all: null }[returnMode]
  const common = { branch, ...encodeKeys(keys), reads: typeof keys === 'string' }
  switch (operation.$case) {
    case 'requestRange': {
      const { limit, isReverse } = planRead(operation.value)
      return { ...common, limit: wanted(isReverse ? Infinity : limit), scanMax }
    }
    case 'requestDeleteRange': {
      const { prevKv } = operation.value
      // Limit the scan only if the client wants the deleted entries back (`prevKv`). Otherwise we just count the keys,
      // however large the range is.
      const bound = prevKv && returnMode === 'few' ? scanMax : null
      return { ...common, does: 'delete', limit: wanted(prevKv ? Infinity : 0), scanMax: bound }
    }
    case 'requestPut': {
      const { value, lease, prevKv, ignoreValue, ignoreLease } = operation.value
      return {
        ...common,
        does: 'put',
        reads: prevKv || ignoreValue || ignoreLease,
        limit: wanted(prevKv ? 1 : 0),
        value: storedValue(value),
        lease: lease === 0n ? null : leaseKey(lease),
        keepsValue: ignoreValue,
        keepsLease: ignoreLease,
        // In `none` mode, we fetch values after the commit, so this key must still exist then. This flag makes the
        // program abort if a later operation deletes the key. We then retry in `all` mode.
        mustRemain: returnMode === 'none' && hasDeletes,
      }
    }
  }
}
