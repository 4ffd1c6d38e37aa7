import { isatty } from 'node:tty'

/**
 * Catches SIGTERM and SIGINT during startup, and queues them until `listen` is called. This matters in a container,
 * where PID 1 ignores signals that have no handler. The server would miss an early stop signal, and the container
 * runtime would eventually kill it.
 */
export class StopSignals {
  #early: NodeJS.Signals[] = []
  #onSignal: (signal: NodeJS.Signals) => void = (signal) => this.#early.push(signal)

  constructor() {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => this.#onSignal(signal))
    // Log rotation sends SIGHUP. In a terminal, the signal means that the window was closed, and still stops the node.
    if (!isatty(1)) process.on('SIGHUP', () => undefined)
  }

  /** Calls `handler` for each signal, starting with those that have already arrived. */
  listen(handler: (signal: NodeJS.Signals) => void): void {
    this.#onSignal = handler
    for (const signal of this.#early) handler(signal)
    this.#early = []
  }
}
