import { formatCount } from '../../../proto/util/number-text.ts'
import { Rate } from '../../admin/rate.ts'

interface Point {
  readonly atMs: number
  readonly entries: number
  readonly bytes: number
}

/** Length in ms of the sliding window over which the rate is calculated. */
const WINDOW_MS = 5_000

/** Reports a transfer's rate and estimated remaining time. */
export class Pace {
  readonly #total: number | null
  readonly #entries = new Rate(WINDOW_MS)
  readonly #bytes = new Rate(WINDOW_MS)

  /** `total` is the number of bytes to read; null if it is not known. */
  constructor(total: number | null, nowMs: number) {
    this.#total = total
    this.report({ atMs: nowMs, entries: 0, bytes: 0 })
  }

  /**
   * Returns a progress line such as `12,000 entries, 24,000 a second, 40 %, 2 s left`, or null if it is too soon for
   * another update.
   */
  report({ atMs, entries, bytes }: Point): string | null {
    if (!this.#entries.sample(entries, atMs)) return null
    this.#bytes.sample(bytes, atMs)
    const text = `${formatCount(entries)} entries, ${formatCount(Math.round(this.#entries.perSecond))} a second`
    if (this.#total === null || this.#total === 0) return text
    return this.#bytes.withTimeLeft(`${text}, ${Math.floor((100 * bytes) / this.#total)} %`, this.#total)
  }
}
