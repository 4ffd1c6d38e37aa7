import { loggable } from '../../util/log-text.ts'

const AGAIN_MS = 3_600_000
const REPORTS_MAX = 1_000

/** Passes on why connections fail, which is noticed again and again: each reason once an hour for each address. */
export class Reports {
  readonly #tell: (address: string, why: string) => void
  /** When each report was passed on. */
  readonly #told = new Map<string, number>()

  constructor(tell: (address: string, why: string) => void) {
    this.#tell = tell
  }

  add(address: string, reason: string, nowMs: number = performance.now()): void {
    // It may have names from the certificate of a stranger.
    const why = loggable(reason)
    const report = `${address} ${why}`
    const toldMs = this.#told.get(report)
    if (toldMs !== undefined && nowMs - toldMs < AGAIN_MS) return
    // Any number of strangers may try to connect.
    if (toldMs === undefined && this.#told.size >= REPORTS_MAX) this.#told.clear()
    this.#told.set(report, nowMs)
    this.#tell(address, why)
  }
}
