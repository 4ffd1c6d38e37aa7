import { isRead, type Work } from '../scheduling/work-queue.ts'

/** Short turns cost some throughput, so they are used only for this long after a write. */
const RECENT_WRITE_MS = 1_000

/**
 * Limits the time that consecutive reads take in one event loop turn. A write needs several turns to be received,
 * proposed, chosen and answered, and queued reads would otherwise fill each of them.
 *
 * A write never yields, and it starts a new streak, so writes that alternate with reads still share a batch.
 */
export class ReadStreak {
  readonly #msMax: number
  #spentMs = 0
  #lastWriteMs = Number.NEGATIVE_INFINITY

  constructor(msMax: number) {
    this.#msMax = msMax
  }

  /** Whether `work` must wait for the next turn. */
  mustYield(work: Work, nowMs: number): boolean {
    return this.#spentMs >= this.#msMax && nowMs - this.#lastWriteMs < RECENT_WRITE_MS && isRead(work)
  }

  /** Call this after a request was executed. */
  charge(work: Work, tookMs: number, nowMs: number): void {
    if (isRead(work)) this.#spentMs += tookMs
    else {
      this.#lastWriteMs = nowMs
      this.renew()
    }
  }

  renew(): void {
    this.#spentMs = 0
  }
}
