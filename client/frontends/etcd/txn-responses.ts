import type {
  KeyValue,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from '../../../proto/gen/etcd.ts'
import { unexpectedResponse } from '../../program/requests.ts'
import { headerAt } from './call.ts'
import { buildRangeResponse } from './order.ts'
import type { Operation, Plan, Step } from './txn-plan.ts'

/** The contents of an operation's key range just before the operation ran. */
export interface Found {
  readonly entries: readonly KeyValue[]
  readonly count: bigint
  /** A precomputed range response. If set, it is used instead of building a response from `entries`. */
  readonly response?: RangeResponse
}

/** The result of running a transaction. */
export interface Outcome {
  readonly revision: number
  /** Whether each branch of the plan was taken. */
  readonly taken: readonly boolean[]
  /** Maps each executed step to the entries that it found. The steps are in execution order. */
  readonly found: ReadonlyMap<Step, Found>
}

/** Whether the step changed the store. */
export function hasWritten({ operation }: Step, { count }: Found): boolean {
  return operation.$case === 'requestPut' || (operation.$case === 'requestDeleteRange' && count > 0n)
}

/** Returns the store's revision just before the transaction ran. */
export function revisionBefore({ revision, found }: Outcome): number {
  return [...found].some(([step, each]) => hasWritten(step, each)) ? revision - 1 : revision
}

/** Builds the response header for an operation inside a transaction. As in etcd, only the revision is set. */
export function innerHeader(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision: BigInt(revision), raftTerm: 0n }
}

export function responseTo(request: TxnRequest, plan: Plan, outcome: Outcome): TxnResponse {
  const responses: ResponseOp[] = []
  // Until the first write, each operation reports the revision that the store had before the transaction.
  let revision = revisionBefore(outcome)
  for (const [step, found] of outcome.found) {
    if (hasWritten(step, found)) revision = outcome.revision
    responses.push({ response: responseOf(step.operation, found, innerHeader(revision)) })
  }

  const remaining = responses.values()
  const nest = (transaction: TxnRequest, header: ResponseHeader): TxnResponse => {
    const succeeded = outcome.taken[plan.successBranches.get(transaction) ?? 0] === true
    const responses = (succeeded ? transaction.success : transaction.failure).map(({ request }): ResponseOp => {
      if (request?.$case === 'requestTxn') {
        return { response: { $case: 'responseTxn', value: nest(request.value, innerHeader(0)) } }
      }
      const response = remaining.next().value
      if (response === undefined) throw unexpectedResponse('a transaction')
      return response
    })
    return { header, succeeded, responses }
  }
  return nest(request, headerAt(outcome.revision))
}

function responseOf(operation: Operation, found: Found, header: ResponseHeader): ResponseOp['response'] {
  const { entries, count, response } = found
  switch (operation.$case) {
    case 'requestRange':
      return {
        $case: 'responseRange',
        value: { ...(response ?? buildRangeResponse(operation.value, entries, count)), header },
      }
    case 'requestPut':
      return { $case: 'responsePut', value: { header, prevKv: entries[0] } }
    case 'requestDeleteRange': {
      const prevKvs = entries.toSorted((one, other) => one.key.compare(other.key))
      return { $case: 'responseDeleteRange', value: { header, deleted: count, prevKvs } }
    }
  }
}
