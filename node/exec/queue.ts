import type { ParseJob, ParseOutcome, Program } from '../../lang/index.ts'
import { Fifo } from '../shared/fifo.ts'
import type { Request, Respond } from './requests.ts'
import type { WaitingRoom } from './waiting-room.ts'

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
 * The queue of requests waiting to be executed. Sessions are served round-robin, one request at a time. A session with
 * thousands of queued requests therefore delays another session by only one request. Each session's requests run in
 * arrival order.
 */
export class WorkQueue {
  readonly #room: WaitingRoom
  /** Waiting requests by session. */
  readonly #lanes = new Map<string, Fifo<WaitingWork>>()
  /**
   * The sessions in round-robin order. The session that was just served stays at the front until the next
   * `removeFirst`, even if it has no requests left.
   */
  readonly #ring = new Fifo<string>()
  #isFirstServed = false
  #length = 0
  /** The next time at which deadlines are checked. */
  #nextDeadlineCheckMs = Number.POSITIVE_INFINITY

  /** Queued requests count towards the limits of `room`. */
  constructor(room: WaitingRoom) {
    this.#room = room
  }

  get length(): number {
    return this.#length
  }

  /** Returns the number of queued requests that would run before a new request from `session`. */
  ahead(session: string): number {
    if (this.#length === 0) return 0
    const lane = this.#lanes.get(session)
    const others = this.#ring.length - (lane === undefined ? 0 : 1)
    const own = lane?.length ?? 0
    return Math.min(this.#length, own + (own + 1) * others)
  }

  /**
   * Adds a request. The caller must already have reserved space in the `WaitingRoom`. That space is released when the
   * request leaves the queue.
   */
  push(item: WaitingWork): void {
    const { session, deadlineMs } = item.request
    let lane = this.#lanes.get(session)
    if (lane === undefined) {
      lane = new Fifo()
      this.#lanes.set(session, lane)
      this.#ring.push(session)
    }
    lane.push(item)
    this.#length += 1
    this.#nextDeadlineCheckMs = Math.min(this.#nextDeadlineCheckMs, deadlineMs)
  }

  removeFirst(): WaitingWork | undefined {
    this.#rotate()
    const session = this.#ring.first
    const item = session === undefined ? undefined : this.#lanes.get(session)?.removeFirst()
    if (item === undefined) return undefined
    this.#isFirstServed = true
    this.#length -= 1
    this.#room.leave(item.request.session, item.bytes)
    if (this.#length === 0) this.#clear()
    return item
  }

  /** Undoes `removeFirst` by putting the request back at the front of the queue. */
  putBack(item: WaitingWork): void {
    const { session, deadlineMs } = item.request
    let lane = this.#lanes.get(session)
    if (lane === undefined) {
      lane = new Fifo()
      this.#lanes.set(session, lane)
      this.#ring.putBack(session)
    }
    lane.putBack(item)
    this.#isFirstServed = false
    this.#length += 1
    this.#room.reenter(session, item.bytes)
    this.#nextDeadlineCheckMs = Math.min(this.#nextDeadlineCheckMs, deadlineMs)
  }

  /**
   * Removes the requests whose deadline is before `nowMs`. Each check scans the whole queue, so a longer queue is
   * checked less often.
   */
  takeExpired(nowMs: number): readonly WaitingWork[] {
    if (nowMs <= this.#nextDeadlineCheckMs) return []
    const againMs = nowMs + this.#length / EXAMINED_PER_MS
    const expired: WaitingWork[] = []
    for (const item of this.takeAll()) {
      if (item.request.deadlineMs < nowMs) {
        expired.push(item)
        continue
      }
      this.#room.reenter(item.request.session, item.bytes)
      this.push(item)
    }
    this.#nextDeadlineCheckMs = Math.max(this.#nextDeadlineCheckMs, againMs)
    return expired
  }

  /** Removes and returns all requests, grouped by session, with the sessions in round-robin order. */
  takeAll(): readonly WaitingWork[] {
    this.#rotate()
    const all = this.#ring.takeAll().flatMap((session) => this.#lanes.get(session)?.takeAll() ?? [])
    for (const { request, bytes } of all) this.#room.leave(request.session, bytes)
    this.#length = 0
    this.#clear()
    return all
  }

  /** Moves the session that just had its turn to the back, or removes it if it has no more requests. */
  #rotate(): void {
    if (!this.#isFirstServed) return
    this.#isFirstServed = false
    const session = this.#ring.removeFirst()
    if (session === undefined) return
    if (this.#lanes.get(session)?.length) this.#ring.push(session)
    else this.#lanes.delete(session)
  }

  #clear(): void {
    this.#ring.takeAll()
    this.#lanes.clear()
    this.#isFirstServed = false
    this.#nextDeadlineCheckMs = Number.POSITIVE_INFINITY
  }
}

/**
 * Limits the CPU time spent on deadline checks, by capping the average number of requests examined per ms. For example,
 * a queue of 10,000 requests is scanned at most once every 20 ms.
 */
const EXAMINED_PER_MS = 500
