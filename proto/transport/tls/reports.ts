import { loggable } from '../../util/log-text.ts'

const REPORT_INTERVAL_MS = 3_600_000
const REPORTS_MAX = 1_000

/** Throttles reports of recurring connection failures to one per hour for each address and reason. */
export class ThrottledReporter {
  readonly #report: (address: string, why: string) => void
  /** When each report was last emitted. */
  readonly #reportedAt = new Map<string, number>()

  constructor(report: (address: string, why: string) => void) {
    this.#report = report
  }

  add(address: string, reason: string, nowMs: number = performance.now()): void {
    // Sanitize the reason, because it may contain names from an untrusted certificate.
    const why = loggable(reason)
    const report = `${address} ${why}`
    const reportedMs = this.#reportedAt.get(report)
    if (reportedMs !== undefined && nowMs - reportedMs < REPORT_INTERVAL_MS) return
    // Limit the map's size, because any number of unknown hosts may try to connect.
    if (reportedMs === undefined && this.#reportedAt.size >= REPORTS_MAX) this.#reportedAt.clear()
    this.#reportedAt.set(report, nowMs)
    this.#report(address, why)
  }
}
