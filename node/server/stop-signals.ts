/**
 * Catches SIGTERM and SIGINT from the moment it is constructed. In a container, PID 1 ignores signals that have no
 * handler. Without this class, a signal during startup would be lost, and the container would be killed after its grace
 * period.
 */
export class StopSignals {
  #early: NodeJS.Signals[] = []
  #onSignal: (signal: NodeJS.Signals) => void = (signal) => this.#early.push(signal)

  constructor() {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => this.#onSignal(signal))
  }

  /** Calls `handler` for each signal, starting with those that have already arrived. */
  listen(handler: (signal: NodeJS.Signals) => void): void {
    this.#onSignal = handler
    for (const signal of this.#early) handler(signal)
    this.#early = []
  }
}
