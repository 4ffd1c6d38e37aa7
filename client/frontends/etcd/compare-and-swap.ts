import {
  type RangeRequest,
  type ResponseOp,
  Compare_CompareResult as Sign,
  Compare_CompareTarget as Target,
  type TxnRequest,
  type TxnResponse,
} from '../../../proto/gen/etcd.ts'
import { isTooLarge } from '../../program/batches.ts'
import { asBool, isNull } from '../../wire/parts.ts'
import { type EtcdCall, headerAt, run } from './call.ts'
import { numericOperand } from './comparisons.ts'
import { foundEntry } from './entries.ts'
import { leaseNotFound } from './errors.ts'
import { fixed } from './fixed-programs.ts'
import { keyOf, leaseKey, storedValue } from './keys.ts'
import { buildRangeResponse } from './order.ts'
import { innerHeader } from './txn-responses.ts'

// The compare-and-swap program. If the key has the expected mod_revision, the program puts or deletes the key. If not,
// it optionally returns the current entry. Nearly all Kubernetes writes have this form, and the general transaction
// program would need far more parameters and steps.

const SWAP = fixed(`
if revision $key != $revision { if $reads { return entry($key) ?? false; } return false; }
lease = $lease;
if lease != null && !exists lease { abort null; }
put $key $value ttl lease;`)

/**
 * The fast path for a transaction that is a simple compare-and-swap (see `SWAP`). `request` must already be validated.
 * If the transaction has a different form or is too large, writes nothing and returns undefined.
 */
export async function compareAndSwap(call: EtcdCall, request: TxnRequest): Promise<TxnResponse | undefined> {
  const swap = matchSwap(request)
  if (swap === undefined) return undefined
  const { read, ...parameters } = swap
  const result = await run(call, SWAP, { ...parameters, reads: read !== undefined }).catch((error: unknown) => {
    if (!isTooLarge(error)) throw error
  })
  if (result === undefined) return undefined
  if (result.$case === 'aborted') throw leaseNotFound()
  const { revision, value, complete } = result.value
  // The cluster saves results to answer retries, but omits very large values. Only a failed comparison returns such a
  // value, so nothing was written, and the transaction can run again.
  if (!complete) return undefined
  const header = innerHeader(revision)
  const succeeded = isNull(value)
  let response: ResponseOp['response']
  if (succeeded && swap.value !== null) response = { $case: 'responsePut', value: { header, prevKv: undefined } }
  else if (succeeded) {
    response = { $case: 'responseDeleteRange', value: { header, deleted: swap.revision === 0n ? 0n : 1n, prevKvs: [] } }
  } else if (read !== undefined) {
    const entries = asBool(value) === false ? [] : [foundEntry(swap.key, value) ?? []].flat()
    response = {
      $case: 'responseRange',
      value: { header, ...buildRangeResponse(read, entries, BigInt(entries.length)) },
    }
  }
  return { header: headerAt(revision), succeeded, responses: response === undefined ? [] : [{ response }] }
}

interface Swap {
  readonly key: string
  readonly revision: bigint
  /** The value to put, or null to delete the key. */
  readonly value: string | Buffer | null
  readonly lease: string | null
  /** An optional read to perform if the comparison fails. */
  readonly read: RangeRequest | undefined
}

function matchSwap({ compare, success, failure }: TxnRequest): Swap | undefined {
  const [comparison] = compare
  if (comparison === undefined || compare.length > 1 || success.length > 1 || failure.length > 1) return undefined
  const isSameKey = ({ key, rangeEnd }: { readonly key: Buffer; readonly rangeEnd?: Buffer }) =>
    key.equals(comparison.key) && !rangeEnd?.length
  if (comparison.target !== Target.MOD || comparison.result !== Sign.EQUAL || !isSameKey(comparison)) return undefined

  const write = success[0]?.request
  const read = failure[0]?.request
  if (read !== undefined && (read.$case !== 'requestRange' || !isSameKey(read.value) || read.value.revision > 0n)) {
    return undefined
  }
  if (write?.$case !== 'requestPut' && write?.$case !== 'requestDeleteRange') return undefined
  if (!isSameKey(write.value) || write.value.prevKv) return undefined
  const common = { key: keyOf(comparison.key), revision: numericOperand(comparison), read: read?.value }
  if (write.$case === 'requestDeleteRange') return { ...common, value: null, lease: null }
  const { value, lease, ignoreValue, ignoreLease } = write.value
  if (ignoreValue || ignoreLease) return undefined
  return { ...common, value: storedValue(value), lease: lease === 0n ? null : leaseKey(lease) }
}
