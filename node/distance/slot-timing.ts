import { isOfKind } from '../codec/session-name.ts'
import type { Request, Respond } from '../exec/index.ts'

/**
 * The minimum quorum round-trip time, in ms, at which the leader may pause between slots to collect more requests. On a
 * faster network, pausing is not worthwhile.
 */
const DISTANCE_MS_MIN = 5
/** Maximum number of callers that are remembered. The caller with the oldest response is forgotten first. */
const CALLERS_MAX = 1_024
/**
 * Smoothing factors for the moving average of a duration (`GAIN`) and for its mean deviation (`SPREAD_GAIN`), as in
 * TCP's round-trip estimator (RFC 6298).
 */
const GAIN = 1 / 8
const SPREAD_GAIN = 1 / 4
/**
 * The safety margin that the leader adds when predicting a caller's next request, as a multiple of the caller's mean
 * deviation.
 */
const MARGIN_DEVIATIONS = 2
/** The minimum safety margin. Without it, a caller with very steady timing would get almost no margin. */
const MARGIN_MS_MIN = 0.5

/** Tracks how soon a client session sends its next request after a response. */
interface Caller {
  /** Time of the last response; null if the caller has sent a request since. */
  respondedAtMs: number | null
  /** Average time from a response to the caller's next request; null if not yet known. */
  gapMs: number | null
  /** Mean deviation from `gapMs`. */
  spreadMs: number
  /** The caller has received responses to all requests numbered below this value, from the leader or a follower. */
  settledBelow: number
}

/**
 * Decides when the leader begins its next slot in a multi-region deployment.
 *
 * A caller often sends its next request as soon as it gets a response. If the leader began the next slot right after
 * responding, that request would just miss it. Slots do not overlap, so the request would wait almost a whole slot.
 *
 * The leader therefore learns how quickly each caller comes back, and may pause for up to half a slot. Pausing delays
 * the requests that are already queued, so the leader picks the duration that minimizes the expected total wait.
 *
 * The leader never pauses if the nodes are close to each other. All methods take monotonic times in ms.
 */
export class SlotTiming {
  readonly #callers = new Map<string, Caller>()
  #isOn = false
  #isResponding = false
  /** Number of slots begun. */
  #slots = 0
  #begunAtMs = 0
  #endedAtMs = 0
  /** Average duration of a slot. */
  #slotMs = 0
  /** Number of requests that have arrived since the last slot began and have no response yet. */
  #waiting = 0
  /**
   * The time at which the leader plans to begin the next slot. The slot can begin earlier if all expected requests have
   * arrived.
   */
  #untilMs = 0
  #awaited = 0

  /** Whether slot timing is enabled. If it is not, there is no need to call `trackRequest` or the other methods. */
  get isOn(): boolean {
    return this.#isOn
  }

  /** Turns slot timing on or off, based on the quorum round-trip time (null if unknown). */
  set distanceMs(distanceMs: number | null) {
    const isOn = distanceMs !== null && distanceMs >= DISTANCE_MS_MIN
    if (isOn === this.#isOn) return
    this.#isOn = isOn
    this.#callers.clear()
    this.#slotMs = distanceMs ?? 0
    this.#waiting = 0
  }

  /**
   * Records the arrival of a request. Returns a function to use instead of `respond`, so that the time of the response
   * is recorded too. `nowMs` is the clock for both events.
   */
  trackRequest(request: Pick<Request, 'session' | 'number' | 'acked'>, respond: Respond, nowMs: () => number): Respond {
    const { session, number, acked } = request
    // Only the client library reuses a session. Other sessions carry a single request, so there is no next request to
    // predict.
    const isCaller = isOfKind('client', session)
    if (isCaller) this.#recordRequest(session, acked, nowMs())
    const slots = this.#slots
    this.#waiting += 1
    return (response, encoded) => {
      if (slots === this.#slots) this.#waiting -= 1
      if (isCaller && this.#isResponding && this.#isOn) this.#recordResponse(session, number, nowMs())
      respond(response, encoded)
    }
  }

  /** Records the start of a slot. */
  onSlotStarted(nowMs: number): void {
    this.#slots += 1
    this.#begunAtMs = nowMs
    this.#waiting = 0
    this.#awaited = 0
    this.#untilMs = 0
  }

  /**
   * Records that the slot is chosen, and calls `respond` to send the responses. Only responses that are sent
   * synchronously are used to predict the callers' next requests.
   */
  onSlotChosen(nowMs: number, respond: () => void): void {
    this.#endedAtMs = nowMs
    this.#slotMs += (nowMs - this.#begunAtMs - this.#slotMs) * GAIN
    this.#isResponding = true
    try {
      respond()
    } finally {
      this.#isResponding = false
    }
  }

  /** The current estimate of when the next slot should begin. A time at or before `nowMs` means immediately. */
  beginAtMs(nowMs: number): number {
    if (this.#awaited === 0 || this.#untilMs <= nowMs) this.#decide(nowMs)
    return this.#untilMs
  }

  #decide(nowMs: number): void {
    const latestMs = this.#endedAtMs + this.#slotMs / 2
    const dueMs: number[] = []
    for (const caller of this.#callers.values()) {
      const backAtMs = nextRequestDueMs(caller)
      if (backAtMs !== null && backAtMs > nowMs && backAtMs <= latestMs) dueMs.push(backAtMs)
    }
    dueMs.sort((a, b) => a - b)
    this.#untilMs = nowMs
    this.#awaited = 0
    const all = this.#waiting + dueMs.length
    let saved = 0
    for (const [index, backAtMs] of dueMs.entries()) {
      const saves = (index + 1) * this.#slotMs - all * (backAtMs - nowMs)
      if (saves <= saved) continue
      saved = saves
      this.#untilMs = backAtMs
      this.#awaited = index + 1
    }
  }

  #recordResponse(session: string, number: number, nowMs: number): void {
    const caller = this.#callers.get(session) ?? { respondedAtMs: null, gapMs: null, spreadMs: 0, settledBelow: 0 }
    // The caller may have already received this response from a follower and sent its next request. If so, there is
    // nothing to wait for.
    if (number < caller.settledBelow) return
    caller.respondedAtMs = nowMs
    // Move the caller to the end of the map, so that it is evicted last.
    this.#callers.delete(session)
    this.#callers.set(session, caller)
    if (this.#callers.size <= CALLERS_MAX) return
    for (const oldest of this.#callers.keys()) {
      this.#callers.delete(oldest)
      return
    }
  }

  #recordRequest(session: string, acked: number, nowMs: number): void {
    const caller = this.#callers.get(session)
    if (caller === undefined) return
    caller.settledBelow = Math.max(caller.settledBelow, acked)
    if (caller.respondedAtMs === null) return
    const backAtMs = nextRequestDueMs(caller)
    if (this.#awaited > 0 && backAtMs !== null && backAtMs <= this.#untilMs) this.#awaited -= 1
    updateGapEstimate(caller, nowMs - caller.respondedAtMs)
    caller.respondedAtMs = null
  }
}

/** The time by which the caller's next request is expected. Null if unknown, or if the request has already arrived. */
function nextRequestDueMs({ respondedAtMs, gapMs, spreadMs }: Caller): number | null {
  return respondedAtMs === null || gapMs === null
    ? null
    : respondedAtMs + gapMs + Math.max(MARGIN_MS_MIN, MARGIN_DEVIATIONS * spreadMs)
}

function updateGapEstimate(caller: Caller, gapMs: number): void {
  if (caller.gapMs === null) {
    caller.gapMs = gapMs
    caller.spreadMs = gapMs * GAIN
    return
  }
  caller.spreadMs += (Math.abs(gapMs - caller.gapMs) - caller.spreadMs) * SPREAD_GAIN
  caller.gapMs += (gapMs - caller.gapMs) * GAIN
}
