import type { Config, Core, NodeId } from '../core/index.ts'
import type { Response } from '../exec/requests.ts'
import type { PeerMessage } from '../peer/index.ts'
import type { Measurements } from './exporter.ts'

/**
 * The limit for a plausible round-trip time. Longer measurements are discarded. They can occur if a peer answers a ping
 * that we sent before restarting, because a restart resets our clock.
 */
const ROUND_TRIP_MS_MAX = 60_000

/**
 * Derives metrics from the messages that a node receives and from the state of its consensus core. A node has an
 * observer only if metrics are enabled.
 */
export class Observer {
  readonly #measurements: Measurements
  readonly #nowMs: () => number
  /** The proposed slot that is not yet known to be chosen, and the time at which it was proposed. */
  #proposed: { readonly slot: number; readonly sinceMs: number } | null = null
  /** The ballot counter of the last election that this node won. */
  #lastWonBallot = 0
  /** The leader that has asked this node to take over. */
  #predecessor: NodeId | null = null

  /** `nowMs` must be the monotonic clock that the node's pings use. */
  constructor(to: Measurements, nowMs: () => number = () => performance.now()) {
    this.#measurements = to
    this.#nowMs = nowMs
  }

  /** Records a program's response, sent `ms` after the program arrived. */
  recordResponse(response: Response, ms: number): void {
    this.#measurements.transaction(outcomeOf(response), ms)
  }

  /**
   * Inspects a message from a peer to detect handoffs and measure ping round trips. `config` is the cluster's
   * membership, or null if the membership is not known yet.
   */
  recordMessage(message: PeerMessage, config: Config | null): void {
    if (message.type === 'core' && message.message.body.type === 'handoff') this.#predecessor = message.message.from
    if (message.type !== 'ping' || message.ping.response === null) return
    const { from, sentAtUs } = message.ping
    const peer = config?.members.find(({ id }) => id === from)
    const ms = this.#nowMs() - sentAtUs / 1_000
    if (peer !== undefined && ms >= 0 && ms < ROUND_TRIP_MS_MAX) this.#measurements.roundTrip(peer.address, ms)
  }

  /**
   * Records the elections that this node wins, and how long its proposals take to be chosen. Must be called after each
   * event that may have changed the core's state.
   */
  observe(core: Core | null): void {
    const { phase, leader = null } = core?.state ?? {}
    if (phase?.type !== 'leading') {
      this.#proposed = null
      // A different node became the leader, so our next election win must not count as a handoff.
      if (leader !== null && leader !== this.#predecessor) this.#predecessor = null
      return
    }
    if (phase.stage === 'established' && phase.ballot.counter !== this.#lastWonBallot) {
      this.#lastWonBallot = phase.ballot.counter
      this.#measurements.leading(this.#predecessor !== null)
      this.#predecessor = null
    }
    if (this.#proposed !== null && phase.chosen >= this.#proposed.slot) {
      this.#measurements.slot(this.#nowMs() - this.#proposed.sinceMs)
      this.#proposed = null
    }
    if (this.#proposed === null && phase.inFlight !== null) {
      this.#proposed = { slot: phase.inFlight.slot, sinceMs: this.#nowMs() }
    }
  }
}

function outcomeOf(response: Response): string {
  switch (response.type) {
    case 'redirect':
      return 'redirected'
    case 'failed':
      return response.code
    default:
      return response.type
  }
}
