import type { NodeId } from '../../node/core/index.ts'
import { type PeerMessage, RebuildPoll } from '../../node/peer/index.ts'
import { FILE_TABLES, type FileTable } from '../../node/store/checked/checksum.ts'
import { StoreError } from '../../node/store/errors.ts'
import { cursorOf } from '../../node/store/format/cursor.ts'
import { TABLES, textOf } from '../../node/store/tables.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

const POLL_ROUND_MS = 250
/** The key of the accepted decree in the table `journal`. */
const ACCEPTED_KEY = '\0'

/** Whether damage to a row can prevent the store from opening. */
export function isVital(table: FileTable, key: string): boolean {
  return table === 'state' || table === 'manifest' || (table === 'journal' && key === ACCEPTED_KEY)
}

/** Returns the cursor of the entry or session that a row belongs to, or null if the row is not replicated. */
export function recordOf(table: FileTable, latin1Key: string): string | null {
  const key = textOf(Buffer.from(latin1Key, 'latin1'))
  if (table === 'entries' || table === 'deletedEntries') return cursorOf({ table: 'entries', key })
  return table === 'sessions' || table === 'deletedSessions' ? cursorOf({ table: 'sessions', key }) : null
}

/** The ways in which a whole disk becomes unusable. */
type Loss =
  | { readonly type: 'log tail' }
  /** `progress` is the `DurableWrites.progress` of the older copy. */
  | { readonly type: 'reverted'; readonly progress: number }
  /** The node has reported its store as corrupt. */
  | { readonly type: 'detected' }

/** Tracks the damage on one machine's disk, checks how the node reacts, and rebuilds the node if its store is corrupt. */
export class MachineDamage {
  /** Whether other nodes' copies of rows are dropped on arrival, which keeps the node's damage unrepaired. */
  losesCopies = false
  /** Like `losesCopies`, but only for the copies that come from these machines. */
  losesCopiesFrom: readonly Machine[] = []
  /** The extra delay of other nodes' copies of rows, in ms. More decrees are chosen while a copy is in transit. */
  copyDelayMs = 0
  /** Whether to check the node's rows as soon as the node has no gap in its merged slots. */
  isCheckDue = false
  readonly #machine: Machine
  readonly #world: World
  readonly #delayed = new WeakSet<PeerMessage>()
  #loss: Loss | null = null
  /** The current process's poll, and the nodes that had no damage when they responded to it. */
  #rebuild: { readonly id: NodeId; readonly poll: RebuildPoll; readonly sound: Set<NodeId> } | null = null
  /** The number of damaged rows that the node knew of at the previous `checkRepairs`. */
  #knownCount = 0

  constructor(machine: Machine, world: World) {
    this.#machine = machine
    this.#world = world
  }

  get isLost(): boolean {
    return this.#loss !== null
  }

  /** Whether the node needs a rebuild, or may need one after its next restart. */
  get isEndangered(): boolean {
    const file = this.#machine.disk.rowFile
    if (this.isLost || file === null) return this.isLost
    return (
      file.hasResurrected('manifest') ||
      FILE_TABLES.some((table) => file.unreadable(table).some((key) => isVital(table, key)))
    )
  }

  /** The cursors of the entries and sessions that the node cannot read now, or could not read after a restart. */
  records(): ReadonlySet<string> {
    const { disk, store } = this.#machine
    const records = new Set(store?.merged.damage.rows())
    for (const table of TABLES) {
      for (const key of [...(disk.rowFile?.unreadable(table) ?? []), ...(disk.rowFile?.blank(table) ?? [])]) {
        const record = recordOf(table, key)
        if (record !== null) records.add(record)
      }
    }
    return records
  }

  /** Whether all rows are readable again. Rows that should not exist may remain, because the manifest hides them. */
  get isRepaired(): boolean {
    const { engine, disk } = this.#machine
    if (this.isEndangered || engine?.isDamaged !== false || this.records().size > 0) return false
    return TABLES.every((table) => (disk.rowFile?.unreadable(table).length ?? 0) === 0)
  }

  recordLoss(loss: Loss): void {
    this.#loss = loss
    // The checker forgets the node's durable state, so it could no longer judge an old process's messages.
    this.#machine.endShadow()
    this.#world.truth.lostDisk(this.#machine.identity)
  }

  /** Whether the node is running on an older copy of its disk without knowing it. */
  get isReverted(): boolean {
    return this.#loss?.type === 'reverted'
  }

  /** Whether the node must be rebuilt before it opens its store again. A real node records this in a marker file. */
  get isCorrupt(): boolean {
    return this.#loss?.type === 'detected'
  }

  onOpened(): void {
    if (this.#machine.disk.rowFile?.hasUnrelatedFaults === true)
      this.#world.witness.record('manifest repaired beside a damaged row')
    if (this.#loss?.type === 'log tail') this.#fail('started although its log has lost synced frames')
  }

  onExit(): void {
    this.#rebuild = null
    this.#knownCount = 0
  }

  onWiped(): void {
    this.#loss = null
  }

  /** Restarts the node for a rebuild if the injected damage justifies `error`. Otherwise returns false. */
  handleError(error: unknown): boolean {
    if (!(error instanceof StoreError && error.code === 'corrupt' && this.isEndangered)) return false
    const { witness, schedule } = this.#world
    const machine = this.#machine
    // A running node holds its vital rows in memory, so their damage is no reason to stop.
    if (machine.store !== null && !this.isReverted) return false
    if (error.message.includes('contradict its manifest') && machine.disk.rowFile?.hasUnrelatedFaults === true)
      this.#fail('could not start because of unrelated faults')
    this.#world.note(`${machine.name} is corrupt: ${error.message}`)
    if (error.message.includes('was synced up to')) witness.record('lost log tail detected by the sync mark')
    if (machine.store !== null) witness.record('reverted disk detected by a peer')
    this.recordLoss({ type: 'detected' })
    machine.crash('kill')
    schedule.after(1, () => machine.start())
    return true
  }

  /** Polls the members until they can rebuild this node, as `waitUntilRebuildable` does. */
  awaitRebuild(addresses: readonly string[]): void {
    const { schedule, network, witness } = this.#world
    const { name, address } = this.#machine
    const id = schedule.count.toString(16).padStart(16, '0')
    const rebuild = { id, poll: new RebuildPoll(id, address, addresses), sound: new Set<NodeId>() }
    this.#rebuild = rebuild
    const ask = (round: number): void => {
      if (this.#rebuild !== rebuild) return
      if (round === 1) witness.record('corrupt data kept until a majority was sound')
      rebuild.poll.ask((to, message) => {
        const receiver = this.#world.machineAt(to)
        network.send(name, receiver.name, () => receiver.receive(name, message))
      })
      schedule.after(POLL_ROUND_MS, () => ask(round + 1))
    }
    ask(0)
  }

  /** Called when a node sends a message to this machine. `damagedRows` is the number that the sender knows of. */
  onSent(message: PeerMessage, damagedRows: number): void {
    if (message.type !== 'form' || message.form.to !== this.#rebuild?.id) return
    if (damagedRows === 0) this.#rebuild.sound.add(message.form.from)
  }

  /** Returns true if the message was handled or dropped, and false if it is for the engine. */
  intercept(from: string, message: PeerMessage): boolean {
    if (message.type === 'form' && this.#rebuild?.poll.receive(message) === true) {
      const { size } = this.#rebuild.sound
      const members = Math.min(
        ...[message.form.formed, this.#world.truth.config].map((one) => one?.members.length ?? 0),
      )
      if (size <= members / 2) this.#fail(`discarded its data when ${size} of ${members} members had confirmed`)
      this.#world.witness.record('corrupt node rebuilt')
      this.#machine.wipe()
      this.#machine.start()
      return true
    }
    if (this.#loss?.type !== 'reverted') return this.#holdsBack(from, message)
    // A reverted disk is undetectable without a witness, so only witnesses may reach the node.
    const { engine, identity } = this.#machine
    if (engine === null || message.type !== 'core' || message.message.to !== identity) return true
    if ((message.standing?.witnessed ?? 0) <= this.#loss.progress) return true
    engine.receive(message)
    if (this.isReverted) this.#fail('kept running although a peer has seen votes that its disk lacks')
    return true
  }

  /** Drops or delays a message that contains copies of rows. Returns false if the message is due now. */
  #holdsBack(from: string, message: PeerMessage): boolean {
    if (message.type !== 'core' || !('chunk' in message.message.body)) return false
    if (this.losesCopiesFrom.some(({ name }) => name === from)) return true
    if (this.losesCopies || this.copyDelayMs === 0 || this.#delayed.has(message)) return this.losesCopies
    this.#delayed.add(message)
    this.#world.schedule.after(this.copyDelayMs, () => this.#machine.receive(from, message))
    return true
  }

  /** Checks the rows soon after a repair, because a later write could hide a wrong one. */
  checkRepairs(): void {
    const { store, engine, name } = this.#machine
    if (store === null || engine?.core == null || this.isLost) return
    const { count } = store.merged.damage
    const before = this.#knownCount
    this.#knownCount = count
    if (count > before) this.#world.witness.record('damaged row detected')
    if (count < before) this.#world.witness.record('damaged row replaced on a running node')
    this.isCheckDue ||= count < before
    const { complete, applied } = engine.core.state.marks
    if (!this.isCheckDue || complete < applied) return
    this.isCheckDue = false
    this.#world.truth.checkSessions(name, complete, store.view)
    this.#world.truth.decrees.checkComplete(name, complete, store.view)
  }

  #fail(what: string): void {
    this.#world.checkSoon(() => {
      throw new Failure('damage', `${this.#machine.name} ${what}`)
    })
  }
}
