import { setTimeout as pause } from 'node:timers/promises'
import { clusterHasNoLeader } from './errors.ts'
import { LIMITS } from './limits.ts'

/** The interval for polling whether the node has a leader, in ms. */
const POLL_MS = 100
/** How long a health check waits for a leader change to finish, in ms. */
const HEALTH_MS = 500

/** Tracks whether the node has a leader. Used by health checks and by calls with the header `hasleader: true`. */
export class Leadership {
  readonly #leaderlessMs: Int32Array
  readonly #listeners = new Set<() => void>()
  #timer: NodeJS.Timeout | undefined

  /**
   * `leaderlessMs` holds how long the node has been without a leader. The node updates it through shared memory (see
   * `ServingOptions`).
   */
  constructor(leaderlessMs: Int32Array = new Int32Array(1)) {
    this.#leaderlessMs = leaderlessMs
  }

  /** Throws an `EtcdError` if the node has had no leader for longer than an election takes. */
  check(): void {
    if (this.#isLost()) throw clusterHasNoLeader()
  }

  /**
   * Calls `listener` when the node has had no leader for longer than an election takes. The call repeats every
   * `POLL_MS` until a leader appears. Returns an unsubscribe function, which must eventually be called.
   */
  onLost(listener: () => void): () => void {
    this.#listeners.add(listener)
    this.#timer ??= setInterval(() => {
      if (this.#isLost()) for (const each of this.#listeners) each()
    }, POLL_MS).unref()
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      clearInterval(this.#timer)
      this.#timer = undefined
    }
  }

  /** Whether the node knows a leader, or learns of one within `HEALTH_MS`. */
  async hasLeader(): Promise<boolean> {
    for (let waitedMs = 0; Atomics.load(this.#leaderlessMs, 0) > 0; waitedMs += POLL_MS) {
      if (waitedMs >= HEALTH_MS) return false
      await pause(POLL_MS)
    }
    return true
  }

  #isLost(): boolean {
    return Atomics.load(this.#leaderlessMs, 0) >= LIMITS.leaderlessMs
  }
}
