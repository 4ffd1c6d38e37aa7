interface Point {
  readonly atMs: number
  readonly entries: number
  readonly bytes: number
}

/** Length in ms of the sliding window over which the rate is calculated. */
const WINDOW_MS = 5_000
/** The minimum interval between progress updates, in ms. */
const REPORT_INTERVAL_MS = 250

/** Reports a transfer's rate and estimated remaining time. */
export class Pace {
  readonly #total: number | null
  #points: Point[] = []

  /** `total` is the number of bytes to read; null if it is not known. */
  constructor(total: number | null, nowMs: number) {
    this.#total = total
    this.#points = [{ atMs: nowMs, entries: 0, bytes: 0 }]
  }

  /**
   * Returns a progress line such as `12,000 entries, 24,000 a second, 40 %, 2 s left`, or null if it is too soon for
   * another update.
   */
  report(now: Point): string | null {
    const last = this.#points.at(-1)
    if (last === undefined || now.atMs - last.atMs < REPORT_INTERVAL_MS) return null
    const recent = this.#points.filter(({ atMs }) => now.atMs - atMs <= WINDOW_MS)
    const [first = last] = recent
    this.#points = [...recent, now]
    const seconds = (now.atMs - first.atMs) / 1_000
    const rate = Math.round((now.entries - first.entries) / seconds)
    const parts = [`${formatCount(now.entries)} entries`, `${formatCount(rate)} a second`]
    if (this.#total !== null && this.#total > 0) {
      parts.push(`${Math.floor((100 * now.bytes) / this.#total)} %`)
      const bytesPerSecond = (now.bytes - first.bytes) / seconds
      if (bytesPerSecond > 0) parts.push(`${timeText((this.#total - now.bytes) / bytesPerSecond)} left`)
    }
    return parts.join(', ')
  }
}

/**
 * Formats an integer with thousands separators. Avoids `toLocaleString`, whose first call takes a tenth of a second.
 */
export function formatCount(number: number): string {
  return String(number).replace(/\B(?=(\d{3})+$)/g, ',')
}

function timeText(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`
  return seconds < 5_400 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3_600).toFixed(1)} h`
}
