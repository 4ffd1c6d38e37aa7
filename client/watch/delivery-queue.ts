import { setImmediate } from '../../proto/util/timers.ts'

/** Delivers one batch to a reader. Returns the batch's size in bytes. `nowMs` comes from `performance.now()`. */
export type Delivery = (nowMs: number) => number

/**
 * The delivery budget for one turn of the event loop. A time limit alone is not enough: handing over a batch is quick,
 * and the application does the real work afterwards. The byte limit bounds that work.
 */
const TURN_MS_MAX = 5
const TURN_BYTES_MAX = 256 * 1024
/** Each time this many bytes arrive within one turn of the event loop, we reset the two limits above. */
const RENEWAL_BYTES = 64 * 1024

interface Turn {
  readonly startMs: number
  /** The number of bytes delivered to readers in this turn. */
  bytes: number
  arrivedBytes: number
}

/**
 * Delivers watch batches to the application in FIFO order, spread over several turns of the event loop.
 *
 * Without pacing, a busy application would keep us from reading our sockets. Changes would then queue up in the
 * network, where we cannot merge them.
 */
export class DeliveryQueue {
  readonly #queue: Delivery[] = []
  /** How much of this turn's budget has been spent. Null until the turn's first delivery. */
  #turn: Turn | null = null
  #isDelivering = false

  /** Runs the delivery immediately if this turn's budget allows, and otherwise in a later turn. */
  add(delivery: Delivery): void {
    // Start delivering only if the queue was empty. A non-empty queue means that the budget is used up, and delivery is
    // already scheduled for the next turn of the event loop.
    if (this.#queue.push(delivery) === 1 && !this.#isDelivering) this.#deliver()
  }

  /**
   * Records that a batch has arrived. Each time `RENEWAL_BYTES` bytes have arrived, we reset the delivery budget for
   * the current turn of the event loop. The reset lets a fast application keep up with a large burst of changes.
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
