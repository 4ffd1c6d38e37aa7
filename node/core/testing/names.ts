import type { Message } from '../messages.ts'
import { nameOf } from './transcript-formatter.ts'
import type { Node, World } from './world.ts'

/** The node with this name. Throws an Error if there is none. */
export function nodeOf(world: World, name: string): Node {
  const node = world.nodes.find((other) => other.name === name)
  if (node === undefined) throw new Error(`there is no node "${name}"`)
  return node
}

/** The node with this name. Throws an Error if it is down or does not exist. */
export function runningNodeOf(world: World, name: string): Node {
  const node = nodeOf(world, name)
  if (node.core === null) throw new Error(`${name} is down`)
  return node
}

/**
 * Expands a route into sender-receiver pairs. For example, `A->B,C` and `A<->B` each expand to two pairs. `*` stands
 * for all nodes.
 */
export function pairsOf(world: World, route: string): readonly string[] {
  const match = /^([A-Z,]+|\*)(<?->)([A-Z,]+|\*)$/.exec(route)
  if (match === null) throw new Error(`"${route}" is not a route between nodes`)
  const [, left = '', arrow, right = ''] = match
  const namesOf = (side: string) =>
    side === '*' ? world.nodes.map(({ name }) => name) : side.split(',').map((name) => nodeOf(world, name).name)
  return namesOf(left).flatMap((from) =>
    namesOf(right).flatMap((to) => (arrow === '->' ? [`${from}->${to}`] : [`${from}->${to}`, `${to}->${from}`])),
  )
}

/**
 * Returns the in-transit messages that match a pattern, in the order they were sent. For example, `C->A accept` matches
 * every `accept` message from C to A, and `first C->A accept` matches only the earliest. Throws an Error if nothing
 * matches.
 */
export function messagesOf(world: World, which: string): readonly Message[] {
  const words = which.split(' ')
  const isFirstOnly = words[0] === 'first'
  const [route = '', ...beginning] = isFirstOnly ? words.slice(1) : words
  const pairs = new Set(pairsOf(world, route))
  const found = world.network.filter((message) => {
    const isBetween = pairs.has(`${nameOf(message.from)}->${nameOf(message.to)}`)
    return isBetween && beginning.every((word, index) => world.describe(message).split(' ')[index] === word)
  })
  if (found.length === 0) throw new Error(`no message in transit matches "${which}"`)
  return isFirstOnly ? found.slice(0, 1) : found
}
