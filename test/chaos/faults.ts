import {
  between,
  CLIENTS,
  type Condition,
  type ConditionName,
  type Party,
  type Path,
} from '../harness/network/network.ts'
import type { FaultContext } from './storm.ts'

/** A kind of fault that can be injected into the cluster. */
export interface Fault {
  readonly name: string
  /** The fault can run only if the test network can simulate this condition. */
  readonly needs?: ConditionName
  /**
   * The smallest cluster in which the fault is useful. For example, with three nodes, cutting off a minority is the
   * same as cutting off one node.
   */
  readonly nodesMin?: number
  /** Injects the fault and then undoes it. Does nothing and returns false if the fault cannot be injected right now. */
  strike(field: FaultContext): Promise<boolean>
}

export const FAULTS: readonly Fault[] = [
  { name: 'kill -9', strike: (field) => killAndRestart(field, sample(field, field.nodes.free, 1)) },
  { name: 'kill -9 of the leader', strike: (field) => killAndRestart(field, freeLeader(field)) },
  {
    name: 'kill -9 of all',
    strike: (field) => killAndRestart(field, areAllNodesFree(field) ? field.nodes.addresses : []),
  },
  { name: 'short lives', strike: (field) => crashLoop(field, sample(field, field.nodes.free, 1)) },
  { name: 'pause', strike: (field) => freeze(field, sample(field, field.nodes.free, 1)) },
  { name: 'pause of the leader', strike: (field) => freeze(field, freeLeader(field)) },
  { name: 'rolling restart', strike: rollingRestart },
  {
    name: 'node cut off',
    strike: (field) => partition(field, sample(field, field.nodes.addresses, 1)),
  },
  { name: 'leader cut off', strike: (field) => partition(field, leader(field)) },
  {
    name: 'minority cut off',
    nodesMin: 5,
    strike: (field) => partition(field, sample(field, field.nodes.addresses, (field.nodes.addresses.length - 1) / 2)),
  },
  {
    name: 'link cut',
    strike: (field) => {
      const [one = '', other = ''] = sample(field, field.nodes.addresses, 2)
      return degradePaths(field, between([one], [other]), CUT)
    },
  },
  { name: 'one way cut', strike: oneWayCut },
  { name: 'flapping', strike: flapping },
  {
    name: 'clients cut off',
    strike: (field) => {
      const [leading] = leader(field)
      const [other = ''] = sample(field, field.nodes.addresses, 1)
      const node = leading !== undefined && field.random.chance(0.6) ? leading : other
      const paths = between([CLIENTS], [node])
      return degradePaths(field, field.random.chance(0.5) ? paths : paths.slice(0, 1), CUT)
    },
  },
  {
    name: 'connections refused',
    needs: 'refused',
    strike: (field) => {
      const node = sample(field, field.nodes.addresses, 1)
      return degradePaths(field, between(node, allParties(field)), { type: 'refused' })
    },
  },
  {
    name: 'delay',
    needs: 'delayed',
    strike: (field) => {
      const delayMs = field.random.between(10, 250)
      return degradePaths(field, pathsOfRandomNode(field), { type: 'delayed', delayMs })
    },
  },
  {
    name: 'slow connections',
    needs: 'slow',
    strike: (field) => {
      const bytesPerSecond = field.random.between(2_000, 40_000)
      return degradePaths(field, pathsOfRandomNode(field), { type: 'slow', bytesPerSecond })
    },
  },
  {
    name: 'clients restarted',
    strike: ({ clients, random }) => clients.restart(random),
  },
]

/** A rolling restart waits up to `JOIN_MS_MAX` ms for each node to rejoin, polling every `JOIN_POLL_MS` ms. */
const JOIN_MS_MAX = 10_000
const JOIN_POLL_MS = 50

const CUT: Condition = { type: 'cut' }

function allParties({ nodes }: FaultContext): readonly Party[] {
  return [...nodes.addresses, CLIENTS]
}

/** Picks `count` addresses at random. If the list is too short, returns all of its addresses. */
function sample({ random }: FaultContext, addresses: readonly string[], count: number): readonly string[] {
  const left = [...addresses]
  const drawn: string[] = []
  while (drawn.length < count && left.length > 0) drawn.push(...left.splice(random.below(left.length), 1))
  return drawn
}

function leader({ nodes }: FaultContext): readonly string[] {
  return nodes.leader === undefined ? [] : [nodes.leader]
}

function freeLeader(field: FaultContext): readonly string[] {
  return leader(field).filter((address) => field.nodes.free.includes(address))
}

function areAllNodesFree({ nodes }: FaultContext): boolean {
  return nodes.free.length === nodes.addresses.length
}

/** Picks a random node and returns its incoming network paths, its outgoing paths, or both. */
function pathsOfRandomNode(field: FaultContext): readonly Path[] {
  const { random } = field
  const node = sample(field, field.nodes.addresses, 1)
  const paths = between(node, allParties(field))
  if (random.chance(0.5)) return paths
  const from = random.chance(0.5)
  return paths.filter((path) => (from ? path.from : path.to) === node[0])
}

async function killAndRestart(field: FaultContext, victims: readonly string[]): Promise<boolean> {
  const { nodes, random } = field
  if (victims.length === 0) return false
  await nodes.hold(victims, async () => {
    await Promise.all(victims.map((address) => nodes.kill(address)))
    for (const address of victims) {
      await field.pause(random.between(0, 1_500 / victims.length))
      nodes.start(address)
    }
  })
  return true
}

/** Kills and restarts a node several times in quick succession, to interrupt its startup. */
async function crashLoop(field: FaultContext, victims: readonly string[]): Promise<boolean> {
  const { nodes, random } = field
  const [victim] = victims
  if (victim === undefined) return false
  const lives = 2 + random.below(2)
  await nodes.hold(victims, async () => {
    for (let life = 0; life < lives; life += 1) {
      await nodes.kill(victim)
      nodes.start(victim)
      await field.pause(random.between(100, 1_500))
    }
  })
  return true
}

async function freeze(field: FaultContext, victims: readonly string[]): Promise<boolean> {
  const { nodes, random } = field
  const [victim] = victims
  if (victim === undefined) return false
  await nodes.hold(victims, async () => {
    nodes.signal(victim, 'SIGSTOP')
    await field.pause(random.between(100, 400) * 10 ** random.fraction())
    nodes.signal(victim, 'SIGCONT')
  })
  return true
}

async function rollingRestart(field: FaultContext): Promise<boolean> {
  const { nodes, random } = field
  if (!areAllNodesFree(field)) return false
  await nodes.hold(nodes.addresses, async () => {
    for (const address of nodes.addresses) {
      await nodes.waitUntilListening(address)
      await nodes.shutDown(address)
      await field.pause(random.between(0, 300))
      nodes.start(address)
      // Like a real operator, wait a limited time for the node to rejoin before restarting the next one.
      const untilMs = performance.now() + JOIN_MS_MAX
      while (!field.isOver && !nodes.hasJoined(address) && performance.now() < untilMs) await field.pause(JOIN_POLL_MS)
      if (field.isOver) return
    }
  })
  return true
}

/** Isolates the nodes in `apart` from the other nodes. Half of the time, also isolates them from the clients. */
async function partition(field: FaultContext, apart: readonly string[]): Promise<boolean> {
  if (apart.length === 0) return false
  const others = field.nodes.addresses.filter((address) => !apart.includes(address))
  return degradePaths(field, between(apart, field.random.chance(0.5) ? [...others, CLIENTS] : others), CUT)
}

async function oneWayCut(field: FaultContext): Promise<boolean> {
  const { random, nodes } = field
  const [leading] = leader(field)
  const [other = ''] = sample(field, nodes.addresses, 1)
  const node = leading !== undefined && random.chance(0.6) ? leading : other
  const cutsIncoming = random.chance(0.5)
  const paths = between([node], allParties(field)).filter((path) => (cutsIncoming ? path.to : path.from) === node)
  // Cut either all paths or a random subset.
  const chosen = random.chance(0.5) ? paths : paths.filter(() => random.chance(0.6))
  return chosen.length > 0 && degradePaths(field, chosen, CUT)
}

async function flapping(field: FaultContext): Promise<boolean> {
  const { random, nodes } = field
  const [one = '', other = ''] = sample(field, nodes.addresses, 2)
  const flaps = 3 + random.below(6)
  for (let flap = 0; flap < flaps && (flap === 0 || !field.isOver); flap += 1) {
    const heal = field.network.impose(between([one], [other]), CUT)
    await field.pause(random.between(30, 400))
    heal(random.chance(0.2))
    await field.pause(random.between(30, 300))
  }
  return true
}

/** Applies a network condition to the paths for a random duration, which may be long enough to break connections. */
async function degradePaths(field: FaultContext, paths: readonly Path[], condition: Condition): Promise<boolean> {
  const { random } = field
  const heal = field.network.impose(paths, condition)
  await field.pause(random.between(200, 500) * 10 ** random.fraction())
  heal(random.chance(0.3))
  return true
}
