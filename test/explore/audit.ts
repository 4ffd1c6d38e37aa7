import { eventOf } from './actions.ts'
import type { NodeModel } from './local.ts'
import { NAMES } from './names.ts'
import type { NodeState, Transition } from './nodes.ts'
import { messageText, writesText } from './texts.ts'
import type { Worlds } from './world.ts'

/**
 * The maximum number of twins (node states that the explorer treats as equal) to check per state. We keep the first
 * ones that we find, because they have the shortest traces.
 */
const TWINS_MAX = 3

/** Counts of the items that an audit has checked. */
export interface Findings {
  readonly twins: number
  readonly steps: number
  readonly deadMessages: number
}

/**
 * Checks that two of the explorer's shortcuts are safe. Create the audit before a run, and call `finish` afterwards.
 *
 * - The explorer treats two states of a node as one if `texts.ts` formats them the same. We check that these "twins"
 *   react identically to every action that the explorer tried.
 * - The explorer drops the messages that `obsolete.ts` declares obsolete. We check that the receiver would ignore them
 *   in every later state that the search reached.
 */
export class Audit {
  readonly #worlds: Worlds
  readonly #twins = new Map<NodeState, NodeModel[]>()

  constructor(worlds: Worlds) {
    this.#worlds = worlds
    worlds.nodes.onFold = (state, twin) => {
      const twins = this.#twins.get(state) ?? []
      if (twins.length < TWINS_MAX) this.#twins.set(state, [...twins, twin])
    }
  }

  /** Runs the audit. If an assumption does not hold, throws an error that describes the first counterexample. */
  finish(): Findings {
    const { nodes } = this.#worlds
    nodes.onFold = null
    let twins = 0
    let steps = 0
    for (const [state, alike] of this.#twins) {
      for (const twin of alike) steps += this.#checkTwin(state, twin)
      twins += alike.length
    }
    let deadMessages = 0
    // Read the size up front, to exclude any states that the checks themselves create.
    for (let number = 0, size = nodes.size; number < size; number += 1)
      deadMessages += this.#checkObsoleteMessages(nodes.at(number))
    return { twins, steps, deadMessages }
  }

  #checkTwin(state: NodeState, twin: NodeModel): number {
    const { messages, nodes } = this.#worlds
    const shadow = nodes.withTwin(state, twin)
    let steps = 0
    const compare = (name: string, expected: Transition, found: Transition) => {
      steps += 1
      const one = this.#serialize(expected)
      const other = this.#serialize(found)
      if (one !== other) throw new Error(`equivalent nodes diverge on ${name}:\n${one}\n${other}`)
    }
    for (const [messageId, transition] of state.byMessageId.entries()) {
      if (transition !== undefined) compare(`message ${messageId}`, transition, nodes.receive(shadow, messageId))
    }
    for (const [key, transition] of state.byKey) {
      const happening = eventOf(key << 2, messages)
      compare(
        happening.type,
        transition,
        nodes.apply(shadow, key, () => happening),
      )
    }
    return steps
  }

  #checkObsoleteMessages(state: NodeState): number {
    const { nodes } = this.#worlds
    const dead = state.reactions.flatMap((reaction, messageId) => (reaction === 'dead' ? [messageId] : []))
    const transitions = [...state.byMessageId, ...state.byKey.values()].flatMap((one) =>
      one === undefined ? [] : [one],
    )
    for (const next of new Set([...transitions.map((one) => one.next), ...state.withAhead.values()])) {
      for (const messageId of dead) {
        if (nodes.reactionTo(next, messageId) !== 'dead')
          throw new Error(`message ${messageId} was revived:\n${next.text.rest}`)
      }
    }
    return dead.length
  }

  /**
   * Serializes a transition's effects for comparison. If the transition sends a message, we ignore any copies still in
   * the node's send queue, because the network can duplicate messages anyway.
   */
  #serialize({ next, sent, violation, outcome }: Transition): string {
    const { votes, wins, answered, merges } = outcome
    const texts = sent.map((messageId) => messageText(this.#worlds.messages.at(messageId), NAMES))
    const waiting = next.text.waiting.filter((line) => !texts.some((text) => line.endsWith(`: ${text}`)))
    const wonBy = wins.map(({ ballot, slot, body }) => [ballot, slot, body])
    const written = merges.map(({ writes }) => writesText(writes, NAMES))
    return JSON.stringify([next.text.rest, waiting, texts, violation, votes, wonBy, answered, written], null, 1)
  }
}
