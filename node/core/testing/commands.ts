import { withChange } from '../membership.ts'
import type { Message } from '../messages.ts'
import type { CoreOptions } from '../options.ts'
import type { Rules } from '../rules.ts'
import type { Member, MemberChange, NodeId } from '../types.ts'
import { messagesOf, nodeOf, pairsOf, runningNodeOf } from './names.ts'
import { advanceTime, deliverUntilQuiet, tickUntilCandidate, withMessagesHeld } from './scenario-steps.ts'
import { idOf, nameOf } from './transcript-formatter.ts'
import { World } from './world.ts'

/** Interprets scenario commands by running them against a simulated cluster (`World`). */
export class Commands {
  readonly #rules: Rules
  #world: World | null = null

  constructor(rules: Rules) {
    this.#rules = rules
  }

  /** Runs a command and returns its output lines. Throws an Error on an unknown command. */
  run(command: string): readonly string[] {
    if (command.startsWith('nodes ')) {
      this.#world = createWorld(command, this.#rules)
      return []
    }
    if (this.#world === null) throw new Error('the first command must be "nodes"')
    perform(this.#world, command)
    return this.#world.takeOutput()
  }

  /** The kinds of all events, messages, writes and notices so far. */
  get seen(): ReadonlySet<string> {
    return this.#world?.seen ?? new Set()
  }
}

/** Maps the settings of the `nodes` command to core options. Durations are in ticks. */
const SETTINGS: Readonly<Record<string, keyof CoreOptions>> = {
  rotate: 'rotateTicks',
  extensions: 'extensionsMax',
  resend: 'resendTicks',
  recent: 'recentSlotsMax',
  absent: 'absentTicks',
}

/**
 * Creates the simulated cluster for a command such as `nodes 3 recent 2 rows 2`. The node count is followed by optional
 * settings. `rows` sets the number of rows per snapshot chunk, and `SETTINGS` lists the others.
 */
function createWorld(command: string, rules: Rules): World {
  const [, size, settings = ''] = /^nodes (\d)((?: \w+ \d+)*)$/.exec(command) ?? []
  if (size === undefined) throw new Error(`unknown command "${command}"`)
  const options: Partial<Record<keyof CoreOptions, number>> = {}
  let rowsPerChunk = 2
  for (const [, name = '', value] of settings.matchAll(/(\w+) (\d+)/g)) {
    const option = SETTINGS[name]
    if (name === 'rows') rowsPerChunk = Number(value)
    else if (option !== undefined) options[option] = Number(value)
    else throw new Error(`unknown setting "${name}"`)
  }
  return new World(Number(size), options, rowsPerChunk, rules)
}

/** A command definition: a regular expression for the whole command, and an action that receives the capture groups. */
type Command = readonly [pattern: RegExp, act: (world: World, first: string, second: string, third: string) => void]

const COMMANDS: readonly Command[] = [
  // Commands that advance time. `tick A 5` and `tick A until heartbeat` tick one node. `pass 5` ticks all nodes and
  // delivers all messages.
  [
    /^tick ([A-Z]) (\d+|until .+)$/,
    (world, name, howLong) => advanceTime(world, howLong, (count) => world.tick(runningNodeOf(world, name), count)),
  ],
  [
    /^pass (\d+|until .+)$/,
    (world, howLong) =>
      advanceTime(world, howLong, (count) => {
        for (const node of world.nodes) world.tick(node, count)
        deliverUntilQuiet(world)
      }),
  ],

  // Network commands, such as `deliver C->A,B accept 1.C` and `drop first C->A`. A scenario can also cut a connection,
  // so that every message sent over it is dropped immediately.
  [
    /^deliver (.+)$/,
    (world, which) => {
      for (const message of messagesOf(world, which)) world.deliver(message)
    },
  ],
  [
    /^drop (.+)$/,
    (world, which) => {
      const lost = messagesOf(world, which)
      world.network = world.network.filter((message) => !lost.includes(message))
      printMessages(world, 'lost', lost)
    },
  ],
  [
    /^duplicate (.+)$/,
    (world, which) => {
      const doubles = messagesOf(world, which).map((message) => ({ ...message }))
      world.network.push(...doubles)
      printMessages(world, 'twice', doubles)
    },
  ],
  [/^settle$/, deliverUntilQuiet],
  [/^network$/, (world) => printMessages(world, 'under way', world.network)],
  [
    /^cut (\S+)$/,
    (world, route) => {
      for (const pair of pairsOf(world, route)) world.cuts.add(pair)
    },
  ],
  [/^heal$/, (world) => world.cuts.clear()],

  // Disk commands. After `slow`, a node's writes stay pending. `persist` completes the oldest write. `fast` completes
  // them all and returns the disk to normal.
  [
    /^slow ([A-Z])$/,
    (world, name) => {
      runningNodeOf(world, name).isSlow = true
    },
  ],
  [/^persist ([A-Z])$/, (world, name) => world.persistOldest(runningNodeOf(world, name))],
  [
    /^fast ([A-Z])$/,
    (world, name) => {
      const node = runningNodeOf(world, name)
      while (node.underWay.length > 0) world.persistOldest(node)
      node.isSlow = false
    },
  ],
  // `load 1` makes every leader execute one request per tick.
  [
    /^load (\d+)$/,
    (world, requests) => {
      world.busyMs = Number(requests)
    },
  ],
  // A node starts or finishes compiling stored programs.
  [/^preparing ([A-Z])$/, (world, name) => world.preparing.add(runningNodeOf(world, name))],
  [/^prepared ([A-Z])$/, (world, name) => world.preparing.delete(runningNodeOf(world, name))],
  // The node reports damage, as a member of 0.9.0 does.
  [/^damage ([A-Z])$/, (world, name) => world.damaged.add(runningNodeOf(world, name))],
  // A crash loses all pending writes. With `keeping N`, the oldest N writes survive.
  [/^crash ([A-Z])(?: keeping (\d+))?$/, (world, name, kept) => world.crash(runningNodeOf(world, name), Number(kept))],
  [
    /^restart ([A-Z])$/,
    (world, name) => {
      const node = nodeOf(world, name)
      if (node.core !== null) throw new Error(`${name} is up`)
      world.start(node)
      world.print(world.summarize(node))
    },
  ],

  // Commands that send an event directly to a node's Paxos state machine.
  [/^propose ([A-Z]) ([\w-]+)$/, (world, name, decree) => propose(world, name, decree)],
  [/^propose ([A-Z]) ([\w-]+) votes to all$/, (world, name, decree) => propose(world, name, decree, true)],
  [/^confirm ([A-Z])$/, (world, name) => world.step(runningNodeOf(world, name), { type: 'confirm' })],
  [/^handoff ([A-Z])$/, (world, name) => world.step(runningNodeOf(world, name), { type: 'handoff' })],
  [
    /^handoff ([A-Z]) ([A-Z])$/,
    (world, name, to) => world.step(runningNodeOf(world, name), { type: 'handoff', to: nodeIdOf(world, to) }),
  ],
  [
    /^unreachable ([A-Z]) ([A-Z])$/,
    (world, name, other) =>
      world.step(runningNodeOf(world, name), { type: 'unreachable', node: nodeIdOf(world, other) }),
  ],

  // Membership commands, which simulate an operator's request to the leader. Subsequent decrees carry out the change.
  [
    /^add ([A-Z]) ([A-Z])$/,
    (world, name, added) => changeMembership(world, name, { add: newMember(world, added), remove: null }),
  ],
  [
    /^remove ([A-Z]) ([A-Z])$/,
    (world, name, gone) => changeMembership(world, name, { add: null, remove: nodeIdOf(world, gone) }),
  ],
  [
    /^replace ([A-Z]) ([A-Z]) ([A-Z])$/,
    (world, name, gone, added) =>
      changeMembership(world, name, { add: newMember(world, added), remove: nodeIdOf(world, gone) }),
  ],
  [/^cancel ([A-Z])$/, (world, name) => changeMembership(world, name, null)],
  // Starts a node that is being added to the cluster. It has no data, and its configuration lists it as a learner.
  [/^join ([A-Z])$/, join],

  // Shortcuts that run a routine sequence, such as an election, and print only the outcome.
  [/^stand ([A-Z])$/, (world, name) => tickUntilCandidate(world, runningNodeOf(world, name))],
  [
    /^elect ([A-Z])$/,
    (world, name) => {
      const node = runningNodeOf(world, name)
      withMessagesHeld(world, () => {
        tickUntilCandidate(world, node)
        deliverUntilQuiet(world)
      })
      if (node.core?.role !== 'leader') throw new Error(`${name} was not elected`)
      printOnlySummaries(world)
    },
  ],
  [
    /^choose ([A-Z]) ([\w-]+(?: [\w-]+)*)$/,
    (world, name, decrees) => {
      withMessagesHeld(world, () => {
        for (const decree of decrees.split(' ')) {
          propose(world, name, decree)
          deliverUntilQuiet(world)
        }
      })
      printOnlySummaries(world)
    },
  ],
  [
    /^quietly (.+)$/,
    (world, command) => {
      perform(world, command)
      printOnlySummaries(world)
    },
  ],
  [/^show$/, printSummaries],
]

function perform(world: World, command: string): void {
  for (const [pattern, act] of COMMANDS) {
    const match = pattern.exec(command)
    if (match !== null) return act(world, match[1] ?? '', match[2] ?? '', match[3] ?? '')
  }
  throw new Error(`unknown command "${command}"`)
}

function propose(world: World, name: string, decree: string, votesToAll = false): void {
  const node = runningNodeOf(world, name)
  if (node.core?.canPropose === false) return world.print(`${name} cannot propose now`)
  world.step(node, { type: 'propose', body: new TextEncoder().encode(decree), count: 1, votesToAll })
}

function changeMembership(world: World, name: string, wanted: Pick<MemberChange, 'add' | 'remove'> | null): void {
  const node = runningNodeOf(world, name)
  const phase = node.core?.state.phase
  if (phase?.type !== 'leading') throw new Error(`${name} is not the leader`)
  const config = withChange(phase.ruling, wanted === null ? null : { ...wanted, timeMs: 0 })
  world.step(node, { type: 'reconfigure', config })
}

function nodeIdOf(world: World, name: string): NodeId {
  return idOf(nodeOf(world, name).name)
}

function newMember(world: World, name: string): Member {
  if (world.nodes.some((node) => node.name === name)) throw new Error(`${name} already exists`)
  return { id: idOf(name), address: `${name}:1` }
}

function join(world: World, name: string): void {
  const { id } = newMember(world, name)
  const configs = world.nodes.flatMap(({ core }) => (core === null ? [] : [core.state.config]))
  const config = configs.find(({ change: begun }) => begun?.add?.id === id)
  if (config === undefined) throw new Error(`${name} is not being added`)
  world.print(world.summarize(world.addNode(name, config)))
}

function printSummaries(world: World): void {
  for (const node of world.nodes) world.print(world.summarize(node))
}

function printOnlySummaries(world: World): void {
  world.outputLines = []
  printSummaries(world)
}

function printMessages(world: World, what: string, messages: readonly Message[]): void {
  if (messages.length === 0) world.print(`${what}: nothing`)
  for (const message of messages) {
    world.print(`${what}: ${nameOf(message.from)} -> ${nameOf(message.to)}  ${world.describe(message)}`)
  }
}
