import { type CoreOptions, DEFAULT_OPTIONS, type Message, type NodeId } from '../core/index.ts'
import { TICK_MS } from '../shared/tick.ts'

/** The last heartbeat is resent when the next one is overdue by this many ticks. */
const LATE_TICKS = 2

/**
 * Resends a leader's latest heartbeats when the next ones are overdue, so that followers do not mistake a busy leader
 * for a failed one. The core schedules heartbeats by counting ticks, and a busy node falls behind in that count: it
 * gets at most two ticks per turn of the event loop, and none while a program runs.
 *
 * Resending is safe, because the network may duplicate any message anyway. A resent heartbeat confirms no reads,
 * because it carries an old round number. Resending does not hide real failures either: a leader that is frozen, or
 * stuck outside of a program, sends nothing and is replaced as usual.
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
