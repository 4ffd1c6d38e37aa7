import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { failureOf, type SessionCall } from './call.ts'

/** On overload, the concurrency limit is reduced to this fraction of the calls currently in flight. */
const DECREASE_FACTOR = 0.7
/**
 * How much the concurrency limit grows per window. A window is `limit` responses, so a limit of 100 grows to about 116
 * after 100 responses.
 */
const INCREASE_PER_WINDOW = 16
const WINDOWS_UNTIL_RESET = 2
/** The weight of each new response time in the moving averages. */
const SMOOTHING_FACTOR = 1 / 64
/**
 * The safety margin added to the mean response time, as a multiple of the mean deviation. Nearly all responses arrive
 * within the resulting estimate. TCP computes its retransmission timeout the same way.
 */
const DEVIATIONS = 4

/**
 * Limits the number of calls in flight. The limit drops when a server reports overload or fails to respond in time.
 * Every response then raises the limit slightly.
 *
 * Excess calls wait in the client, where they cost the cluster nothing. A call that times out before it is sent is
 * guaranteed to have no effect.
 *
 * Under light load, the limit could take hours to recover. It is therefore reset to its maximum if no call has had to
 * wait during the last `WINDOWS_UNTIL_RESET * limit` responses.
 */
export class Flow {
  #limit: number = LIMITS.inFlightMax
  #cutAtMs = Number.NEGATIVE_INFINITY
  /** The number of consecutive responses that arrived while the concurrency limit was not holding back any call. */
  #uncongestedResponses = 0
  #meanMs = 0
  #deviationMs = 0

  get limit(): number {
    return Math.floor(this.#limit)
  }

  /** Whether the limit is still reduced after an overload. */
  get isCut(): boolean {
    return this.#limit < LIMITS.inFlightMax
  }

  /** An upper estimate of the current response time, in milliseconds. */
  get responseMs(): number {
    return this.#meanMs + DEVIATIONS * this.#deviationMs
  }

  /** Records a response that took `tookMs`. `isWaiting` is true if the limit is holding back other calls. */
  responded(tookMs: number, isWaiting = false): void {
    this.#recordResponseTime(tookMs)
    this.#uncongestedResponses = isWaiting ? 0 : this.#uncongestedResponses + 1
    const isOver = this.#uncongestedResponses > WINDOWS_UNTIL_RESET * this.#limit
    this.#limit = isOver
      ? LIMITS.inFlightMax
      : Math.min(LIMITS.inFlightMax, this.#limit + INCREASE_PER_WINDOW / this.#limit)
  }

  /**
   * Records a sign of overload: a call sent at `sentAtMs` was rejected or got no response. `inFlight` is the current
   * number of calls in flight.
   */
  overloaded(sentAtMs: number, inFlight: number, nowMs: number): void {
    this.#recordResponseTime(Math.max(this.#meanMs, nowMs - sentAtMs))
    this.#uncongestedResponses = 0
    // If the call was sent before we last reduced the limit, its failure reflects the old limit. Do not reduce the
    // limit again.
    if (sentAtMs < this.#cutAtMs) return
    this.#limit = Math.max(LIMITS.inFlightMin, Math.min(this.#limit, inFlight) * DECREASE_FACTOR)
    this.#cutAtMs = nowMs
  }

  #recordResponseTime(tookMs: number): void {
    const off = tookMs - this.#meanMs
    this.#meanMs += off * SMOOTHING_FACTOR
    this.#deviationMs += (Math.abs(off) - this.#deviationMs) * SMOOTHING_FACTOR
  }
}

/**
 * Whether the call is too close to its deadline to be sent, given the expected response time `responseMs`. A timeout
 * after sending would leave the application with an unknown outcome.
 *
 * Two kinds of call are always worth sending:
 * - A call that may already have been executed. Its outcome is unknown anyway.
 * - A query for an earlier call's outcome. While that call is unresolved, the cluster cannot free the results of later
 *   calls.
 */
export function isTooLate({ kind, attemptsInDoubt, deadlineMs }: SessionCall, responseMs = 0): boolean {
  return (
    kind.$case !== 'outcome' &&
    attemptsInDoubt === 0 &&
    deadlineMs - performance.now() < Math.max(LIMITS.lastSendMs, responseMs)
  )
}

/**
 * Builds the `overloaded` error for a call that ran out of time in the queue. The error suggests retrying after
 * `responseMs`, the current response time.
 */
export function queueTimeoutError(call: SessionCall, responseMs: number): DecreeError {
  const why = 'more calls are queued than the cluster can answer in time'
  const { code, message, outcome, requestId } = failureOf(call, 'overloaded', why)
  return new DecreeError(code, message, { outcome, requestId, retryAfterMs: responseMs })
}
