import { unshared } from '../../proto/wire/encode.ts'
import { invalid } from '../arguments.ts'
import { DecreeError, type ErrorCode, isCompileError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { NULL_VALUE } from '../wire/parts.ts'
import {
  type CallOptions,
  type CallStart,
  type Conclusion,
  type ProgramResult,
  requestIdOf,
  SessionCall,
  valueBytes,
} from './call.ts'
import { Deadline } from './deadline.ts'

/** Identifies a request by its session and its sequence number. */
export interface RequestName {
  readonly session: number
  readonly number: number
}

/**
 * Parses a request id such as "7/12", as found in `DecreeError.requestId`. Throws `invalid_argument` if the id is
 * malformed.
 */
export function parseRequestId(id: unknown): RequestName {
  const [, session, number] = (typeof id === 'string' ? /^([1-9]\d{0,14})\/([1-9]\d{0,14})$/.exec(id) : null) ?? []
  if (session === undefined || number === undefined) {
    throw invalid('a request id must be the `requestId` of an error, such as "7/12"')
  }
  return { session: Number(session), number: Number(number) }
}

/**
 * Tracks the outcomes of calls that failed, for example with a timeout, but may still have taken effect. For each such
 * call, the client sends an outcome query: an internal call that asks the cluster what happened.
 */
export class UnknownOutcomes {
  readonly #conclusions = new Map<string, Promise<Conclusion>>()
  /** The pending outcome queries, oldest first. */
  readonly open = new Set<SessionCall>()

  /**
   * Creates a query that asks the cluster whether `call` took effect. The session sends it in place of `call`, under
   * the same sequence number.
   */
  createQuery(call: SessionCall): SessionCall {
    const { number, bytes, session } = call
    const kind = { $case: 'outcome', value: { number } } as const
    let end: Pick<CallStart, 'resolve' | 'reject'> = { resolve: () => {}, reject: () => {} }
    const conclusion = new Promise<Conclusion>((resolve, reject) => {
      end = { resolve, reject }
    })
    this.#hold(requestIdOf(call), conclusion.then(compactResult))
    const question = new SessionCall({ kind, bytes, mayWrite: false, session, ...end }, LIMITS.outcomeQueryMs)
    this.open.add(question)
    return question
  }

  /**
   * Returns the outcome of a request, or undefined if the request is not tracked. If the outcome query is still
   * pending, waits for it, subject to the timeout and signal in `options`.
   */
  find(requestId: string, options: CallOptions): Promise<Conclusion> | undefined {
    const known = this.#conclusions.get(requestId)
    if (known === undefined) return undefined
    const late = ({ code, cause }: DecreeError) => {
      const details = { outcome: 'unknown', requestId, cause } as const
      return new DecreeError(code, `the outcome of request ${requestId} is unknown`, details)
    }
    return new Deadline(options).wait(() => known, late)
  }

  #hold(requestId: string, conclusion: Promise<Conclusion>): void {
    this.#conclusions.set(requestId, conclusion)
    // Forget a failed query so that it can be retried.
    conclusion.catch(() => this.#conclusions.delete(requestId))
    for (const oldest of this.#conclusions.keys()) {
      if (this.#conclusions.size <= LIMITS.unknownOutcomesMax) break
      this.#conclusions.delete(oldest)
    }
  }
}

/** If a call fails with one of these codes, the cluster may still know whether the call took effect. */
const QUERYABLE_CODES: ReadonlySet<ErrorCode> = new Set(['timeout', 'cancelled', 'internal', 'protocol_error'])

/** Whether the client should ask the cluster if this failed call took effect. */
export function needsOutcomeQuery({ kind, session }: SessionCall, { code, outcome }: DecreeError): boolean {
  const canAsk = QUERYABLE_CODES.has(code) || isCompileError(code)
  return outcome === 'unknown' && canAsk && kind.$case === 'program' && session !== undefined
}

function compactResult(response: Conclusion): Conclusion {
  if (response.$case !== 'committed' && response.$case !== 'aborted') return response
  const { reads, value } = response.value
  const bytes = reads.reduce((sum, read) => sum + read.key.length + valueBytes(read.value), valueBytes(value))
  if (bytes <= LIMITS.retainedResultBytesMax) return copyResult(response)
  const nothing = { reads: [], value: NULL_VALUE } as const
  if (response.$case === 'aborted') return { $case: 'aborted', value: { ...nothing, reads: [] } }
  return { $case: 'committed', value: { ...response.value, ...nothing, reads: [], complete: false } }
}

/**
 * Copies a result's values out of the response frame, so that keeping the result does not keep the whole frame in
 * memory.
 */
function copyResult<Result extends ProgramResult>(result: Result): Result {
  const { reads, value } = result.value
  const copies = reads.map((read) => ({ key: read.key, value: read.value && unshared(read.value) }))
  return { ...result, value: { ...result.value, reads: copies, value: value && unshared(value) } }
}
