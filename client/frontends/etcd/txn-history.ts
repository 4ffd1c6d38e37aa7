import { status } from '@grpc/grpc-js'
import {
  RangeRequest,
  Compare_CompareTarget as Target,
  type TxnRequest,
  type TxnResponse,
} from '../../../proto/gen/etcd.ts'
import { evaluateComparison } from './comparisons.ts'
import { EtcdError, futureRevision, permissionDenied, resultLost } from './errors.ts'
import { type History, revisionOf } from './history.ts'
import { bytesOf } from './keys.ts'
import { isIn, spansOf } from './ranges.ts'
import type { Span } from './spans.ts'
import { planOf, type Step } from './txn-plan.ts'
import { type Found, hasWritten, type Outcome, responseTo, revisionBefore } from './txn-responses.ts'

// Serves the reads of an etcd transaction from the node's history instead of from a program.

const DEFAULT_RANGE_REQUEST = RangeRequest.fromJSON({})

/**
 * Uses the node's history to fetch the entries that a finished etcd transaction has read. The history is needed when
 * there are more entries than a program can return.
 *
 * Each read must see the transaction's earlier writes, but the history records only the states before and after the
 * transaction. Suppose that a transaction puts `a`, deletes `b` and then reads a range. We take `a` from the new state,
 * omit `b`, and take all other keys from the old state.
 */
export async function withEntries(history: History, outcome: Outcome): Promise<Outcome> {
  const before = revisionBefore(outcome)
  const written: (readonly Span[])[] = []
  const putKeys: string[] = []

  const readAsSeen = async (request: RangeRequest, { keys }: Step): Promise<Found> => {
    const parts = [await history.read(request, before, written)]
    for (const key of putKeys.filter((each) => isIn(keys, each))) {
      parts.push(
        await history.read(
          { ...request, key: bytesOf(key), rangeEnd: DEFAULT_RANGE_REQUEST.rangeEnd },
          outcome.revision,
        ),
      )
    }
    return {
      entries: parts.flatMap(({ entries }) => entries),
      count: parts.reduce((sum, { count }) => sum + count, 0n),
    }
  }

  const found = new Map(outcome.found)
  try {
    for (const [step, bare] of outcome.found) {
      const { operation, keys } = step
      if (operation.$case === 'requestRange') {
        if (operation.value.revision <= 0n) found.set(step, await readAsSeen(operation.value, step))
      } else if (operation.value.prevKv && bare.count > 0n) {
        found.set(step, await readAsSeen({ ...DEFAULT_RANGE_REQUEST, ...operation.value }, step))
      }
      if (hasWritten(step, bare)) written.push(spansOf(keys))
      if (operation.$case === 'requestPut' && typeof keys === 'string') putKeys.push(keys)
    }
  } catch (error) {
    // The transaction has finished, but we cannot build its response. If it wrote anything, report the result as lost,
    // because an ordinary error would suggest that nothing was written.
    throw before < outcome.revision ? resultLost() : asRetryable(error)
  }
  return { ...outcome, found }
}

/**
 * Converts a "compacted" error to a retryable error. The client did not ask for a specific revision, so it does not
 * expect a compaction error and cannot handle one.
 */
function asRetryable(error: unknown): unknown {
  return error instanceof EtcdError && error.code === status.OUT_OF_RANGE ? resultLost() : error
}

/**
 * Whether the transaction contains only serializable range reads. A node must serve such a transaction even when it
 * cannot reach a majority of the cluster.
 */
export function isSerializable({ success, failure }: TxnRequest): boolean {
  const operations = [...success, ...failure].map(({ request }) => request)
  return operations.length > 0 && operations.every((each) => each?.$case === 'requestRange' && each.value.serializable)
}

/** Runs a transaction that contains only serializable range reads. All reads see the same local revision. */
export async function readSerializably(history: History, request: TxnRequest): Promise<TxnResponse> {
  const plan = planOf(request)
  const revision = await history.currentRevision()
  const readNow = (range: RangeRequest) =>
    history.read(range, revision).catch((error: unknown) => Promise.reject(asRetryable(error)))
  let succeeded = true
  for (const comparison of request.compare) {
    const { key, rangeEnd, target } = comparison
    const { entries, hasHiddenLeases } = await readNow({
      ...DEFAULT_RANGE_REQUEST,
      key,
      rangeEnd,
      keysOnly: target !== Target.VALUE,
    })
    if (target === Target.LEASE && hasHiddenLeases) throw permissionDenied()
    succeeded = evaluateComparison(comparison, entries)
    if (!succeeded) break
  }
  const taken = [true, succeeded, !succeeded]
  const found = new Map<Step, Found>()
  for (const step of plan.steps) {
    if (!taken[step.branch] || step.operation.$case !== 'requestRange') continue
    const range = step.operation.value
    if (range.revision > revision) throw futureRevision()
    found.set(step, await (revisionOf(range) > 0 ? history.read(range, revisionOf(range)) : readNow(range)))
  }
  return responseTo(request, plan, { revision, taken, found })
}
