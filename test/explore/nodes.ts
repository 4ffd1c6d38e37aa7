import { isMemberOf, type Message, majority } from '../../node/core/index.ts'
import type { Rules } from '../../node/core/rules.ts'
import { Violation } from '../walk/invariants.ts'
import { type Bounds, needsFollowerProgress } from './bounds.ts'
import { type Hash, hashOf } from './hash.ts'
import { applyEvent, createNodeModel, type NodeEvent, type NodeModel, type Outcome } from './local.ts'
import type { MessageTable } from './message-table.ts'
import { IDS, NAMES, type Names, RENAMED } from './names.ts'
import { isDoneWithReads, isObsolete } from './obsolete.ts'
import type { AllowedActions } from './spent.ts'
import { type LocalText, localText } from './texts.ts'

/** A distinct state of one node, together with its cached transitions and hashes. */
export interface NodeState {
  readonly number: number
  readonly local: NodeModel
  readonly text: LocalText
  /** These flags determine which actions the node can take, apart from receiving messages. */
  readonly canPropose: boolean
  readonly canStand: boolean
  readonly isLeading: boolean
  readonly isLeader: boolean
  readonly canAsk: boolean
  /**
   * Cached transitions from this state. `byMessageId[n]` is the result of delivering the message with id `n`. `byKey`
   * holds the results of all other actions.
   */
  readonly byMessageId: (Transition | undefined)[]
  readonly byKey: Map<number, Transition>
  /** The cached results of `Nodes.reactionTo` for this state, indexed by message id. */
  readonly reactions: (Reaction | undefined)[]
  /**
   * Cached variants of this state that differ only in their `AllowedActions`. For example, when the search reaches its
   * limit on elections, each node switches to a variant that cannot start an election.
   */
  readonly withAhead: Map<string, NodeState>
  /** The state's hash under each permutation of the node names, computed on demand. */
  readonly hashes: (Hash | undefined)[]
}

/**
 * How a node reacts to a message:
 * - `dead`: the message is obsolete (see `obsolete.ts`) and can be dropped.
 * - `ignored`: the message has no effect in this state.
 * - `answered`: the node responds without changing state, either immediately or after a pending write completes.
 * - `change`: the message changes the node's state.
 */
export type Reaction = 'dead' | 'ignored' | 'answered' | 'change'

/** The result of applying an event to a node state. */
export interface Transition {
  readonly next: NodeState
  /** The ids of the sent messages (see `MessageTable`), in ascending order. */
  readonly sent: readonly number[]
  readonly outcome: Outcome
  /** The invariant violation that this event caused, or null. Covers only invariants that involve a single node. */
  readonly violation: string | null
  /** Whether the node's state is unchanged. */
  readonly isPure: boolean
  /**
   * The ids of the newly queued messages, which the node will send after its pending disk write completes. Null if no
   * messages were queued, or if the node's state also changed in another way.
   */
  readonly queuedMessageIds: readonly number[] | null
}

/**
 * Interns node states and caches their transitions. The effect of an event depends only on the node's state, so the
 * real core runs only once per state and event, no matter how many cluster states include that node state.
 */
export class Nodes {
  readonly #bounds: Bounds
  readonly #rules: Rules
  readonly #messages: MessageTable
  readonly #all: NodeState[] = []
  readonly #byText = new Map<string, NodeState>()
  transitions = 0
  /** Called when the search discards `twin` as a duplicate of the known `state`. */
  onFold: ((state: NodeState, twin: NodeModel) => void) | null = null

  constructor(bounds: Bounds, rules: Rules, messages: MessageTable) {
    this.#bounds = bounds
    this.#rules = rules
    this.#messages = messages
  }

  get size(): number {
    return this.#all.length
  }

  at(number: number): NodeState {
    return this.#all[number] as NodeState
  }

  initial(): NodeState[] {
    return IDS.map((_, index) => this.intern(createNodeModel(index, this.#bounds, this.#rules)))
  }

  hash(state: NodeState, renaming: number): Hash {
    const known = state.hashes[renaming]
    if (known !== undefined) return known
    const hash = hashOf(joined(localText(state.local, RENAMED[renaming] as Names)))
    state.hashes[renaming] = hash
    return hash
  }

  intern(local: NodeModel): NodeState {
    const text = localText(local, NAMES)
    const key = joined(text)
    const known = this.#byText.get(key)
    if (known !== undefined) {
      this.onFold?.(known, local)
      return known
    }
    const { state } = local.core
    const { phase } = state
    const created: NodeState = {
      number: this.#all.length,
      local,
      text,
      canPropose: local.core.canPropose && phase.type === 'leading' && phase.chosen < this.#bounds.slots,
      // Any member can start an election, except the leader of a single-node cluster.
      canStand: isMemberOf(state.config, state.id) && (phase.type !== 'leading' || majority(phase.ruling) > 1),
      isLeading: phase.type === 'leading',
      isLeader: local.core.role === 'leader',
      canAsk:
        phase.type === 'follower' &&
        state.sync === null &&
        state.leader !== null &&
        state.marks.complete < state.knownChosen,
      byMessageId: [],
      byKey: new Map(),
      reactions: [],
      withAhead: new Map(),
      hashes: [hashOf(key)],
    }
    this.#all.push(created)
    this.#byText.set(key, created)
    return created
  }

  /**
   * Builds a `NodeState` for `twin`, which the search discarded as a duplicate of `state`. The result has no cached
   * transitions, so `audit.ts` can use it to check that the two states really behave alike.
   */
  withTwin(state: NodeState, twin: NodeModel): NodeState {
    return { ...state, local: twin, byMessageId: [], byKey: new Map(), reactions: [], withAhead: new Map() }
  }

  withAhead(state: NodeState, ahead: AllowedActions): NodeState {
    const key = `${ahead.ballots} ${ahead.reads} ${ahead.syncs}`
    const known = state.withAhead.get(key) ?? this.intern({ ...state.local, ahead })
    state.withAhead.set(key, known)
    return known
  }

  reactionTo(state: NodeState, messageId: number): Reaction {
    const known = state.reactions[messageId]
    if (known !== undefined) return known
    const reaction = this.#classify(state, messageId)
    state.reactions[messageId] = reaction
    return reaction
  }

  #classify(state: NodeState, messageId: number): Reaction {
    const { isPure, queuedMessageIds, sent } = this.receive(state, messageId)
    if (isPure && sent.length === 0) return isObsolete(this.#messages.at(messageId), state.local) ? 'dead' : 'ignored'
    return isPure || queuedMessageIds !== null ? 'answered' : 'change'
  }

  receive(state: NodeState, messageId: number): Transition {
    const known = state.byMessageId[messageId]
    if (known !== undefined) return known
    const message = this.#messages.at(messageId)
    const transition = this.#run(state, { type: 'deliver', message })
    // Ignore a heartbeat response unless a read or a membership change may need it. In the explorer, a leader never
    // steps down because of missing responses.
    const isIrrelevant =
      !needsFollowerProgress(this.#bounds) &&
      message.body.type === 'heartbeatAck' &&
      isDoneWithReads(state.local) &&
      transition.next.isLeading &&
      transition.sent.length === 0 &&
      transition.violation === null
    const effective = isIrrelevant ? asNoOp(state, transition) : transition
    state.byMessageId[messageId] = effective
    return effective
  }

  /**
   * Applies an event other than a message delivery, and caches the transition.
   *
   * @param key the cache key, which must be unique among the events possible in `state`
   */
  apply(state: NodeState, key: number, happening: () => NodeEvent): Transition {
    const known = state.byKey.get(key)
    if (known !== undefined) return known
    const what = happening()
    const transition = this.#run(state, what)
    const { core, firstNonce } = transition.next.local
    // A new leader can ask its peers for missing data on every tick, which would make the search infinite. Ignore any
    // tick that would take the number of such requests above `bounds.questions`.
    const asks = core.state.nonce > state.local.core.state.nonce
    const isTooMuch = what.type === 'tick' && asks && core.state.nonce - firstNonce > this.#bounds.questions
    const allowed = isTooMuch && transition.violation === null ? asNoOp(state, transition) : transition
    state.byKey.set(key, allowed)
    return allowed
  }

  #run(state: NodeState, happening: NodeEvent): Transition {
    this.transitions += 1
    let outcome: Outcome
    try {
      outcome = applyEvent(state.local, happening, this.#bounds, this.#rules)
    } catch (error) {
      if (!(error instanceof Violation)) throw error
      const nothing: Outcome = {
        local: state.local,
        sent: [],
        votes: [],
        merges: [],
        wins: [],
        answered: 0,
        isDismissed: false,
      }
      return {
        next: state,
        sent: [],
        outcome: nothing,
        violation: error.message,
        isPure: false,
        queuedMessageIds: null,
      }
    }
    const next = this.intern(outcome.local)
    const sent = this.#messageIds(outcome.sent)
    return {
      next,
      sent,
      outcome,
      violation: null,
      isPure: next.number === state.number,
      queuedMessageIds: this.#newlyQueued(state, next),
    }
  }

  #newlyQueued(before: NodeState, after: NodeState): readonly number[] | null {
    if (before.number === after.number || before.text.rest !== after.text.rest) return null
    if (before.text.waiting.some((line) => !after.text.waiting.includes(line))) return null
    const [old, all] = [before, after].map(({ local }) =>
      this.#messageIds(local.core.state.waiting.flatMap(({ messages }) => messages)),
    )
    return (all ?? []).filter((messageId) => !old?.includes(messageId))
  }

  /** Interns the messages and returns their ids, deduplicated and in ascending order. */
  #messageIds(messages: readonly Message[]): number[] {
    return [...new Set(messages.map((message) => this.#messages.intern(message)))].sort((a, b) => a - b)
  }
}

/** Turns a transition into a no-op, in which the node stays in `state` and sends nothing. */
function asNoOp(state: NodeState, transition: Transition): Transition {
  return { ...transition, next: state, sent: [], isPure: true, queuedMessageIds: null }
}

function joined({ rest, waiting }: LocalText): string {
  return `${rest}|${waiting.join(';')}`
}
