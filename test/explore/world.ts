import type { Rules } from '../../node/core/rules.ts'
import { fail, Violation } from '../walk/invariants.ts'
import { type Action, actionsOf, delivery, eventOf, keyOf, kindOf, messageIdOf, nodeOf } from './actions.ts'
import type { Bounds } from './bounds.ts'
import { type Hash, mix } from './hash.ts'
import { Histories, type History } from './histories.ts'
import { checkStep } from './judge.ts'
import { MessageTable } from './message-table.ts'
import { configOf, IDS } from './names.ts'
import { type NodeState, Nodes, type Transition } from './nodes.ts'
import { ahead, NOTHING_SPENT, pack, type Spent, spend, unpack } from './spent.ts'
import { Symmetry } from './symmetry.ts'
import type { Int32List } from './visited.ts'

/** A state of the whole cluster. */
export interface World {
  readonly nodes: readonly NodeState[]
  readonly history: History
  readonly spent: Spent
  /**
   * For each node, the ids of all messages ever sent to it, in ascending order. A message may be delivered at any time,
   * repeatedly, or never. This models a network that reorders, duplicates and loses messages.
   *
   * As a shortcut, a message is delivered immediately if its only effect is to send or queue a response. No behaviour
   * is lost, because the network can still delay or drop that response.
   */
  readonly inboxes: readonly Inbox[]
}

interface Inbox {
  readonly messageIds: readonly number[]
  /** The combined hash of the inbox's messages, before any nodes are renamed for symmetry reduction. */
  readonly hash: Hash
}

const EMPTY: Inbox = { messageIds: [], hash: { high: 0, low: 0 } }

/**
 * A message delivery that is not a separate step in the search. If a message only triggers a response, the explorer
 * delivers it as part of the current step (see `World.inboxes`).
 */
export interface ImplicitDelivery {
  readonly node: number
  readonly messageId: number
  /** The ids of the node's responses to this message, including any that are still waiting for a disk write. */
  readonly sent: readonly number[]
}

/** The states of the whole cluster and the transitions between them. */
export class Worlds {
  readonly messages = new MessageTable()
  readonly histories: Histories
  readonly nodes: Nodes
  readonly #bounds: Bounds
  readonly #symmetry: Symmetry

  constructor(bounds: Bounds, rules: Rules) {
    this.#bounds = bounds
    this.histories = new Histories(configOf(bounds))
    this.#symmetry = new Symmetry(bounds)
    this.nodes = new Nodes(bounds, rules, this.messages)
  }

  initial(): World {
    return {
      nodes: this.nodes.initial(),
      history: this.histories.at(0),
      spent: NOTHING_SPENT,
      inboxes: [EMPTY, EMPTY, EMPTY],
    }
  }

  /** Calls `visit` for each possible action that changes the state. */
  each(world: World, visit: (action: Action, transition: Transition) => void): void {
    for (const [node, state] of world.nodes.entries()) {
      for (const messageId of (world.inboxes[node] as Inbox).messageIds) {
        if (this.nodes.reactionTo(state, messageId) !== 'change') continue
        visit(delivery(node, messageId), this.nodes.receive(state, messageId))
      }
      for (const action of actionsOf(node, state, world.spent, this.#bounds)) {
        const transition = this.transition(world, action)
        if (!transition.isPure) visit(action, transition)
      }
    }
  }

  transition({ nodes }: World, action: Action): Transition {
    const state = nodes[nodeOf(action)] as NodeState
    if (kindOf(action) === 'deliver') return this.nodes.receive(state, messageIdOf(action))
    return this.nodes.apply(state, keyOf(action), () => eventOf(action, this.messages))
  }

  /**
   * Returns the cluster state after `action`. Throws a `Violation` if the action breaks an invariant.
   *
   * @param answers an optional array that collects each `ImplicitDelivery` caused by the action
   */
  after(world: World, action: Action, transition: Transition, answers: ImplicitDelivery[] | null = null): World {
    if (transition.violation !== null) throw new Violation(transition.violation)
    const node = nodeOf(action)
    const { next, sent, outcome } = transition
    const history = checkStep(this.histories, world.history, next.local.core.state.id, outcome)
    const spent = spend(world.spent, kindOf(action), node, outcome.answered, this.#bounds)
    const nodes = world.nodes.slice()
    nodes[node] = next
    if (spent !== world.spent) {
      const still = ahead(spent, this.#bounds)
      for (const [index, state] of nodes.entries()) nodes[index] = this.nodes.withAhead(state, still)
    }
    const inboxes = this.#deliverImmediateAnswers(world, nodes, sent, answers)
    return { nodes, history, spent, inboxes }
  }

  /**
   * Adds the `sent` messages to the inboxes, and then delivers every message whose only effect is to trigger a
   * response. Returns the new inboxes, without obsolete messages.
   *
   * May modify `nodes`, because a node sometimes has to queue its response until a disk write finishes.
   */
  #deliverImmediateAnswers(
    before: World,
    nodes: NodeState[],
    sent: readonly number[],
    answers: ImplicitDelivery[] | null,
  ): readonly Inbox[] {
    const inboxes = before.inboxes.slice()
    const toDeliver: number[] = []
    for (let node = 0; node < nodes.length; node += 1) {
      const state = nodes[node] as NodeState
      if (state === before.nodes[node]) continue
      const living: number[] = []
      for (const messageId of (inboxes[node] as Inbox).messageIds) {
        const reaction = this.nodes.reactionTo(state, messageId)
        if (reaction === 'answered') toDeliver.push(messageId)
        if (reaction !== 'dead') living.push(messageId)
      }
      if (living.length < (inboxes[node] as Inbox).messageIds.length) inboxes[node] = this.#inbox(living)
    }
    this.#post(inboxes, nodes, sent, toDeliver)
    for (let messageId = toDeliver.pop(); messageId !== undefined; messageId = toDeliver.pop()) {
      const node = this.messages.to(messageId)
      const answer = this.nodes.receive(nodes[node] as NodeState, messageId)
      if (answer.queuedMessageIds !== null) {
        nodes[node] = answer.next
        answers?.push({ node, messageId, sent: answer.queuedMessageIds })
      }
      const hasAdded = this.#post(inboxes, nodes, answer.sent, toDeliver)
      if (hasAdded) answers?.push({ node, messageId, sent: answer.sent })
    }
    return inboxes
  }

  /**
   * Adds the `sent` messages to their receivers' inboxes, skipping duplicates and obsolete messages. Returns whether
   * any message was added.
   *
   * If a message would only trigger a response, it is also appended to `toDeliver` for the caller to deliver.
   */
  #post(inboxes: Inbox[], nodes: readonly NodeState[], sent: readonly number[], toDeliver: number[]): boolean {
    let hasAdded = false
    for (const messageId of sent) {
      const to = this.messages.to(messageId)
      const { messageIds } = inboxes[to] as Inbox
      if (messageIds.includes(messageId)) continue
      const reaction = this.nodes.reactionTo(nodes[to] as NodeState, messageId)
      if (reaction === 'dead') continue
      if (reaction === 'answered') toDeliver.push(messageId)
      inboxes[to] = this.#inbox(insertSorted(messageIds, messageId))
      hasAdded = true
    }
    return hasAdded
  }

  /**
   * Hashes a cluster state. States that are equivalent under a renaming of their nodes get the same hash (see
   * `Symmetry`).
   */
  hash({ nodes, history, spent, inboxes }: World): Hash {
    let best: Hash | null = null
    for (const renaming of this.#symmetry.renamings(spent)) {
      const { high: historyHigh, low: historyLow } = history.hashes[renaming] as Hash
      // Omit `candidateBits`, because the ballots already record which nodes have been candidates.
      const rest = pack({ ...spent, candidateBits: 0 })
      let high = (historyHigh + mix(rest)) | 0
      let low = (historyLow + mix(~rest)) | 0
      for (const node of nodes) {
        const hash = node.hashes[renaming] ?? this.nodes.hash(node, renaming)
        high = (high + hash.high) | 0
        low = (low + hash.low) | 0
      }
      for (const { messageIds, hash } of inboxes) {
        const inbox = renaming === 0 ? hash : this.messages.hashOfAll(messageIds, renaming)
        high = (high + inbox.high) | 0
        low = (low + inbox.low) | 0
      }
      if (best === null || high < best.high || (high === best.high && low < best.low)) best = { high, low }
    }
    return best ?? fail('no renaming is sound')
  }

  write({ nodes, history, spent, inboxes }: World, to: Int32List): void {
    for (const node of nodes) to.push(node.number)
    to.push(history.number)
    to.push(pack(spent))
    for (const { messageIds } of inboxes) {
      to.push(messageIds.length)
      for (const messageId of messageIds) to.push(messageId)
    }
  }

  /** Decodes the cluster state stored in `from` at offset `place`. Also returns the offset of the next state. */
  read(from: Int32List, place: number): { readonly world: World; readonly next: number } {
    let at = place
    const nodes: NodeState[] = []
    for (let node = 0; node < IDS.length; node += 1) nodes.push(this.nodes.at(from.at(at++)))
    const history = this.histories.at(from.at(at++))
    const spent = unpack(from.at(at++))
    const inboxes: Inbox[] = []
    for (let node = 0; node < IDS.length; node += 1) {
      const messageIds: number[] = []
      for (let left = from.at(at++); left > 0; left -= 1) messageIds.push(from.at(at++))
      inboxes.push(this.#inbox(messageIds))
    }
    return { world: { nodes, history, spent, inboxes }, next: at }
  }

  #inbox(messageIds: readonly number[]): Inbox {
    return { messageIds, hash: this.messages.hashOfAll(messageIds, 0) }
  }
}

/** Inserts a number into an ascending list. */
function insertSorted(messageIds: readonly number[], messageId: number): readonly number[] {
  const all: number[] = []
  let place = 0
  for (; place < messageIds.length && (messageIds[place] as number) < messageId; place += 1)
    all.push(messageIds[place] as number)
  all.push(messageId)
  for (; place < messageIds.length; place += 1) all.push(messageIds[place] as number)
  return all
}
