import type { ParseJob, ParseOutcome, Program } from '../../../lang/index.ts'
import { requestBytes } from '../programs/run-program.ts'
import { isRenewal, type Request, type Respond } from '../requests.ts'
import { FifoLane, type Lane, PriorityLane, RoundRobin } from './fair-lanes.ts'
import type { QueueCapacity } from './queue-capacity.ts'
import { CHEAP_QUANTA_MAX, isCostly, quantaFor, RequestCosts, tokenOf } from './request-costs.ts'
import { Rest } from './rest.ts'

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
  /** The expected cost. The queue sets it. */
  quanta?: number | undefined
}

/**
 * The queue of requests waiting to be executed. Access tokens get equal shares of the total cost, and so do the sessions
 * of each token. A client with costly programs, or with thousands of queued requests or connections, therefore delays a
 * client with another token by only one request.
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
  readonly #costs = new RequestCosts()
  readonly #rest: Rest
  /** The next time at which deadlines are checked. */
  #nextDeadlineCheckMs = Number.POSITIVE_INFINITY

  /** Queued requests count towards the limits of `capacity`. Queues on the same thread can share a `rest`. */
  constructor(capacity: QueueCapacity, rest = new Rest()) {
    this.#capacity = capacity
    this.#rest = rest
  }

  get length(): number {
    return this.#tokens.length
  }

  /** The expected cost of the queued requests, in quanta. */
  get quanta(): number {
    return this.#tokens.quanta
  }

  /** Estimates the cost of the queued requests that would run before `request`, in quanta. */
  ahead(request: Request): number {
    return this.#tokens.ahead(request, this.#costs.expectedQuanta(request))
  }

  /** Costly requests must not start before this time. See `Rest`. */
  get restsUntilMs(): number {
    return this.#rest.untilMs
  }

  endRest(): void {
    this.#rest.end()
  }

  /** Whether a request that has not been queued may start now. */
  mayStart(request: Request, nowMs: number): boolean {
    return this.length === 0 && (nowMs >= this.#rest.untilMs || !isCostly(this.#costs.expectedQuanta(request)))
  }

  /** Whether `removeFirst` would return a request. */
  hasNext(nowMs: number): boolean {
    return this.length > 0 && this.#tokens.hasNext(this.#quantaMax(nowMs))
  }

  /** Corrects the expected cost of the request that `removeFirst` has just returned. */
  charge(quanta: number): void {
    this.#tokens.charge(quanta)
  }

  /** Records the cost of an executed request, in the language's units, and returns it in quanta. */
  executed(request: Request, cost: number, startMs: number, tookMs: number): number {
    const quanta = quantaFor(cost)
    this.#costs.record(request, quanta)
    if (isCostly(quanta)) this.#rest.ranCostly(tokenOf(request), startMs, tookMs)
    else this.#rest.ranCheap(tokenOf(request), startMs + tookMs)
    return quanta
  }

  /**
   * Returns the factor by which a new request may exceed the limits of the `QueueCapacity`. A token with few of the
   * queued requests gets extra room, so that another token cannot fill the queue by opening many sessions.
   */
  headroom(request: Request): number {
    if (this.isExempt(request)) return 2
    return (this.#tokens.laneOf(request)?.length ?? 0) < SMALL_SHARE * this.length ? 1.5 : 1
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
    item.quanta = this.#costs.expectedQuanta(item.request)
    this.#tokens.push(item)
    this.#nextDeadlineCheckMs = Math.min(this.#nextDeadlineCheckMs, item.request.deadlineMs)
  }

  /** Returns undefined if the queue is empty, or if its requests must rest. */
  removeFirst(nowMs: number): WaitingWork | undefined {
    const item = this.#tokens.removeFirst(this.#quantaMax(nowMs))
    if (item !== undefined) this.#capacity.release(item.request.session, item.bytes)
    if (this.length === 0) this.#nextDeadlineCheckMs = Number.POSITIVE_INFINITY
    return item
  }

  /** Undoes `removeFirst` by putting the request back at the front of the queue. */
  putBack(item: WaitingWork): void {
    item.quanta = this.#costs.expectedQuanta(item.request)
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

  #quantaMax(nowMs: number): number {
    return nowMs < this.#rest.untilMs ? CHEAP_QUANTA_MAX : Number.POSITIVE_INFINITY
  }

  #takeIf(isTaken: (item: WaitingWork) => boolean): readonly WaitingWork[] {
    const taken = this.#tokens.takeIf(isTaken)
    for (const { request, bytes } of taken) this.#capacity.release(request.session, bytes)
    return taken
  }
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

const SMALL_SHARE = 1 / 8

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
