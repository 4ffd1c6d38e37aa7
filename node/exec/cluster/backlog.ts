import type { Postponement } from '../attempt.ts'
import type { ExecutorOptions } from '../options.ts'
import { requestBytes } from '../programs/run-program.ts'
import { QueueCapacity } from '../scheduling/queue-capacity.ts'
import { type WaitingWork, type Work, WorkQueue } from '../scheduling/work-queue.ts'

/** The requests that wait to be executed. */
export class Backlog {
  /** Limits both queues, together with the requests that wait for the parser. */
  readonly capacity: QueueCapacity
  /** Requests that need only a leader with time and space for them. */
  readonly ready: WorkQueue
  /** Requests that wait until an owner or overdue keys have been deleted. */
  readonly #blocked: WorkQueue
  /** Whether a blocked request waits for the next batch. */
  #awaitsBatch = false

  constructor({ queueMax, queueBytesMax }: ExecutorOptions) {
    this.capacity = new QueueCapacity(queueMax, queueBytesMax)
    this.ready = new WorkQueue(this.capacity)
    this.#blocked = new WorkQueue(this.capacity)
  }

  /** Adds a new request. Returns false if too many are waiting. */
  add({ request, respond, program }: Work, why: Postponement): boolean {
    const queue = this.#queueFor(why)
    const bytes = requestBytes(request)
    if (!this.capacity.tryReserve(request.session, bytes, queue.headroom(request))) return false
    queue.push({ request, respond, program, bytes, parsed: null })
    return true
  }

  /**
   * Returns a request that was taken from `ready`. If the batch was full, the request keeps its place. Otherwise it goes
   * to the back, to avoid holding up other requests.
   */
  putBack(work: WaitingWork, why: Postponement): void {
    if (why.type === 'full') this.ready.putBack(work)
    else this.#requeue(work, this.#queueFor(why))
  }

  /** Gives all blocked requests another attempt. */
  unblock(): void {
    for (const work of this.#blocked.takeAll()) this.#requeue(work, this.ready)
  }

  /** Call this when a new batch begins. */
  retryInNewBatch(): void {
    if (this.#awaitsBatch) this.unblock()
    this.#awaitsBatch = false
  }

  takeExpired(nowMs: number): Record<'blocked' | 'ready', readonly WaitingWork[]> {
    return { blocked: this.#blocked.takeExpired(nowMs), ready: this.ready.takeExpired(nowMs) }
  }

  takeAll(): readonly WaitingWork[] {
    return [...this.#blocked.takeAll(), ...this.ready.takeAll()]
  }

  /** Chooses a request's queue, and schedules a retry if the request needs one. */
  #queueFor(why: Postponement): WorkQueue {
    if (why.type !== 'blocked') return this.ready
    if (why.by === 'overdue') this.#awaitsBatch = true
    return this.#blocked
  }

  #requeue(work: WaitingWork, queue: WorkQueue): void {
    this.capacity.reserve(work.request.session, work.bytes)
    queue.push(work)
  }
}
