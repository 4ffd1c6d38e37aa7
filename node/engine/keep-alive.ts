import { type CoreOptions, DEFAULT_OPTIONS, type Message, type NodeId } from '../core/index.ts'
import { TICK_MS } from '../shared/tick.ts'

/** A heartbeat is repeated when the next one is this many ticks late. */
const LATE_TICKS = 2

/**
 * Repeats a leader's latest heartbeats when the next ones are overdue. The core counts ticks, and a busy node gets at
 * most two ticks per turn of the event loop, and none while a program runs. Without the repetitions, followers would
 * suspect a leader that is merely busy.
 *
 * The network may duplicate any message, so a repetition cannot harm safety. It confirms no reads, because its round is
 * old. A leader that is frozen, or stuck outside of a program, sends nothing and is replaced as usual.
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

  /** Repeats the heartbeats if they are overdue. It does not call the core, so it is safe in the middle of a step. */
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
