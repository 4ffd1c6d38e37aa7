import { Core } from '../core.ts'
import type { Effects, Event } from '../effects.ts'
import type { Message } from '../messages.ts'
import type { CoreOptions } from '../options.ts'
import type { Rules } from '../rules.ts'
import type { Config } from '../types.ts'
import { Disk } from './disk.ts'
import { ballot, formatAccepted, idOf, marks, nameOf, role, TranscriptFormatter } from './transcript-formatter.ts'

/**
 * Default options for scenarios. Leader rotation is disabled, and the timeout for suspecting the leader is constant.
 */
const OPTIONS: CoreOptions = {
  heartbeatTicks: 5,
  suspectTicksMin: 20,
  suspectTicksMax: 20,
  rotateTicks: 0,
  extensionsMax: 0,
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
  /** The durable data, which survives a crash. */
  disk: Disk
  /** The data visible to readers: the durable data plus the writes in progress. */
  view: Disk
  /** Writes in progress, oldest first. */
  underWay: Batch[]
  /** If true, writes stay pending until a scenario command completes them. Otherwise they complete immediately. */
  isSlow: boolean
  /** Null after a crash. */
  core: Core | null
  lives: number
}

/**
 * A simulated cluster: real cores with simulated disks, and a network that holds every message until a scenario command
 * delivers or drops it.
 */
export class World {
  /** The nodes that report damage in their heartbeat responses. */
  readonly damaged = new Set<Node>()
  /** A leader's work in each tick. */
  busyMs = 0
  /** The nodes that are compiling stored programs. */
  readonly preparing = new Set<Node>()
  readonly options: CoreOptions
  readonly nodes: Node[]
  /** Messages in transit, in the order they were sent. */
  network: Message[] = []
  /** Ordered pairs of nodes whose connection is cut, as `A->B`. */
  readonly cuts = new Set<string>()
  /** The output lines produced since the last call to `takeOutput`. */
  outputLines: string[] = []
  /** The kinds of all events, messages, writes and notices so far, such as `message promise`. */
  readonly seen = new Set<string>()
  readonly #rowsPerChunk: number
  readonly #rules: Rules
  readonly #formatter: TranscriptFormatter

  constructor(size: number, options: Partial<CoreOptions>, rowsPerChunk: number, rules: Rules) {
    this.options = { ...OPTIONS, ...options }
    this.#rowsPerChunk = rowsPerChunk
    this.#rules = rules
    const names = [...'ABCDEFG'].slice(0, size)
    const members = names.map((name) => ({ id: idOf(name), address: `${name}:1` }))
    const config: Config = { cluster: 'c', version: 1, members }
    this.#formatter = new TranscriptFormatter(config)
    this.nodes = []
    for (const name of names) this.addNode(name, config)
  }

  /** Creates and starts a node with an empty disk and the given configuration. */
  addNode(name: string, config: Config): Node {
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

  /**
   * Crashes the node. `keeping` specifies how many of the oldest pending writes still reach the disk, without being
   * acknowledged. The remaining writes are lost.
   */
  crash(node: Node, keeping: number): void {
    for (const { writes } of node.underWay.slice(0, keeping)) node.disk.apply(writes)
    for (const batch of node.underWay.slice(keeping)) this.print(`lost: ${this.#formatWrites(batch)}`)
    node.underWay = []
    node.core = null
  }

  /** Delivers an event to the node. Unless the node's disk is slow, also completes the resulting writes immediately. */
  step(node: Node, event: Event): void {
    if (node.core === null) return
    this.seen.add(`event ${event.type}`)
    const { persist, send, notices } = node.core.step(event)
    if (persist !== null) {
      for (const { type } of persist.writes) this.seen.add(`write ${type}`)
      node.view.apply(persist.writes)
      node.underWay.push(persist)
      this.print(`${node.name} writes ${this.#formatWrites(persist)}`)
    }
    this.#send(send)
    for (const { type } of notices) this.seen.add(`notice ${type}`)
    if (notices.length > 0) {
      this.print(`${node.name}: ${notices.map((notice) => this.#formatter.notice(notice)).join('; ')}`)
    }
    for (const notice of notices) {
      if (notice.type !== 'serve') continue
      const { to, nonce, after, upTo } = notice
      const chunk = node.view.chunk(after, notice.cursor, this.#rowsPerChunk)
      const { floor } = node.view.marks
      const { cluster } = node.view.config
      const body = { type: 'syncChunk', nonce, after, upTo, floor, ...chunk } as const
      this.#send([{ cluster, from: idOf(node.name), to, body }])
    }
    while (!node.isSlow && node.underWay.length > 0) this.persistOldest(node)
    // A removed node shuts down cleanly. Model that as a crash in which all pending writes reach the disk.
    if (notices.some(({ type }) => type === 'removed')) this.crash(node, node.underWay.length)
  }

  persistOldest(node: Node): void {
    const batch = node.underWay.shift()
    if (batch === undefined) throw new Error(`${node.name} has no pending write`)
    node.disk.apply(batch.writes)
    const lines = this.#capture(() => this.step(node, { type: 'persisted', token: batch.token }))
    if (node.isSlow) this.#printSection(`${node.name} <- disk  ${this.#formatWrites(batch)}`, lines)
    else this.outputLines.push(...lines)
  }

  /**
   * Ticks the node once.
   *
   * @param count the number of ticks so far, for the transcript heading "after N ticks"
   */
  tick(node: Node, count: number): void {
    const lines = this.#capture(() =>
      this.step(node, {
        type: 'tick',
        isPreparing: this.preparing.has(node),
        busyMs: this.busyMs,
      }),
    )
    if (lines.length > 0) this.#printSection(`${node.name} after ${count} ${count === 1 ? 'tick' : 'ticks'}`, lines)
  }

  /** Takes the message from the network and delivers it. */
  deliver(message: Message): void {
    const node = this.nodes.find(({ name }) => name === nameOf(message.to))
    if (node === undefined || node.core === null) throw new Error(`${nameOf(message.to)} is down`)
    this.network = this.network.filter((other) => other !== message)
    const lines = this.#capture(() => this.step(node, { type: 'message', message }))
    this.#printSection(`${node.name} <- ${nameOf(message.from)}  ${this.#formatter.message(message)}`, lines)
  }

  print(line: string): void {
    this.outputLines.push(line)
  }

  /** Returns the lines reported since the last call, formatted for the scenario. */
  takeOutput(): readonly string[] {
    const lines = this.outputLines.map((line) => this.#formatter.numberRequests(line))
    this.outputLines = []
    return lines
  }

  describe(message: Message): string {
    return this.#formatter.numberRequests(this.#formatter.message(message))
  }

  /** Returns a one-line summary of a node's state. */
  summarize({ name, core, disk }: Node): string {
    const { promised, accepted, marks: merged } = core?.state ?? disk
    const facts = [`promised ${ballot(promised)}`, `accepted ${formatAccepted(accepted)}`, marks(merged)]
    const does = core === null ? 'is down' : role(core.role, core.state.leader)
    return `${[`${name} ${does}`, ...facts].join(', ')}${this.#formatter.configSuffix(core?.state.config ?? disk.config)}`
  }

  /**
   * Sends messages and logs them in the transcript. Identical messages to several nodes are logged on one line, and
   * messages that are dropped immediately are marked as such.
   */
  #send(messages: readonly Message[]): void {
    const lines = new Map<string, string[]>()
    for (const sent of messages) {
      this.seen.add(`message ${sent.body.type}`)
      const from = nameOf(sent.from)
      const isDamaged = [...this.damaged].some(({ name }) => name === from)
      const message =
        isDamaged && sent.body.type === 'heartbeatAck' ? { ...sent, body: { ...sent.body, isDamaged } } : sent
      const to = nameOf(message.to)
      const receiver = this.nodes.find(({ name }) => name === to)
      const isLost = this.cuts.has(`${from}->${to}`) || receiver === undefined || receiver.core === null
      if (!isLost) this.network.push(message)
      const line = `${this.#formatter.message(message)}`
      const arrow = isLost ? '-x' : '->'
      const key = `${from} ${arrow} \n  ${line}`
      lines.set(key, [...(lines.get(key) ?? []), to])
    }
    for (const [line, receivers] of lines) this.print(line.replace('\n', receivers.join(' ')))
  }

  #formatWrites(batch: Batch): string {
    return batch.writes.map((write) => this.#formatter.write(write)).join('; ')
  }

  /** Runs `action` and captures the output lines that it produces. */
  #capture(action: () => void): string[] {
    const before = this.outputLines
    this.outputLines = []
    action()
    const lines = this.outputLines
    this.outputLines = before
    return lines
  }

  #printSection(heading: string, lines: readonly string[]): void {
    this.outputLines.push(heading, ...lines.map((line) => `  ${line}`))
  }
}
