import { nodeOf } from './names.ts'
import { nameOf } from './transcript-formatter.ts'
import type { Node, World } from './world.ts'

/** These limits stop a scenario that would otherwise run forever. A valid scenario stays below both. */
const TICKS_MAX = 1000
const DELIVERIES_MAX = 1000

/**
 * Advances time. `howLong` is either a tick count such as `5`, or a condition. For example, `until heartbeat` advances
 * time until the scenario prints a line that contains the word `heartbeat`.
 */
export function advanceTime(world: World, howLong: string, tick: (count: number) => void): void {
  const [, wanted] = /^until (.+)$/.exec(howLong) ?? []
  const last = wanted === undefined ? Number(howLong) : TICKS_MAX
  for (let count = 1; count <= last; count += 1) {
    const before = world.outputLines.length
    tick(count)
    const matches = (line: string) =>
      line
        .split(/[ ;,]+/)
        .join(' ')
        .concat(' ')
        .includes(` ${wanted} `)
    if (wanted !== undefined && world.outputLines.slice(before).some(matches)) return
  }
  if (wanted !== undefined) throw new Error(`no "${wanted}" within ${TICKS_MAX} ticks`)
}

/** Delivers messages in order, including any that are sent in response, until none are left. No time passes. */
export function deliverUntilQuiet(world: World): void {
  for (let count = 1; count <= DELIVERIES_MAX; count += 1) {
    const message = world.network.find(({ to }) => nodeOf(world, nameOf(to)).core !== null)
    if (message === undefined) return
    world.deliver(message)
  }
  throw new Error(`messages are still in transit after ${DELIVERIES_MAX} deliveries`)
}

/**
 * Ticks `node` and its reachable peers until `node` becomes a candidate. Only pre-votes and their replies are
 * delivered. The scenario's output omits everything before the event that starts the election.
 */
export function tickUntilCandidate(world: World, node: Node): void {
  const held = world.network
  const others = world.nodes.filter((other) => other !== node && isConnected(world, node, other))
  const isCandidateAfter = (action: () => void): boolean => {
    world.outputLines = []
    world.network = []
    action()
    return node.core?.role === 'candidate'
  }
  const tryStartElection = (): boolean => {
    for (const other of others) world.tick(other, 1)
    if (isCandidateAfter(() => world.tick(node, 1))) return true
    const questions = world.network.filter(({ body }) => body.type === 'preVote')
    return questions.some((question) => {
      world.network = []
      world.deliver(question)
      const responses = world.network.filter(({ body }) => body.type === 'preVoteReply')
      return responses.some((response) => isCandidateAfter(() => world.deliver(response)))
    })
  }
  for (let count = 1; !tryStartElection(); count += 1) {
    if (count === TICKS_MAX) throw new Error(`${node.name} did not start an election`)
  }
  world.network = [...held, ...world.network]
}

function isConnected({ cuts }: World, node: Node, other: Node): boolean {
  return other.core !== null && !cuts.has(`${node.name}->${other.name}`) && !cuts.has(`${other.name}->${node.name}`)
}

/** Runs `action` while holding back the messages that are already in transit. They remain in transit afterwards. */
export function withMessagesHeld(world: World, action: () => void): void {
  const held = world.network
  world.network = []
  action()
  world.network = [...held, ...world.network]
}
