import type { NodeId } from '../../node/core/index.ts'
import { type PeerMessage, RebuildPoll } from '../../node/peer/index.ts'
import { damageIn } from '../../node/store/index.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

const POLL_ROUND_MS = 250

/** The ways in which a whole disk becomes unusable. */
type Loss =
  | { readonly type: 'log tail' }
  /** `progress` is the `DurableWrites.progress` of the older copy. */
  | { readonly type: 'reverted'; readonly progress: number }
  /** The node has reported its store as corrupt. */
  | { readonly type: 'detected' }

/** Tracks the damage on one machine's disk, checks how the node reacts, and rebuilds the node if its store is corrupt. */
export class MachineDamage {
  /** Whether the chunks of snapshots are dropped on arrival. */
  losesCopies = false
  /** Like `losesCopies`, but only for the chunks that come from these machines. */
  losesCopiesFrom: readonly Machine[] = []
  readonly #machine: Machine
  readonly #world: World
  #loss: Loss | null = null
  /** The current process's poll, and the nodes that have responded to it. */
  #rebuild: { readonly id: NodeId; readonly poll: RebuildPoll; readonly sound: Set<NodeId> } | null = null

  constructor(machine: Machine, world: World) {
    this.#machine = machine
    this.#world = world
  }

  get isLost(): boolean {
    return this.#loss !== null
  }

  /** Whether a file is damaged. Checkers must not read the node's store then, because that would reveal the damage to it. */
  get hasDamagedFile(): boolean {
    return this.#machine.disk.sorted?.isDamaged === true
  }

  /** Whether the node needs a rebuild, or will need one unless a merge first deletes its damaged file. */
  get isEndangered(): boolean {
    return this.isLost || this.hasDamagedFile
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
    if (this.#loss?.type === 'log tail') this.#fail('started although its log has lost synced frames')
  }

  onExit(): void {
    this.#rebuild = null
  }

  onWiped(): void {
    this.#loss = null
  }

  /** Restarts the node for a rebuild if the injected damage justifies `error`. Otherwise returns false. */
  handleError(error: unknown): boolean {
    const message = damageIn(error)
    if (message === null || !this.isEndangered) return false
    const { witness, schedule } = this.#world
    const machine = this.#machine
    this.#world.note(`${machine.name} is corrupt: ${message}`)
    if (message.includes('was synced up to')) witness.record('lost log tail detected by the sync mark')
    if (this.isReverted && machine.store !== null) witness.record('reverted disk detected by a peer')
    if (!this.isLost) {
      const role = machine.engine === null ? 'starting node' : machine.leads ? 'leader' : 'follower'
      witness.record(`damaged file stopped a ${role}`)
    }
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

  /** Called when a node sends a message to this machine. */
  onSent(message: PeerMessage): void {
    if (message.type === 'form' && message.form.to === this.#rebuild?.id) this.#rebuild.sound.add(message.form.from)
  }

  /** Returns true if the message was handled or dropped, and false if it is for the engine. */
  intercept(from: string, message: PeerMessage): boolean {
    if (message.type === 'form' && this.#rebuild?.poll.receive(message) === true) {
      const { size } = this.#rebuild.sound
      const members = Math.min(
        ...[message.form.formed, this.#world.truth.config].map((one) => one?.members.length ?? 0),
      )
      if (size <= members / 2) this.#fail(`discarded its data when ${size} of ${members} members had confirmed`)
      this.#world.witness.record(this.hasDamagedFile ? 'node with a damaged file rebuilt' : 'corrupt node rebuilt')
      this.#machine.wipe()
      this.#machine.start()
      return true
    }
    if (this.#loss?.type !== 'reverted') return this.#isLostCopy(from, message)
    // A reverted disk is undetectable without a witness, so only witnesses may reach the node.
    const { engine, identity } = this.#machine
    if (engine === null || message.type !== 'core' || message.message.to !== identity) return true
    if ((message.standing?.witnessed ?? 0) <= this.#loss.progress) return true
    engine.receive(message)
    if (this.isReverted && !this.#machine.isStopping)
      this.#fail('kept running although a peer has seen votes that its disk lacks')
    return true
  }

  #isLostCopy(from: string, message: PeerMessage): boolean {
    if (message.type !== 'core' || !('chunk' in message.message.body)) return false
    return this.losesCopies || this.losesCopiesFrom.some(({ name }) => name === from)
  }

  #fail(what: string): void {
    this.#world.checkSoon(() => {
      throw new Failure('damage', `${this.#machine.name} ${what}`)
    })
  }
}
