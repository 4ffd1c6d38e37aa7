import { createHistogram, performance } from 'node:perf_hooks'
import type { SyncsStatus } from '../../proto/gen/decree/v1/store.ts'

/** Length of one histogram window. The statistics cover up to a minute: the current window and the previous one. */
const WINDOW_MS = 30_000
/** Durations are recorded in microseconds, up to an hour, with two significant digits. */
const HISTOGRAM = { lowest: 1, highest: 3_600_000_000, figures: 2 }

/** Tracks the latency of recent disk writes. Recording a sample takes less than a microsecond. */
export class SyncTimes {
  readonly #nowMs: () => number
  #current = createHistogram(HISTOGRAM)
  #previous = createHistogram(HISTOGRAM)
  #rotatedAtMs: number

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs
    this.#rotatedAtMs = nowMs()
  }

  add(ms: number): void {
    this.#rotate()
    this.#current.record(Math.min(HISTOGRAM.highest, Math.max(HISTOGRAM.lowest, Math.round(ms * 1_000))))
  }

  /** Statistics of recent writes. All values are zero if there were no writes. */
  get summary(): SyncsStatus {
    this.#rotate()
    const all = createHistogram(HISTOGRAM)
    all.add(this.#previous)
    all.add(this.#current)
    if (all.count === 0) return { count: 0, medianMs: 0, longestMs: 0 }
    return { count: all.count, medianMs: all.percentile(50) / 1_000, longestMs: all.max / 1_000 }
  }

  #rotate(): void {
    const sinceMs = this.#nowMs() - this.#rotatedAtMs
    if (sinceMs < WINDOW_MS) return
    const old = this.#previous
    this.#previous = this.#current
    this.#current = old
    this.#current.reset()
    if (sinceMs >= 2 * WINDOW_MS) this.#previous.reset()
    this.#rotatedAtMs = this.#nowMs()
  }
}
