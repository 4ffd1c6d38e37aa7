/**
 * Catches SIGTERM and SIGINT as soon as it is constructed. The first process of a container ignores signals that it has
 * no handler for, so an early signal would be lost, and the container would be killed after its grace period.
 */
export class StopSignals {
  #early: NodeJS.Signals[] = []
  #onSignal: (signal: NodeJS.Signals) => void = (signal) => this.#early.push(signal)

  constructor() {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => this.#onSignal(signal))
  }

  /** Calls `hear` for each signal, starting with those that have already arrived. */
  listen(hear: (signal: NodeJS.Signals) => void): void {
    this.#onSignal = hear
    for (const signal of this.#early) hear(signal)
    this.#early = []
  }
}
