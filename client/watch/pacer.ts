import { setImmediate } from '../../proto/util/timers.ts'

/** Delivers one batch to a reader and returns its size in bytes. `nowMs` comes from `performance.now()`. */
export type Delivery = (nowMs: number) => number

/**
 * The delivery budget for one turn of the event loop. A time limit alone is not enough, because readers only run after
 * all deliveries that are due have been made.
 */
const TURN_MS_MAX = 5
const TURN_BYTES_MAX = 256 * 1024
/** The budget is reset within a turn each time this many bytes of batches have arrived. */
const RENEWAL_BYTES = 64 * 1024

interface Turn {
  readonly startMs: number
  /** The bytes delivered (`bytes`) and received (`arrivedBytes`) in this turn. */
  bytes: number
  arrivedBytes: number
}

/**
 * Spreads deliveries over turns of the event loop, first come, first served. Otherwise busy readers would keep the library from
 * reading its sockets. Changes would then queue up in the network, where they can be neither noticed nor merged.
 */
export class Pacer {
  readonly #queue: Delivery[] = []
  /** Null if nothing has been delivered in this turn. */
  #turn: Turn | null = null
  #isDelivering = false

  /** Runs the delivery immediately if this turn's budget allows, and otherwise in a later turn. */
  add(delivery: Delivery): void {
    // If the queue was not empty, this turn's budget is used up and the next turn is already scheduled.
    if (this.#queue.push(delivery) === 1 && !this.#isDelivering) this.#deliver()
  }

  /**
   * Records the arrival of a batch, and resets the budget every `RENEWAL_BYTES`. A single turn can read megabytes from
   * the sockets, so without the reset even fast readers would fall behind.
   */
  arrived(bytes: number, nowMs: number): void {
    if (this.#turn === null) return
    this.#turn.arrivedBytes += bytes
    if (this.#turn.arrivedBytes < RENEWAL_BYTES) return
    this.#turn = { startMs: nowMs, bytes: 0, arrivedBytes: 0 }
    this.#deliver()
  }

  #deliver(): void {
    this.#isDelivering = true
    while (this.#queue.length > 0) {
      const nowMs = performance.now()
      this.#turn ??= this.#beginTurn(nowMs)
      if (this.#turn.bytes >= TURN_BYTES_MAX || nowMs - this.#turn.startMs >= TURN_MS_MAX) break
      this.#turn.bytes += this.#queue.shift()?.(nowMs) ?? 0
    }
    this.#isDelivering = false
  }

  #beginTurn(startMs: number): Turn {
    setImmediate(() => {
      this.#turn = null
      this.#deliver()
    })
    return { startMs, bytes: 0, arrivedBytes: 0 }
  }
}
