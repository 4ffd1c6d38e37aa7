import { type EventLoop, rest } from '../../shared/event-loop.ts'
import type { RunWriter } from './run-writer.ts'
import type { Settings } from './settings.ts'

/** Handling a row takes as long as handling about this many more bytes. */
const ROW_COST_BYTES = 64

/** Divides one job into turns of the event loop, so that it can share a thread. */
export class Turns {
  readonly #loop: EventLoop
  readonly #turnBytes: number
  readonly #restMs: number
  readonly #signal: AbortSignal | undefined
  #bytes = 0

  constructor(loop: EventLoop, { turnBytes, restMs }: Settings, isUrgent: boolean, signal?: AbortSignal) {
    this.#loop = loop
    this.#turnBytes = turnBytes
    this.#restMs = isUrgent ? 0 : restMs
    this.#signal = signal
  }

  /** Counts a row or a block. Returns true if the caller should now call `pause`. */
  charge(bytes: number): boolean {
    this.#bytes += bytes + ROW_COST_BYTES
    return this.#bytes >= this.#turnBytes
  }

  /** Rejects if the job has been aborted. */
  async pause(output?: RunWriter): Promise<void> {
    this.#bytes = 0
    await output?.syncIfDue()
    await rest(this.#restMs, this.#loop)
    this.#signal?.throwIfAborted()
  }
}
