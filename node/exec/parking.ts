import type { ParseJob } from '../../lang/index.ts'
import { isOfKind } from '../codec/session-name.ts'
import type { Work } from './queue.ts'
import type { WaitingRoom } from './room.ts'

/** A request whose program must be parsed first. */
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
 * Holds requests that are waiting for the parser thread, because their program's shape (its text without literal
 * values) is uncached and too large to parse on this thread. Shapes are parsed one at a time, and each only once,
 * however many requests wait for it. A shape is skipped if no request is still waiting for it.
 *
 * Sessions are served round-robin, and each session's shapes are parsed in order of arrival, so a session with many new
 * shapes cannot starve other sessions. A client can create one-request sessions at no cost, so all such sessions of the
 * same kind share one turn.
 */
export class ParkedWork {
  readonly #room: WaitingRoom
  /** The program shapes that still need parsing, each with the requests that are waiting for it. */
  readonly #shapes = new Map<string, Shape>()
  /** The sessions in round-robin order. Each maps to the program shapes that it is waiting for, oldest first. */
  readonly #turns = new Map<string, Set<string>>()
  /** The parse job in progress, the text of one program that needs it, and the session for which it was started. */
  #underWay: { readonly job: ParseJob; readonly text: string; readonly turn: string } | null = null
  /** A lower bound on the deadlines of all waiting requests. */
  #earliestMs = Number.POSITIVE_INFINITY

  /** Parked requests count towards the limits of `room`. */
  constructor(room: WaitingRoom) {
    this.#room = room
  }

  /** Adds a request that must wait for `job`. The caller must have reserved space for it in the `WaitingRoom`. */
  park(parked: Parked, job: ParseJob): void {
    const shape = this.#shapes.get(job.shape) ?? { job, waiting: [] }
    this.#shapes.set(job.shape, shape)
    shape.waiting.push(parked)
    const turn = turnOf(parked)
    const shapes = this.#turns.get(turn) ?? new Set()
    this.#turns.set(turn, shapes.add(job.shape))
    this.#earliestMs = Math.min(this.#earliestMs, parked.request.deadlineMs)
  }

  /**
   * Returns the next parse job and marks it as in progress. Returns null if the parser is busy or nothing is waiting.
   */
  begin(): ParseJob | null {
    if (this.#underWay !== null) return null
    for (const [turn, [first = '']] of this.#turns) {
      const shape = this.#shapes.get(first)
      if (shape === undefined) throw new Error('a session is waiting for a shape that has no parse job')
      this.#underWay = { job: shape.job, text: shape.waiting[0]?.text ?? '', turn }
      return shape.job
    }
    return null
  }

  /**
   * Called when the parser finishes its job. Returns the requests that were waiting for the job; they keep their space
   * in the `WaitingRoom`. Also returns the `text` of one program with the parsed shape, even if no request is still
   * waiting.
   */
  end(): { readonly job: ParseJob; readonly text: string; readonly waiting: readonly Parked[] } {
    const ended = this.#underWay
    if (ended === null) throw new Error('a parser finished a job that it was not given')
    this.#underWay = null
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
      const still = new Set(others.map(turnOf))
      this.#forget(
        shape,
        late.filter((parked) => !still.has(turnOf(parked))),
      )
      expired.push(...late)
    }
    for (const { request, bytes } of expired) this.#room.leave(request.session, bytes)
    return expired
  }

  takeAll(): readonly Parked[] {
    const all = [...this.#shapes.values()].flatMap(({ waiting }) => waiting)
    for (const { request, bytes } of all) this.#room.leave(request.session, bytes)
    this.#shapes.clear()
    this.#turns.clear()
    this.#earliestMs = Number.POSITIVE_INFINITY
    return all
  }

  /** Removes `shape` from the parse queue of each session that has a request in `parked`. */
  #forget(shape: string, parked: readonly Parked[]): void {
    for (const one of parked) {
      const turn = turnOf(one)
      const shapes = this.#turns.get(turn)
      shapes?.delete(shape)
      if (shapes?.size === 0) this.#turns.delete(turn)
    }
  }
}

/**
 * Returns the key by which a request is scheduled round-robin: its session, or the client's stream if it has no
 * session. One-request sessions of the same kind share a key.
 */
function turnOf({ request: { session } }: Parked): string {
  const hasMany = isOfKind('client', session) || isOfKind('reads', session)
  return hasMany ? session : session.slice(0, 1)
}
