import type { Bounds } from './bounds.ts'
import type { NodeEvent } from './local.ts'
import type { MessageTable } from './message-table.ts'
import type { NodeState } from './nodes.ts'
import type { Spent } from './spent.ts'

/** An action on the cluster. The action's node, kind and parameter are packed into a single integer. */
export type Action = number

const KINDS = ['deliver', 'persist', 'crash', 'stand', 'propose', 'tick', 'read', 'catchUp', 'collect'] as const
export type Kind = (typeof KINDS)[number]

const DELIVER = 0
const PERSIST = 1
const CRASH = 2
const STAND = 3
const PROPOSE = 4
const TICK = 5
const READ = 6
const CATCH_UP = 7
const COLLECT = 8

const KIND_BITS = 4

function action(node: number, kind: number, parameter = 0): Action {
  return ((parameter << KIND_BITS) | kind) * 4 + node
}

export function delivery(to: number, messageId: number): Action {
  return action(to, DELIVER, messageId)
}

export function nodeOf(action: Action): number {
  return action & 3
}

/** Returns an action's kind and parameter as one integer, without the node. */
export function keyOf(action: Action): number {
  return action >>> 2
}

export function kindOf(action: Action): Kind {
  return KINDS[keyOf(action) & ((1 << KIND_BITS) - 1)] as Kind
}

/** Returns the id of the message that a `deliver` action delivers. */
export function messageIdOf(action: Action): number {
  return keyOf(action) >>> KIND_BITS
}

export function eventOf(action: Action, messages: MessageTable): NodeEvent {
  const parameter = messageIdOf(action)
  const type = kindOf(action)
  switch (type) {
    case 'deliver':
      return { type, message: messages.at(parameter) }
    case 'crash':
      return { type, kept: parameter }
    case 'read':
      return { type, answered: parameter }
    case 'persist':
    case 'stand':
    case 'propose':
    case 'tick':
    case 'catchUp':
    case 'collect':
      return { type }
    default:
      return type satisfies never
  }
}

/** Returns the actions that a node can currently take, excluding message deliveries. */
export function actionsOf(node: number, state: NodeState, spent: Spent, bounds: Bounds): Action[] {
  const actions: Action[] = []
  const pending = state.local.pending.length
  if (pending > 0) actions.push(action(node, PERSIST))
  if (spent.crashes < bounds.crashes) {
    for (let kept = 0; kept <= pending; kept += 1) actions.push(action(node, CRASH, kept))
  }
  if (spent.ballots < bounds.ballots && node < bounds.proposers && state.canStand) actions.push(action(node, STAND))
  if (state.canPropose) actions.push(action(node, PROPOSE))
  if (state.isLeading) actions.push(action(node, TICK))
  if (state.isLeader && spent.reads < bounds.reads) actions.push(action(node, READ, spent.answered))
  if (state.canAsk && spent.syncs < bounds.syncs) actions.push(action(node, CATCH_UP))
  if (spent.collects < bounds.collects) actions.push(action(node, COLLECT))
  return actions
}
