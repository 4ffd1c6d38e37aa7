import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { failureOf, type SessionCall } from './call.ts'

/** After a sign of overload, the limit is reduced to this share of the calls in flight. */
const CUT = 0.7
/** How much the limit grows per full window of responses. */
const GROWTH = 16
const CALM = 2
/** The weight of each new response time in the moving averages. */
const LEARNED = 1 / 64
/** Nearly all response times are below the mean plus this many mean deviations, as in TCP's retransmission timeout. */
const DEVIATIONS = 4

/**
 * Limits the number of calls in flight. The limit is cut when a server rejects calls because of overload or does not
 * respond in time, and grows slowly with every response. Excess calls wait in the client, where they cost the cluster
 * nothing and are guaranteed to have no effect if their deadline passes.
 *
 * Under light load, the limit could take hours to recover. It is therefore reset once `CALM` full windows of responses
 * have arrived with no call waiting.
 */
export class Flow {
  #limit: number = LIMITS.inFlightMax
  #cutAtMs = Number.NEGATIVE_INFINITY
  /** Consecutive responses that arrived while no call was waiting. */
  #calm = 0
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
  get answerMs(): number {
    return this.#meanMs + DEVIATIONS * this.#deviationMs
  }

  /** Records a response that took `tookMs`. `isWaiting` is true if the limit is holding back other calls. */
  answered(tookMs: number, isWaiting = false): void {
    this.#learn(tookMs)
    this.#calm = isWaiting ? 0 : this.#calm + 1
    const isOver = this.#calm > CALM * this.#limit
    this.#limit = isOver ? LIMITS.inFlightMax : Math.min(LIMITS.inFlightMax, this.#limit + GROWTH / this.#limit)
  }

  /** Records that a call sent at `sentAtMs` was rejected or got no response while `inFlight` calls were in flight. */
  overloaded(sentAtMs: number, inFlight: number, nowMs: number): void {
    this.#learn(Math.max(this.#meanMs, nowMs - sentAtMs))
    this.#calm = 0
    // A call sent before the last reduction cannot show whether that reduction was enough, so it causes no further one.
    if (sentAtMs < this.#cutAtMs) return
    this.#limit = Math.max(LIMITS.inFlightMin, Math.min(this.#limit, inFlight) * CUT)
    this.#cutAtMs = nowMs
  }

  #learn(tookMs: number): void {
    const off = tookMs - this.#meanMs
    this.#meanMs += off * LEARNED
    this.#deviationMs += (Math.abs(off) - this.#deviationMs) * LEARNED
  }
}

/**
 * Whether it is too late to send the call: its response, which takes about `answerMs`, would probably miss the deadline
 * and leave the outcome unknown. Always false if a copy may already have been executed. Also false for an outcome
 * query, which holds a request number for as long as it is pending.
 */
export function isTooLate({ kind, uncertain, deadlineMs }: SessionCall, answerMs = 0): boolean {
  return (
    kind.$case !== 'outcome' &&
    uncertain === 0 &&
    deadlineMs - performance.now() < Math.max(LIMITS.lastSendMs, answerMs)
  )
}

/** The error for a call that waited until it was too late to send it. `answerMs` is the current response time. */
export function tooMany(call: SessionCall, answerMs: number): DecreeError {
  const why = 'more calls are queued than the cluster can answer in time'
  const { code, message, outcome, requestId } = failureOf(call, 'overloaded', why)
  return new DecreeError(code, message, { outcome, requestId, retryAfterMs: answerMs })
}
