import { Fifo } from '../shared/fifo.ts'
import type { Layer } from './layers.ts'
import type { Respond, Response } from './requests.ts'

interface WaitingRead {
  readonly respond: Respond
  readonly response: Response
  /** The newest layer that must be chosen before the response is sent; null if there is none. */
  readonly saw: Layer | null
  /** Approximate memory used by the response. */
  readonly bytes: number
  /** The number of reads that arrived before this read. */
  readonly number: number
}

/**
 * Holds responses that are not recorded in a decree: read results and rejections. A response is sent once (1) all the
 * state that it depends on is chosen in this ballot, and (2) this node is confirmed to have still been the leader after
 * the read arrived. The confirmation comes from a heartbeat round that started after the read arrived, or from a chosen
 * slot that was proposed after the read arrived.
 *
 * Reads are numbered in arrival order. Confirming one read confirms all earlier reads, and a later read never waits for
 * an older layer than an earlier read does. The reads that can be answered are therefore always at the front of each
 * queue.
 */
export class WaitingReads {
  /** Reads that must wait for a pending batch (layer) to be chosen. */
  readonly #bound = new Fifo<WaitingRead>()
  /** Reads that only need confirmation that this node is still the leader. */
  readonly #free = new Fifo<WaitingRead>()
  #arrived = 0
  /** The value of `#arrived` after the latest read was added to `#free`. */
  #lastFree = 0
  #bytes = 0
  /** Leadership has been confirmed for all reads with a sequence number below this one. */
  #confirmed = 0
  /** The heartbeat rounds started so far will confirm all reads with a sequence number below this one. */
  #started = 0
  /** Heartbeat rounds in progress, oldest first, each with the number of reads that had arrived when it started. */
  #rounds: { readonly round: number; readonly arrived: number }[] = []

  /** Number of reads that have arrived, including those already answered. */
  get arrived(): number {
    return this.#arrived
  }

  /** Number of waiting reads. */
  get size(): number {
    return this.#bound.length + this.#free.length
  }

  /** Approximate memory used by the waiting responses. */
  get bytes(): number {
    return this.#bytes
  }

  add(respond: Respond, response: Response, saw: Layer | null, bytes = 0): void {
    const read = { respond, response, saw, bytes, number: this.#arrived }
    if (saw === null) this.#free.push(read)
    else this.#bound.push(read)
    this.#bytes += bytes
    this.#arrived += 1
    if (saw === null) this.#lastFree = this.#arrived
  }

  /** Called when a round starts. Remembers which reads the round will confirm. */
  roundStarted(round: number): void {
    if (this.#arrived === this.#started) return
    this.#rounds.push({ round, arrived: this.#arrived })
    this.#started = this.#arrived
  }

  /**
   * Called when a majority has acknowledged `round` without reporting a higher promise. That confirms all earlier
   * rounds too.
   */
  roundConfirmed(round: number): void {
    let first = this.#rounds[0]
    while (first !== undefined && first.round <= round) {
      this.#confirm(first.arrived)
      this.#rounds.shift()
      first = this.#rounds[0]
    }
  }

  /**
   * Called when a slot proposed by this node is chosen. That confirms the `layer.readsBefore` reads that arrived before
   * the proposal.
   */
  layerChosen(layer: Layer): void {
    this.#confirm(layer.readsBefore)
  }

  /** Whether any read needs only a leadership confirmation, and is not covered by a heartbeat round started so far. */
  get hasFree(): boolean {
    return this.#lastFree > Math.max(this.#confirmed, this.#started)
  }

  /** Whether some reads will remain unconfirmed after the rounds in progress finish and `flight` is chosen. */
  isUncovered(flight: Layer | null): boolean {
    return this.size > 0 && this.#arrived > Math.max(this.#confirmed, this.#started, flight?.readsBefore ?? 0)
  }

  /** Whether any waiting read is ready to be answered. */
  get hasNext(): boolean {
    return this.#isCertain(this.#free.first) || this.#isCertain(this.#bound.first)
  }

  /** Removes and returns the next read that is ready to be answered; undefined if there is none yet. */
  next(): WaitingRead | undefined {
    const read = this.#isCertain(this.#free.first)
      ? this.#free.removeFirst()
      : this.#isCertain(this.#bound.first)
        ? this.#bound.removeFirst()
        : undefined
    if (read !== undefined) this.#bytes -= read.bytes
    return read
  }

  /** Removes and returns all waiting reads. Called when this node loses leadership. */
  takeAll(): readonly WaitingRead[] {
    this.#bytes = 0
    return [...this.#bound.takeAll(), ...this.#free.takeAll()]
  }

  #isCertain(read: WaitingRead | undefined): boolean {
    return read !== undefined && read.number < this.#confirmed && (read.saw === null || read.saw.chosen)
  }

  #confirm(count: number): void {
    this.#confirmed = Math.max(this.#confirmed, count)
  }
}
