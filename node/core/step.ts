import type { Effects, Notice, Role, Write } from './effects.ts'
import type { Message, MessageBody } from './messages.ts'
import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'
import { isMemberOf, membersAndLearner, type NodeId } from './types.ts'

/** The context for handling one event. It gives access to the core's state and collects the resulting effects. */
export class Step {
  readonly state: State
  readonly options: CoreOptions
  readonly rules: Rules
  readonly #writes: Write[] = []
  readonly #send: Message[] = []
  readonly #afterDurable: Message[] = []
  readonly #toSelf: Message[] = []
  readonly #notices: Notice[] = []
  #hasToken = false

  constructor(state: State, options: CoreOptions, rules: Rules) {
    this.state = state
    this.options = options
    this.rules = rules
  }

  /** Adds a write to this step's atomic batch. The caller has already updated the in-memory state. */
  persist(write: Write): void {
    this.#writes.push(write)
  }

  /**
   * Sends a message without waiting for the disk. If the message depends on a write that may not be durable yet, even a
   * write from an earlier step, use `sendWhenDurable` instead.
   */
  send(to: NodeId, body: MessageBody): void {
    this.#post(this.#send, to, body)
  }

  /**
   * Sends a message once the writes of this step and all earlier steps are durable. A node may send a message to
   * itself. For example, that is how a leader votes for its own proposal.
   */
  sendWhenDurable(to: NodeId, body: MessageBody): void {
    this.#post(this.#afterDurable, to, body)
  }

  /** Sends a message to all other members, and to the node that is joining, if there is one. */
  broadcast(body: MessageBody): void {
    for (const { id } of membersAndLearner(this.state.config)) if (id !== this.state.id) this.send(id, body)
  }

  /** Sends a message from the leader to all its followers. */
  sendToFollowers(phase: Leading, body: MessageBody): void {
    for (const id of phase.followers.keys()) this.send(id, body)
  }

  notice(notice: Notice): void {
    this.#notices.push(notice)
  }

  setRole(role: Role, leader: NodeId | null): void {
    if (this.state.role === role && this.state.leader === leader) return
    this.state.role = role
    this.state.leader = leader
    this.notice({ type: 'role', role, leader })
  }

  isMember(id: NodeId): boolean {
    return isMemberOf(this.state.config, id)
  }

  /** Sends messages that were held back until a write became durable. */
  release(messages: readonly Message[]): void {
    for (const message of messages) this.#dispatch(message)
  }

  /**
   * Dequeues the next message that this node sent to itself, or returns undefined if there is none. Handling the
   * message may enqueue more.
   */
  nextToSelf(): Message | undefined {
    this.#assignWriteToken()
    return this.#toSelf.shift()
  }

  finish(): Effects {
    const { state } = this
    if (this.#hasToken) state.waiting.push({ token: state.token, complete: state.marks.complete, messages: [] })
    return {
      persist: this.#hasToken ? { token: state.token, writes: this.#writes } : null,
      send: this.#send,
      notices: this.#notices,
    }
  }

  /**
   * Assigns this step's writes a sequence number, called a token. Messages passed to `sendWhenDurable` are held back
   * until the host reports that those writes are durable.
   */
  #assignWriteToken(): void {
    const { state } = this
    if (this.#writes.length > 0 && !this.#hasToken) {
      this.#hasToken = true
      state.token += 1
    }
    if (this.#afterDurable.length === 0) return
    const messages = this.#afterDurable.splice(0)
    if (state.durableToken === state.token) for (const message of messages) this.#dispatch(message)
    else state.waiting.push({ token: state.token, complete: state.durableComplete, messages })
  }

  #post(box: Message[], to: NodeId, body: MessageBody): void {
    box.push({ cluster: this.state.config.cluster, from: this.state.id, to, body })
  }

  #dispatch(message: Message): void {
    if (message.to === this.state.id) this.#toSelf.push(message)
    else this.#send.push(message)
  }
}
