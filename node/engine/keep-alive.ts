import { type CoreOptions, DEFAULT_OPTIONS, type Message, type NodeId } from '../core/index.ts'
import { TICK_MS } from '../shared/tick.ts'

/** The last heartbeat is resent when the next one is overdue by this many ticks. */
const LATE_TICKS = 2

/**
 * Keeps followers from mistaking a busy leader for a failed one.
 *
 * A long program or a busy event loop can delay new heartbeats, so we resend the previous ones in the meantime.
 * Resending is safe: the protocol tolerates duplicate messages, and never uses a reply to an old heartbeat to confirm a
 * new read.
 *
 * A frozen leader resends nothing and is replaced as usual.
 */
export class KeepAlive {
  readonly #overdueMs: number
  readonly #nowMs: () => number
  readonly #send: (message: Message) => void
  /** The heartbeats of the latest round, by receiver. */
  readonly #heartbeats = new Map<NodeId, Message>()
  #sentAtMs = 0

  constructor(options: Partial<CoreOptions> | undefined, nowMs: () => number, send: (message: Message) => void) {
    this.#overdueMs = ((options?.heartbeatTicks ?? DEFAULT_OPTIONS.heartbeatTicks) + LATE_TICKS) * TICK_MS
    this.#nowMs = nowMs
    this.#send = send
  }

  /** Called for each message that the core sends. Remembers the heartbeats. */
  sent(message: Message): void {
    if (message.body.type !== 'heartbeat') return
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

  /**
   * Called before each round, even if it has no receivers, and when this node is no longer the leader. A removed node
   * learns of its removal only after the heartbeats have stopped.
   */
  clear(): void {
    this.#heartbeats.clear()
  }
}
