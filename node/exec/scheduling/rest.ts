/** Costly requests that ran without competition owe at most this much time, or twice the time of the last one. */
const OWED_MS_MAX = 40
/** A longer run was probably a pause of the process. */
const RUN_MS_MAX = 250
/** After a costly request, its token's cheap requests are ignored for this many times the duration of that request. */
const COSTLY_FACTOR = 6
const TOKENS_MAX = 1_000

/**
 * Makes costly requests wait while another token is sending cheap ones, even if none of those is queued.
 *
 * Taking turns is not enough, because a program is never interrupted. A client's next requests arrive just after the next
 * costly program has started, so the client would get only one round trip per program. Costly requests therefore rest for
 * as long as they have run. The rest ends early once no cheap request has run for the duration of one costly request.
 * A costly token's lane rests as a whole, including its cheap requests and renewals.
 */
export class Rest {
  /** When each token stops counting as costly. */
  readonly #costlyUntilMs = new Map<string, number>()
  #owedUntilMs = Number.NEGATIVE_INFINITY
  #runMs = 0
  #costlyToken = ''
  #cheapToken = ''
  #cheapAtMs = Number.NEGATIVE_INFINITY

  /** Costly requests must not start before this time. */
  get untilMs(): number {
    return Math.min(this.#owedUntilMs, this.#cheapAtMs + this.#runMs)
  }

  end(): void {
    this.#owedUntilMs = Number.NEGATIVE_INFINITY
  }

  ranCheap(token: string, nowMs: number): void {
    if (token === this.#costlyToken && nowMs < this.#owedUntilMs) return
    if (nowMs < (this.#costlyUntilMs.get(token) ?? nowMs)) return
    this.#cheapToken = token
    this.#cheapAtMs = nowMs
  }

  ranCostly(token: string, startMs: number, tookMs: number): void {
    // A token never waits for its own requests, because that would only waste the leader's time.
    if (token === this.#cheapToken) this.#cheapAtMs = Number.NEGATIVE_INFINITY
    this.#costlyToken = token
    this.#runMs = Math.min(tookMs, RUN_MS_MAX)
    const owedMs = Math.min(Math.max(0, this.#owedUntilMs - startMs) + 2 * this.#runMs, OWED_MS_MAX)
    this.#owedUntilMs = startMs + Math.max(owedMs, 2 * this.#runMs)
    if (this.#costlyUntilMs.size >= TOKENS_MAX) this.#costlyUntilMs.clear()
    this.#costlyUntilMs.set(token, startMs + COSTLY_FACTOR * this.#runMs)
  }
}
