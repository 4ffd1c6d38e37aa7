import { Fifo } from '../../shared/fifo.ts'
import type { Respond, Response } from '../requests.ts'
import type { Layer } from './layers.ts'

interface WaitingRead {
  readonly respond: Respond
  readonly response: Response
  /** The newest pending batch that must be chosen before the response is sent; null if there is none. */
  readonly dependsOn: Layer | null
  /** Approximate memory used by the response. */
  readonly bytes: number
  /** The number of reads that arrived before this read. */
  readonly number: number
}

/**
 * Holds back the response to a read until it is safe to send. Reads do not go through Paxos, so we must rule out two
 * dangers:
 *
 * - The read may have seen writes that could still be lost. We wait until those writes are chosen in this leader's
 *   ballot.
 * - Another node may have become the leader. We wait until a majority acknowledges a heartbeat or proposal that was
 *   sent after the read arrived.
 *
 * Responses to rejected requests are held back in the same way.
 *
 * Each read waits in one of two queues. The reads in a queue become ready in arrival order, so we check only the head
 * of each queue.
 */
export class WaitingReads {
  /** Reads that must wait for a pending batch (layer) to be chosen. */
  readonly #dependent = new Fifo<WaitingRead>()
  /** Reads that only need confirmation that this node is still the leader. */
  readonly #independent = new Fifo<WaitingRead>()
  #arrived = 0
  /** The sequence number of the latest read added to the `#independent` queue, plus one. */
  #lastIndependent = 0
  #bytes = 0
  /** Leadership has been confirmed for all reads with a sequence number below this one. */
  #confirmed = 0
  /** The number of reads that had arrived when the latest heartbeat round started. */
  #started = 0
  /** Heartbeat rounds in progress, oldest first, each with the number of reads that had arrived when it started. */
  #rounds: { readonly round: number; readonly arrived: number }[] = []

  /** Number of reads that have arrived, including those already answered. */
  get arrived(): number {
    return this.#arrived
  }

  /** Number of waiting reads. */
  get size(): number {
    return this.#dependent.length + this.#independent.length
  }

  /** Approximate memory used by the waiting responses. */
  get bytes(): number {
    return this.#bytes
  }

  add(respond: Respond, response: Response, dependsOn: Layer | null, bytes = 0): void {
    const read = { respond, response, dependsOn, bytes, number: this.#arrived }
    if (dependsOn === null) this.#independent.push(read)
    else this.#dependent.push(read)
    this.#bytes += bytes
    this.#arrived += 1
    if (dependsOn === null) this.#lastIndependent = this.#arrived
  }

  /** Called when a heartbeat round starts. The round can confirm only the reads that have already arrived. */
  roundStarted(round: number): void {
    if (this.#arrived === this.#started) return
    this.#rounds.push({ round, arrived: this.#arrived })
    this.#started = this.#arrived
  }

  /**
   * Called when a majority has acknowledged a heartbeat round and still accepts this node as the leader. This also
   * confirms all earlier rounds.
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
   * Called when a slot proposed by this node is chosen. This confirms the node's leadership for all reads that arrived
   * before the proposal.
   */
  layerChosen(layer: Layer): void {
    this.#confirm(layer.readsBefore)
  }

  /** Whether some read is waiting only for a new heartbeat round. */
  get hasReadAwaitingRound(): boolean {
    return this.#lastIndependent > Math.max(this.#confirmed, this.#started)
  }

  /**
   * Whether a waiting read needs a new heartbeat round or proposal to confirm our leadership. A round or proposal
   * counts only if it started after the read arrived.
   */
  needsConfirmation(flight: Layer | null): boolean {
    return this.size > 0 && this.#arrived > Math.max(this.#confirmed, this.#started, flight?.readsBefore ?? 0)
  }

  /** Whether any waiting read is ready to be answered. */
  get hasNext(): boolean {
    return this.#isReady(this.#independent.first) || this.#isReady(this.#dependent.first)
  }

  /** Removes and returns the next read that is ready to be answered; undefined if there is none yet. */
  next(): WaitingRead | undefined {
    const read = this.#isReady(this.#independent.first)
      ? this.#independent.removeFirst()
      : this.#isReady(this.#dependent.first)
        ? this.#dependent.removeFirst()
        : undefined
    if (read !== undefined) this.#bytes -= read.bytes
    return read
  }

  /** Removes and returns all waiting reads. Called when this node loses leadership. */
  takeAll(): readonly WaitingRead[] {
    this.#bytes = 0
    return [...this.#dependent.takeAll(), ...this.#independent.takeAll()]
  }

  #isReady(read: WaitingRead | undefined): boolean {
    return read !== undefined && read.number < this.#confirmed && (read.dependsOn === null || read.dependsOn.chosen)
  }

  #confirm(count: number): void {
    this.#confirmed = Math.max(this.#confirmed, count)
  }
}
