import type { Core, Event } from '../core/index.ts'
import type { Distances } from '../distance/index.ts'
import type { Executor } from '../exec/index.ts'
import type { EngineHost } from './host.ts'

/** What `Proposing` needs from the engine. */
export interface ProposingHost extends Pick<EngineHost, 'nowMs' | 'soon' | 'later'> {
  /** Returns the consensus core, or null if the node has stopped or has not joined a cluster yet. */
  core(): Core | null
  /** Whether any node in the cluster is serving a watch. */
  isWatched(): boolean
  /** Passes an event to the consensus core. */
  step(event: Event): void
}

/**
 * Decides when the leader proposes the next batch, and when it sends heartbeats to confirm its leadership before
 * answering reads.
 */
export class Proposing {
  readonly #executor: Executor
  readonly #timing: Distances['timing']
  readonly #host: ProposingHost
  #isDue = false
  #isResting = false
  /** When the delayed batch is due, according to the host's clock (see `#waitsForCallers`). */
  #beginAtMs = 0

  constructor(executor: Executor, timing: Distances['timing'], host: ProposingHost) {
    this.#executor = executor
    this.#timing = timing
    this.#host = host
  }

  /** Called when requests arrive. Defers the proposal, so that requests from the same event loop turn share a batch. */
  proposeSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    this.#host.soon(() => {
      this.#isDue = false
      if (this.#executor.turn(this.#host.nowMs())) this.propose()
      else this.proposeSoon()
    })
  }

  /**
   * Proposes the next batch, if possible. If reads are waiting, also sends heartbeats to confirm that this node is
   * still the leader.
   */
  propose(): void {
    const core = this.#host.core()
    if (core === null) return
    // A slow request has used up the time budget for this event loop turn. Encode and write the batch in the next turn,
    // so that heartbeats can go out first.
    if (this.#executor.isTurnLong) return this.proposeSoon()
    const isNeeded = core.canPropose && core.wantsDecree
    const isReady = core.canPropose && this.#executor.hasBatch
    if (isNeeded || (isReady && !this.#waitsForCallers())) {
      // Broadcasting votes lets followers learn that a slot is chosen without waiting for the leader. This speeds up
      // watches. It also speeds up forwarded requests when the members are far apart.
      const votesToAll = this.#timing.isOn || this.#host.isWatched()
      const batch = this.#executor.takeBatch(isNeeded, votesToAll)
      if (batch !== null) this.#host.step({ type: 'propose', body: batch.body, count: batch.count, votesToAll })
    }
    if (this.#executor.wantsRound && !core.awaitsRound) this.#host.step({ type: 'confirm' })
    if (this.#executor.wantsTurn) this.proposeSoon()
    else this.#resumeAfterRest()
  }

  #resumeAfterRest(): void {
    const { restsUntilMs } = this.#executor
    if (restsUntilMs === null || this.#isResting) return
    this.#isResting = true
    this.#host.later(Math.max(0, restsUntilMs - this.#host.nowMs()), () => {
      this.#isResting = false
      this.proposeSoon()
    })
  }

  /**
   * Returns true and sets a timer if the next batch should be delayed. Clients often send a new request right after a
   * response, and a short delay lets those requests join the batch (see `SlotTiming`).
   */
  #waitsForCallers(): boolean {
    if (!this.#timing.isOn) return false
    const nowMs = this.#host.nowMs()
    const beginAtMs = this.#timing.beginAtMs(nowMs)
    if (beginAtMs <= nowMs) return false
    if (beginAtMs !== this.#beginAtMs) {
      this.#beginAtMs = beginAtMs
      this.#host.later(beginAtMs - nowMs, () => {
        this.#beginAtMs = 0
        this.propose()
      })
    }
    return true
  }
}
