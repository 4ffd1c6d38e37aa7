import { Fifo } from '../shared/fifo.ts'
import type { Layer } from './layers.ts'
import type { Respond, Response } from './requests.ts'

interface WaitingRead {
  readonly respond: Respond
  readonly response: Response
  /** The highest layer for which the response waits; null if there is none. */
  readonly saw: Layer | null
  /** Approximate memory of the response. */
  readonly bytes: number
  /** The number of reads that arrived before this read. */
  readonly number: number
}

/**
 * Holds unrecorded responses: read results and rejections. Each waits for two conditions: (1) everything it depends on
 * is chosen in this ballot; (2) this node was still the leader after the read arrived. Condition 2 is confirmed by a
 * round that started after the read arrived, or when a slot proposed after that is chosen.
 *
 * Reads are numbered in arrival order. A confirmation covers all earlier reads, and among reads that wait for a layer,
 * a later read never depends on less than an earlier one. The reads that can be answered are therefore always at the
 * front of each queue.
 */
export class WaitingReads {
  /** Reads that wait for a layer. */
  readonly #bound = new Fifo<WaitingRead>()
  /** Reads that wait only for a confirmation. */
  readonly #free = new Fifo<WaitingRead>()
  #arrived = 0
  /** The value of `#arrived` after the latest read was added to `#free`. */
  #lastFree = 0
  #bytes = 0
  /** Number of arrived reads that are confirmed. */
  #confirmed = 0
  /** Number of arrived reads that the rounds started so far will confirm. */
  #started = 0
  /** Rounds in progress, ascending, each with the number of reads that had arrived when it started. */
  #rounds: { readonly round: number; readonly arrived: number }[] = []

  /** Number of reads that have arrived, including those already answered. */
  get arrived(): number {
    return this.#arrived
  }

  /** Number of waiting reads. */
  get size(): number {
    return this.#bound.length + this.#free.length
  }

  /** Approximate memory of the waiting responses. */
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

  /** Whether a round that starts now would confirm reads that wait for nothing else. */
  get hasFree(): boolean {
    return this.#lastFree > Math.max(this.#confirmed, this.#started)
  }

  /** Whether some reads will remain unconfirmed after the rounds in progress finish and `flight` is chosen. */
  isUncovered(flight: Layer | null): boolean {
    return this.size > 0 && this.#arrived > Math.max(this.#confirmed, this.#started, flight?.readsBefore ?? 0)
  }

  /** Whether a read may be answered. */
  get hasNext(): boolean {
    return this.#isCertain(this.#free.first) || this.#isCertain(this.#bound.first)
  }

  /** Removes the next read that may be answered; undefined if there is none yet. */
  next(): WaitingRead | undefined {
    const read = this.#isCertain(this.#free.first)
      ? this.#free.removeFirst()
      : this.#isCertain(this.#bound.first)
        ? this.#bound.removeFirst()
        : undefined
    if (read !== undefined) this.#bytes -= read.bytes
    return read
  }

  /** Removes all waiting reads, because this node has lost the leadership. */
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
