/**
 * Hashes the events of a simulation run, to check that two runs with the same seed behave identically. Can also output
 * each event as a line of text.
 */
export class EventLog {
  readonly #trace: ((line: string) => void) | null
  // The two halves of a 64-bit hash. Each half uses a different variant of FNV-1a.
  #low = 0x811c9dc5
  #high = 0x050c5d1f

  /** `trace` is called with every line. Pass null to disable tracing. */
  constructor(trace: ((line: string) => void) | null) {
    this.#trace = trace
  }

  add(atMs: number, what: string): void {
    const line = `${atMs.toFixed(3)} ${what}`
    let low = this.#low
    let high = this.#high
    for (let index = 0; index < line.length; index += 1) {
      const unit = line.charCodeAt(index)
      low = Math.imul(low ^ unit, 0x01000193)
      high = Math.imul(high ^ unit, 0x01000193) ^ (low >>> 15)
    }
    this.#low = low
    this.#high = high
    this.#trace?.(line)
  }

  /** The hash of all events so far, as 16 hexadecimal digits. */
  get hash(): string {
    return [this.#high, this.#low].map((lane) => (lane >>> 0).toString(16).padStart(8, '0')).join('')
  }
}
