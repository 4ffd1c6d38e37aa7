import { Core } from '../core.ts'
import type { Effects, Event } from '../effects.ts'
import type { Message } from '../messages.ts'
import type { CoreOptions } from '../options.ts'
import type { Rules } from '../rules.ts'
import type { Config } from '../types.ts'
import { Disk } from './disk.ts'
import { acceptance, ballot, idOf, marks, nameOf, role, Telling } from './telling.ts'

/** Options without random time-outs (except for some short ones) and without rotation. */
const OPTIONS: CoreOptions = {
  heartbeatTicks: 5,
  suspectTicksMin: 20,
  suspectTicksMax: 20,
  rotateTicks: 0,
  resendTicks: 20,
  absentTicks: 200,
  recentSlotsMax: 256,
  recentBytesMax: 2 ** 25,
  syncBytesMax: 2 ** 22,
}

type Batch = NonNullable<Effects['persist']>

export interface Node {
  readonly name: string
  readonly seed: number
  /** The durable content, as found after a crash. */
  disk: Disk
  /** What the store shows: the durable content and the writes in progress. */
  view: Disk
  /** Writes in progress, oldest first. */
  underWay: Batch[]
  /** A fast disk completes each write immediately; a slow one only on command. */
  isSlow: boolean
  /** Null after a crash. */
  core: Core | null
  lives: number
}

/** Several real cores with their disks, and a network that keeps every message until a command delivers or drops it. */
export class World {
  readonly options: CoreOptions
  readonly nodes: Node[]
  /** Messages in transit, in the order of sending. */
  network: Message[] = []
  /** Ordered pairs of nodes whose connection is cut, as `A->B`. */
  readonly cuts = new Set<string>()
  /** Lines reported since the last call of `shown`. */
  told: string[] = []
  /** The kinds of all events, messages, writes and notices so far, such as `message promise`. */
  readonly seen = new Set<string>()
  readonly #rowsPerChunk: number
  readonly #rules: Rules
  readonly #telling: Telling

  constructor(size: number, options: Partial<CoreOptions>, rowsPerChunk: number, rules: Rules) {
    this.options = { ...OPTIONS, ...options }
    this.#rowsPerChunk = rowsPerChunk
    this.#rules = rules
    const names = [...'ABCDEFG'].slice(0, size)
    const members = names.map((name) => ({ id: idOf(name), address: `${name}:1` }))
    const config: Config = { cluster: 'c', version: 1, members }
    this.#telling = new Telling(config)
    this.nodes = []
    for (const name of names) this.found(name, config)
  }

  /** Starts a new node without data that belongs to this cluster. */
  found(name: string, config: Config): Node {
    const disk = new Disk(config)
    const seed = this.nodes.length + 1
    const node: Node = { name, seed, disk, view: disk, underWay: [], isSlow: false, core: null, lives: 0 }
    this.nodes.push(node)
    this.start(node)
    return node
  }

  start(node: Node): void {
    node.view = node.disk.copy()
    node.underWay = []
    node.lives += 1
    const seed = node.seed + 100 * node.lives
    node.core = new Core(idOf(node.name), node.disk.restore(), this.options, seed, this.#rules)
  }

  /** Crashes the node. Of its writes in progress, only the `keeping` oldest reach the disk, and none is confirmed. */
  crash(node: Node, keeping: number): void {
    for (const { writes } of node.underWay.slice(0, keeping)) node.disk.apply(writes)
    for (const batch of node.underWay.slice(keeping)) this.tell(`lost: ${this.#writes(batch)}`)
    node.underWay = []
    node.core = null
  }

  /** Handles an event and, while the node's disk is fast, everything that follows from it on this node. */
  step(node: Node, event: Event): void {
    if (node.core === null) return
    this.seen.add(`event ${event.type}`)
    const { persist, send, notices } = node.core.step(event)
    if (persist !== null) {
      for (const { type } of persist.writes) this.seen.add(`write ${type}`)
      node.view.apply(persist.writes)
      node.underWay.push(persist)
      this.tell(`${node.name} writes ${this.#writes(persist)}`)
    }
    this.#send(send)
    for (const { type } of notices) this.seen.add(`notice ${type}`)
    if (notices.length > 0) {
      this.tell(`${node.name}: ${notices.map((notice) => this.#telling.notice(notice)).join('; ')}`)
    }
    for (const notice of notices) {
      if (notice.type !== 'serve') continue
      const { to, nonce, after, upTo } = notice
      const piece = node.view.chunk(after, notice.cursor, this.#rowsPerChunk)
      const { floor } = node.view.marks
      const { cluster } = node.view.config
      const body = { type: 'syncChunk', nonce, after, upTo, floor, ...piece } as const
      this.#send([{ cluster, from: idOf(node.name), to, body }])
    }
    while (!node.isSlow && node.underWay.length > 0) this.persistOldest(node)
    // The host shuts a removed node down cleanly, so no write is lost.
    if (notices.some(({ type }) => type === 'removed')) this.crash(node, node.underWay.length)
  }

  persistOldest(node: Node): void {
    const batch = node.underWay.shift()
    if (batch === undefined) throw new Error(`${node.name} has no write under way`)
    node.disk.apply(batch.writes)
    const lines = this.#gather(() => this.step(node, { type: 'persisted', token: batch.token }))
    if (node.isSlow) this.#under(`${node.name} <- disk  ${this.#writes(batch)}`, lines)
    else this.told.push(...lines)
  }

  /** @param count number of ticks of this node in the current command, including this one */
  tick(node: Node, count: number): void {
    const lines = this.#gather(() => this.step(node, { type: 'tick' }))
    if (lines.length > 0) this.#under(`${node.name} after ${count} ${count === 1 ? 'tick' : 'ticks'}`, lines)
  }

  /** Takes the message from the network and delivers it. */
  deliver(message: Message): void {
    const node = this.nodes.find(({ name }) => name === nameOf(message.to))
    if (node === undefined || node.core === null) throw new Error(`${nameOf(message.to)} is down`)
    this.network = this.network.filter((other) => other !== message)
    const lines = this.#gather(() => this.step(node, { type: 'message', message }))
    this.#under(`${node.name} <- ${nameOf(message.from)}  ${this.#telling.message(message)}`, lines)
  }

  tell(line: string): void {
    this.told.push(line)
  }

  /** Returns the lines reported since the last call, formatted for the scenario. */
  shown(): readonly string[] {
    const lines = this.told.map((line) => this.#telling.numbered(line))
    this.told = []
    return lines
  }

  describe(message: Message): string {
    return this.#telling.numbered(this.#telling.message(message))
  }

  /** One line about the state of a node. */
  standing({ name, core, disk }: Node): string {
    const { promised, accepted, marks: merged } = core?.state ?? disk
    const facts = [`promised ${ballot(promised)}`, `accepted ${acceptance(accepted)}`, marks(merged)]
    const does = core === null ? 'is down' : role(core.role, core.state.leader)
    return `${[`${name} ${does}`, ...facts].join(', ')}${this.#telling.under(core?.state.config ?? disk.config)}`
  }

  /**
   * Sends messages. Identical messages to several nodes share a line; messages that are dropped immediately are marked.
   */
  #send(messages: readonly Message[]): void {
    const lines = new Map<string, string[]>()
    for (const message of messages) {
      this.seen.add(`message ${message.body.type}`)
      const [from, to] = [nameOf(message.from), nameOf(message.to)]
      const receiver = this.nodes.find(({ name }) => name === to)
      const isLost = this.cuts.has(`${from}->${to}`) || receiver === undefined || receiver.core === null
      if (!isLost) this.network.push(message)
      const line = `${this.#telling.message(message)}`
      const arrow = isLost ? '-x' : '->'
      const key = `${from} ${arrow} \n  ${line}`
      lines.set(key, [...(lines.get(key) ?? []), to])
    }
    for (const [line, receivers] of lines) this.tell(line.replace('\n', receivers.join(' ')))
  }

  #writes(batch: Batch): string {
    return batch.writes.map((write) => this.#telling.write(write)).join('; ')
  }

  /** The lines that `happen` reports. */
  #gather(happen: () => void): string[] {
    const before = this.told
    this.told = []
    happen()
    const lines = this.told
    this.told = before
    return lines
  }

  #under(heading: string, lines: readonly string[]): void {
    this.told.push(heading, ...lines.map((line) => `  ${line}`))
  }
}
