import type { ParseJob, ParseOutcome, Program } from '../../../lang/index.ts'
import { requestBytes } from '../programs/run-program.ts'
import { isRenewal, type Request, type Respond } from '../requests.ts'
import { FifoLane, type Lane, PriorityLane, RoundRobin } from './fair-lanes.ts'
import type { QueueCapacity } from './queue-capacity.ts'

/** A request that is ready to execute. Its program, if any, is compiled. */
export interface Work {
  readonly request: Request
  readonly respond: Respond
  /** The compiled program. Usually null if the request calls a stored program, which is looked up later. */
  readonly program: Program | null
}

/** Whether the request is guaranteed not to write, whatever the stored data. */
export function isRead({ program, request: { kind } }: Work): boolean {
  if ('isDryRun' in kind) return true
  return kind.type === 'call' ? kind.mode === 'readonly' : kind.type === 'rows' || program?.canWrite === false
}

/** The result of parsing a program outside this thread. */
export interface Parsed {
  readonly job: ParseJob
  readonly outcome: ParseOutcome
}

export interface WaitingWork extends Work {
  /** Approximate memory used by the request. */
  readonly bytes: number
  /**
   * The parser thread's output, or null if the thread was not needed. A request that comes back from the parser thread
   * still needs compilation and validation.
   */
  readonly parsed: Parsed | null
}

/**
 * The queue of requests waiting to be executed. Access tokens are served round-robin, one request at a time, and so are
 * the sessions of each token. A client with thousands of queued requests or connections therefore delays a client with
 * another token by only one request.
 *
 * Renewals overtake the other requests of their token, but never take another token's turn. Otherwise, each session's
 * requests run in arrival order.
 */
export class WorkQueue {
  readonly #capacity: QueueCapacity
  readonly #tokens = new RoundRobin<WaitingWork, PriorityLane<WaitingWork>>(
    tokenOf,
    () => new PriorityLane(hasPriority, bySession),
  )
  /** The next time at which deadlines are checked. */
  #nextDeadlineCheckMs = Number.POSITIVE_INFINITY

  /** Queued requests count towards the limits of `capacity`. */
  constructor(capacity: QueueCapacity) {
    this.#capacity = capacity
  }

  get length(): number {
    return this.#tokens.length
  }

  /** Returns an upper bound on the number of queued requests that would run before `request`. */
  ahead(request: Request): number {
    return this.#tokens.ahead(request)
  }

  /** Whether a new request should be admitted even if the node is overloaded. */
  isExempt(request: Request): boolean {
    return hasPriority(request) && (this.#tokens.laneOf(request)?.urgent.length ?? 0) < EXEMPT_MAX
  }

  /**
   * Adds a request. The caller must already have reserved space in the `QueueCapacity`. That space is released when the
   * request leaves the queue.
   */
  push(item: WaitingWork): void {
    this.#tokens.push(item)
    this.#nextDeadlineCheckMs = Math.min(this.#nextDeadlineCheckMs, item.request.deadlineMs)
  }

  removeFirst(): WaitingWork | undefined {
    const item = this.#tokens.removeFirst()
    if (item !== undefined) this.#capacity.release(item.request.session, item.bytes)
    if (this.length === 0) this.#nextDeadlineCheckMs = Number.POSITIVE_INFINITY
    return item
  }

  /** Undoes `removeFirst` by putting the request back at the front of the queue. */
  putBack(item: WaitingWork): void {
    this.#tokens.putBack(item)
    this.#capacity.reserve(item.request.session, item.bytes)
    this.#nextDeadlineCheckMs = Math.min(this.#nextDeadlineCheckMs, item.request.deadlineMs)
  }

  /**
   * Removes the requests whose deadline is before `nowMs`. Each check scans the whole queue, so a longer queue is
   * checked less often.
   */
  takeExpired(nowMs: number): readonly WaitingWork[] {
    if (nowMs <= this.#nextDeadlineCheckMs) return []
    const againMs = nowMs + this.length / EXAMINED_PER_MS
    let earliestMs = Number.POSITIVE_INFINITY
    const expired = this.#takeIf(({ request: { deadlineMs } }) => {
      if (deadlineMs >= nowMs) earliestMs = Math.min(earliestMs, deadlineMs)
      return deadlineMs < nowMs
    })
    this.#nextDeadlineCheckMs = Math.max(earliestMs, againMs)
    return expired
  }

  /** Removes and returns all requests, grouped by token and session, in round-robin order. */
  takeAll(): readonly WaitingWork[] {
    this.#nextDeadlineCheckMs = Number.POSITIVE_INFINITY
    return this.#takeIf(() => true)
  }

  #takeIf(isTaken: (item: WaitingWork) => boolean): readonly WaitingWork[] {
    const taken = this.#tokens.takeIf(isTaken)
    for (const { request, bytes } of taken) this.#capacity.release(request.session, bytes)
    return taken
  }
}

function tokenOf({ caller }: Request): string {
  return caller?.hash ?? ''
}

function bySession(): Lane<WaitingWork> {
  return new RoundRobin(
    ({ session }) => session,
    () => new FifoLane<WaitingWork>(),
  )
}

/** Whether the request is a small renewal, or opens a session, which a client may need before it can renew. */
function hasPriority(request: Request): boolean {
  return request.kind.type === 'open' || (isRenewal(request) && requestBytes(request) <= RENEWAL_BYTES_MAX)
}

/** A larger renewal, which publishes a large value for an election, is ordinary work. */
const RENEWAL_BYTES_MAX = 16 * 1024

/**
 * Once this many renewals of one token are waiting, further ones face the usual admission checks. A flood of renewals
 * therefore cannot fill the `QueueCapacity`.
 */
const EXEMPT_MAX = 1_000

/**
 * Limits the CPU time spent on deadline checks, by capping the average number of requests examined per ms. For example,
 * a queue of 10,000 requests is scanned at most once every 20 ms.
 */
const EXAMINED_PER_MS = 500
