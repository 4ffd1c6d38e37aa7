import type { LoadStatus } from '../../proto/gen/decree/v1/store.ts'
import {
  isProtocolStep,
  isTrialRead,
  RETRY_RESPONSE,
  type Request,
  type Respond,
  type Response,
} from '../exec/requests.ts'

/**
 * The latency histogram splits each power-of-two range, such as 64 to 128 µs, into eight buckets. It therefore
 * overstates a latency by at most 12.5%. The last bucket ends at 71 minutes.
 */
const BUCKETS_PER_POWER = 8
const POWERS = 32
const US_MAX = 2 ** POWERS - 1

type Responded = (response: Response, ms: number, request: Request) => void

/**
 * Tracks the count and latency of the program requests that a node serves. The overhead is about 0.25 µs per request.
 */
export class CallTimes {
  readonly #nowMs: () => number
  readonly #startedAtMs: number
  readonly #counts = new Float64Array(POWERS * BUCKETS_PER_POWER)
  #committed = 0
  #aborted = 0
  #failed = 0
  #waiting = 0
  readonly #responded: Responded

  /** `responded` is called with the response and latency of each program request. `nowMs` is a monotonic clock. */
  constructor(responded: Responded = () => undefined, nowMs: () => number = () => performance.now()) {
    this.#responded = responded
    this.#nowMs = nowMs
    this.#startedAtMs = nowMs()
  }

  /** Starts timing a request. Returns a wrapper to call instead of `respond`. */
  submitted(request: Request, respond: Respond): Respond {
    const { kind } = request
    if (kind.type === 'open' || kind.type === 'outcome') return respond
    const isTrial = isTrialRead(request)
    const sinceMs = this.#nowMs()
    this.#waiting += 1
    return (response, encoded) => {
      this.#waiting -= 1
      const ms = this.#nowMs() - sinceMs
      const counted = isProtocolStep(response, isTrial) ? RETRY_RESPONSE : response
      this.#responded(counted, ms, request)
      if (counted.type !== 'redirect') {
        if (response.type === 'committed') this.#committed += 1
        else if (response.type === 'aborted') this.#aborted += 1
        else this.#failed += 1
        const range = bucketOf(ms * 1_000)
        this.#counts[range] = (this.#counts[range] ?? 0) + 1
      }
      respond(response, encoded)
    }
  }

  get summary(): Omit<LoadStatus, 'programs' | 'heavy' | 'indexGaps' | 'failures' | 'callers' | 'overload'> {
    const durations: LoadStatus['durations'] = []
    for (const [range, count] of this.#counts.entries()) {
      if (count > 0) durations.push({ ms: upperBoundOf(range) / 1_000, count })
    }
    return {
      upMs: this.#nowMs() - this.#startedAtMs,
      committed: this.#committed,
      aborted: this.#aborted,
      failed: this.#failed,
      waiting: this.#waiting,
      durations,
    }
  }
}

/** Returns the bucket index for a duration. Below 8 µs, there is one bucket per microsecond. */
function bucketOf(us: number): number {
  const whole = Math.min(US_MAX, Math.max(0, us)) >>> 0
  if (whole < BUCKETS_PER_POWER) return whole
  const shift = 28 - Math.clz32(whole)
  return shift * BUCKETS_PER_POWER + (whole >>> shift)
}

/** The upper bound of a bucket, which is also the lower bound of the next. */
function upperBoundOf(range: number): number {
  const next = range + 1
  if (next < 2 * BUCKETS_PER_POWER) return next
  const shift = Math.floor(next / BUCKETS_PER_POWER) - 1
  return ((next % BUCKETS_PER_POWER) + BUCKETS_PER_POWER) * 2 ** shift
}
