import { LIMITS } from '../limits.ts'
import type { SessionCall } from './call.ts'
import { Flow, isTooLate } from './flow.ts'

/**
 * Limits the calls in flight. Further calls wait here in a queue. Renewals and releases of locks have a separate queue
 * and a higher limit, so that they never wait for other calls.
 */
export class Window {
  readonly #isResponding: () => boolean
  readonly #queue = new Set<SessionCall>()
  readonly #upkeep = new Set<SessionCall>()
  readonly #flow = new Flow()
  /** Calls dropped from the queue because their response was unlikely to arrive in time. */
  #late: SessionCall[] = []
  /** The queued call with the latest deadline, if it is still queued. */
  #latest: SessionCall | undefined
  /** The number of calls in flight. */
  #count = 0
  #bytes = 0

  /**
   * `isResponding` reports whether the cluster is responding. The window uses it to distinguish an overload from an
   * outage.
   */
  constructor(isResponding: () => boolean = () => true) {
    this.#isResponding = isResponding
  }

  get isEmpty(): boolean {
    return this.#queue.size + this.#upkeep.size === 0
  }

  /** Records that the call received a response. */
  responded({ isAdmitted, sentAtMs }: SessionCall): void {
    if (isAdmitted) this.#flow.responded(performance.now() - sentAtMs, this.#queue.size > 0)
  }

  /** Records that the server rejected the call because of overload, or did not respond in time. */
  overloaded({ sentAtMs }: SessionCall): void {
    this.#flow.overloaded(sentAtMs, this.#count, performance.now())
  }

  /** Queues a call. If the call was in flight, this frees its place in the window. */
  enqueue(call: SessionCall): void {
    this.#leave(call)
    if (call.isUpkeep) return void this.#upkeep.add(call)
    this.#queue.add(call)
    if (call.deadlineMs >= (this.#latest?.deadlineMs ?? 0)) this.#latest = call
  }

  /** Admits a new call immediately if the queue is empty and the window has room. Returns whether it was admitted. */
  tryAdmit(call: SessionCall): boolean {
    if ((call.isUpkeep ? this.#upkeep : this.#queue).size > 0 || !this.#hasRoom(call)) return false
    this.#admit(call)
    return true
  }

  /**
   * Takes the next call from the queue, counts it as in flight, and returns it. Returns undefined if the queue is empty
   * or the window has no room.
   *
   * After an overload, skips calls that would probably miss their deadlines. Use `takeLate()` to collect the skipped
   * calls.
   */
  next(): SessionCall | undefined {
    if (this.isEmpty) return undefined
    const [urgent] = this.#upkeep
    if (urgent !== undefined && this.#hasRoom(urgent)) {
      this.#dequeue(urgent)
      this.#admit(urgent)
      return urgent
    }
    for (const call of this.#queue) {
      if (!this.#hasRoom(call)) return undefined
      let isLate = this.#isLate(call)
      if (isLate && (this.#latest === undefined || this.#isLate(this.#latest))) {
        // No other call could use the capacity, as at the end of a burst. Responses are faster with fewer calls in
        // flight, so send as many as can still finish.
        isLate = this.#isLate(call, 1 / this.#flow.limit)
        if (!isLate && this.#count > 0 && this.#isLate(call, (this.#count + 1) / this.#flow.limit)) return undefined
      }
      this.#dequeue(call)
      if (isLate) {
        this.#late.push(call)
        continue
      }
      // Do not send a call whose deadline has passed during an outage. Its timeout error can then report that the call
      // had no effect.
      if (!this.#isResponding() && performance.now() >= call.deadlineMs) continue
      this.#admit(call)
      return call
    }
    return undefined
  }

  /**
   * Whether an overload would probably make the call miss its deadline. A call counts as late if its remaining time is
   * less than twice the expected response time. This threshold is capped at half of the call's timeout, so that a call
   * with a short timeout is not late from the start.
   *
   * `load` is the fraction of the window that would be in use.
   */
  #isLate(call: SessionCall, load = 1): boolean {
    return (
      this.#flow.isCut &&
      this.#isResponding() &&
      isTooLate(call, Math.min(2 * load * this.#flow.responseMs, call.allowedMs / 2))
    )
  }

  /**
   * Removes and returns the calls that `next` skipped because they were too close to their deadlines. No server has
   * executed any of these calls.
   */
  takeLate(): readonly SessionCall[] {
    if (this.#late.length === 0) return this.#late
    const late = this.#late
    this.#late = []
    return late
  }

  /** The expected response time of a call that is sent now, in milliseconds. */
  get responseMs(): number {
    return Math.ceil(this.#flow.responseMs)
  }

  /**
   * Removes a call that has finished, or that must wait a long time before a retry. Returns whether the call was in
   * flight.
   */
  remove(call: SessionCall): boolean {
    if (!this.isEmpty) this.#dequeue(call)
    return this.#leave(call)
  }

  /** Whether the call fits in the window. A call of any size fits in an empty window. */
  #hasRoom({ bytes, isUpkeep }: SessionCall): boolean {
    if (isUpkeep) return this.#count < LIMITS.inFlightMax + LIMITS.upkeepInFlightMax
    if (this.#count === 0) return true
    return this.#count < this.#flow.limit && this.#bytes + bytes <= LIMITS.inFlightBytesMax
  }

  #dequeue(call: SessionCall): void {
    if (!this.#queue.delete(call)) this.#upkeep.delete(call)
    if (call === this.#latest) this.#latest = undefined
  }

  #admit(call: SessionCall): void {
    call.isAdmitted = true
    this.#count += 1
    this.#bytes += call.bytes
  }

  #leave(call: SessionCall): boolean {
    if (!call.isAdmitted) return false
    call.isAdmitted = false
    this.#count -= 1
    this.#bytes -= call.bytes
    return true
  }
}
