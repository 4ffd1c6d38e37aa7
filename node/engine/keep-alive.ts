import { type CoreOptions, DEFAULT_OPTIONS, type Message, type NodeId } from '../core/index.ts'
import { TICK_MS } from '../shared/tick.ts'

/** The last heartbeat is resent when the next one is overdue by this many ticks. */
const LATE_TICKS = 2

/**
 * Keeps followers from mistaking a busy leader for a failed one. Heartbeats are driven by ticks, and a node gets at
 * most two ticks per turn of the event loop and none while a program runs. When heartbeats are overdue, this class
 * resends the previous ones.
 *
 * That is safe: the network may duplicate messages anyway, and an old round number confirms no new reads. A leader that
 * is frozen, or hangs anywhere but in a program, still falls silent and is replaced.
 */
export class KeepAlive {
  readonly #overdueMs: number
  readonly #nowMs: () => number
  readonly #send: (message: Message) => void
  /** The heartbeats of the latest round, by receiver. */
  readonly #heartbeats = new Map<NodeId, Message>()
  #round = 0
  #sentAtMs = 0

  constructor(options: Partial<CoreOptions> | undefined, nowMs: () => number, send: (message: Message) => void) {
    this.#overdueMs = ((options?.heartbeatTicks ?? DEFAULT_OPTIONS.heartbeatTicks) + LATE_TICKS) * TICK_MS
    this.#nowMs = nowMs
    this.#send = send
  }

  /** Called for each message that the core sends. Remembers the heartbeats. */
  sent(message: Message): void {
    if (message.body.type !== 'heartbeat') return
    if (message.body.round !== this.#round) this.#heartbeats.clear()
    this.#round = message.body.round
    this.#heartbeats.set(message.to, message)
    this.#sentAtMs = this.#nowMs()
  }

  /**
   * Resends the latest heartbeats if new ones are overdue. This method does not use the core, so it is safe to call
   * while the core is handling an event.
   */
  check(): void {
    if (this.#heartbeats.size === 0 || this.#nowMs() - this.#sentAtMs < this.#overdueMs) return
    this.#sentAtMs = this.#nowMs()
    for (const message of this.#heartbeats.values()) this.#send(message)
  }

  /** Called when this node is no longer the leader. */
  stop(): void {
    this.#heartbeats.clear()
  }
}
