import type { Overload } from '../../../proto/gen/decree/v1/store.ts'

/** Clients retry rejected calls, so overload is reported only if calls have failed in this many different ticks. */
const TICKS_MIN = 3
/** A failure after a longer gap begins a new period. */
const GAP_MS = 5_000
const KEPT_MS = 300_000
const LOG_INTERVAL_MS = 10_000

/** `programName` is undefined unless the program is part of a module. */
type Cause = Pick<Overload, 'heaviest' | 'share'> & { readonly programName: string | undefined }

/** Tracks the latest period in which calls failed because too many were waiting. Times are on the monotonic clock. */
export class OverloadPeriod {
  readonly #findCause: () => Cause | undefined
  readonly #warn: (fields: object, message: string) => void
  #period = newPeriod()
  /** The latest period that was long enough. */
  #reported = this.#period
  #loggedAtMs = Number.NEGATIVE_INFINITY

  constructor(findCause: () => Cause | undefined, warn: (fields: object, message: string) => void) {
    this.#findCause = findCause
    this.#warn = warn
  }

  add(count: number, nowMs: number): void {
    if (nowMs - this.#period.failedAtMs > GAP_MS) this.#period = newPeriod()
    this.#period.failed += count
    this.#period.failedAtMs = nowMs
    this.#period.hasNews = true
  }

  /** Call this once per second. The cause is noted now, because the heavy caller may have stopped before anyone asks. */
  tick(nowMs: number): void {
    const period = this.#period
    if (period.hasNews) {
      period.ticks += 1
      period.cause = this.#findCause()
      period.hasNews = false
      if (period.ticks >= TICKS_MIN) this.#reported = period
    }
    const { ticks, failed, logged, cause } = period
    if (ticks < TICKS_MIN || failed === logged || nowMs - this.#loggedAtMs < LOG_INTERVAL_MS) return
    const heaviest = cause?.heaviest && {
      [cause.heaviest.kind]: cause.heaviest.name,
      program: cause.programName,
      costPercent: Math.round(100 * cause.share),
    }
    this.#warn({ count: failed - logged, ...heaviest }, 'calls failed because this server is overloaded')
    period.logged = failed
    this.#loggedAtMs = nowMs
  }

  status(nowMs: number): Overload | undefined {
    const { ticks, failed, failedAtMs, cause } = this.#reported
    const agoMs = nowMs - failedAtMs
    if (ticks < TICKS_MIN || agoMs >= KEPT_MS) return undefined
    return { failed, agoMs, heaviest: cause?.heaviest, share: cause?.share ?? 0 }
  }
}

function newPeriod() {
  const cause = undefined as Cause | undefined
  return { failed: 0, logged: 0, ticks: 0, hasNews: false, failedAtMs: Number.NEGATIVE_INFINITY, cause }
}
