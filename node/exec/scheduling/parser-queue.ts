import type { ParseJob } from '../../../lang/index.ts'
import { isOfKind } from '../../codec/session-name.ts'
import type { QueueCapacity } from './queue-capacity.ts'
import type { Work } from './work-queue.ts'

/** A request that is waiting for its program to be parsed. */
export interface Parked extends Omit<Work, 'program'> {
  readonly text: string
  /** Approximate memory used by the request. */
  readonly bytes: number
}

interface Shape {
  readonly job: ParseJob
  readonly waiting: Parked[]
}

/**
 * Holds requests while the parser thread parses their programs. This is needed for uncached programs that are too large
 * to parse on the main thread.
 *
 * Programs that differ only in their literals have the same "shape" and share one parse job. Jobs run one at a time. A
 * job is skipped if no request still needs it. Sessions take turns, so one session with many new shapes cannot starve
 * the others.
 */
export class ParserQueue {
  readonly #capacity: QueueCapacity
  /** The program shapes that still need parsing, each with the requests that are waiting for it. */
  readonly #shapes = new Map<string, Shape>()
  /** The sessions in round-robin order. Each maps to the program shapes that it is waiting for, oldest first. */
  readonly #turns = new Map<string, Set<string>>()
  /** The parse job in progress. `text` is the program's source, and `turn` identifies the requesting session. */
  #current: { readonly job: ParseJob; readonly text: string; readonly turn: string } | null = null
  /** A lower bound on the deadlines of the waiting requests. */
  #earliestMs = Number.POSITIVE_INFINITY

  /** Parked requests count towards the limits of the given `QueueCapacity`. */
  constructor(capacity: QueueCapacity) {
    this.#capacity = capacity
  }

  /** Whether a job is in progress. */
  get isBusy(): boolean {
    return this.#current !== null
  }

  /** Adds a request that must wait for `job`. The caller must have reserved space for it in the `QueueCapacity`. */
  park(parked: Parked, job: ParseJob): void {
    const shape = this.#shapes.get(job.shape) ?? { job, waiting: [] }
    this.#shapes.set(job.shape, shape)
    shape.waiting.push(parked)
    const turn = schedulingKey(parked)
    const shapes = this.#turns.get(turn) ?? new Set()
    this.#turns.set(turn, shapes.add(job.shape))
    this.#earliestMs = Math.min(this.#earliestMs, parked.request.deadlineMs)
  }

  /**
   * Returns the next parse job and marks it as in progress. Returns null if the parser is busy or nothing is waiting.
   */
  begin(): ParseJob | null {
    if (this.#current !== null) return null
    for (const [turn, [first = '']] of this.#turns) {
      const shape = this.#shapes.get(first)
      if (shape === undefined) throw new Error('a session is waiting for a shape that has no parse job')
      this.#current = { job: shape.job, text: shape.waiting[0]?.text ?? '', turn }
      return shape.job
    }
    return null
  }

  /**
   * Ends the current parse job and returns the requests that were waiting for it. They still count towards the
   * `QueueCapacity` limits.
   *
   * Also returns the program's text, so the caller can compile and cache it even if every request has timed out.
   */
  end(): { readonly job: ParseJob; readonly text: string; readonly waiting: readonly Parked[] } {
    const ended = this.#current
    if (ended === null) throw new Error('a parser finished a job that it was not given')
    this.#current = null
    const { shape } = ended.job
    const waiting = this.#shapes.get(shape)?.waiting ?? []
    this.#shapes.delete(shape)
    this.#forget(shape, waiting)
    const left = this.#turns.get(ended.turn)
    if (left !== undefined) {
      // Move the session to the back of the round-robin order, after any sessions that arrived during the job.
      this.#turns.delete(ended.turn)
      this.#turns.set(ended.turn, left)
    }
    return { ...ended, waiting }
  }

  /** Removes the requests whose deadline is before `nowMs`. */
  takeExpired(nowMs: number): readonly Parked[] {
    if (nowMs <= this.#earliestMs) return []
    const expired: Parked[] = []
    this.#earliestMs = Number.POSITIVE_INFINITY
    for (const [shape, { job, waiting }] of this.#shapes) {
      const others: Parked[] = []
      const late: Parked[] = []
      for (const parked of waiting) {
        const { deadlineMs } = parked.request
        if (deadlineMs < nowMs) late.push(parked)
        else {
          others.push(parked)
          this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
        }
      }
      if (others.length === 0) this.#shapes.delete(shape)
      else this.#shapes.set(shape, { job, waiting: others })
      const still = new Set(others.map(schedulingKey))
      this.#forget(
        shape,
        late.filter((parked) => !still.has(schedulingKey(parked))),
      )
      expired.push(...late)
    }
    for (const { request, bytes } of expired) this.#capacity.release(request.session, bytes)
    return expired
  }

  takeAll(): readonly Parked[] {
    const all = [...this.#shapes.values()].flatMap(({ waiting }) => waiting)
    for (const { request, bytes } of all) this.#capacity.release(request.session, bytes)
    this.#shapes.clear()
    this.#turns.clear()
    this.#earliestMs = Number.POSITIVE_INFINITY
    return all
  }

  /** Removes `shape` from the parse queue of each session that has a request in `parked`. */
  #forget(shape: string, parked: readonly Parked[]): void {
    for (const one of parked) {
      const turn = schedulingKey(one)
      const shapes = this.#turns.get(turn)
      shapes?.delete(shape)
      if (shapes?.size === 0) this.#turns.delete(turn)
    }
  }
}

/**
 * Decides which parse queue a request joins. The queues take turns, and each session normally has its own.
 *
 * Some APIs create a new session for every request, so their clients could crowd out everyone else. All requests from
 * such an API therefore share one queue. The first letter of the session id identifies the API.
 */
function schedulingKey({ request: { session } }: Parked): string {
  const hasMany = isOfKind('client', session) || isOfKind('reads', session)
  return hasMany ? session : session.slice(0, 1)
}
