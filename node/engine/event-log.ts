import type { Core, Message, Role } from '../core/index.ts'
import type { Leader } from '../exec/index.ts'
import type { MemberBody } from '../peer/index.ts'

/** A node's logger. `fields` holds structured data, and `message` is one human-readable sentence. */
export interface Log {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

/** Maximum number of nodes from other clusters that are reported in the log. */
const FOREIGN_NODES_MAX = 100
/** A node logs that it is catching up only if it is at least this many slots behind. */
const BEHIND_SLOTS_MIN = 16
/**
 * A node logs a warning after this many ticks (3 s) without a leader. A normal election takes less time, even on a busy
 * machine.
 */
const LEADERLESS_TICKS = 300

/**
 * Logs a node's events for operators. Planned leader handoffs are logged at `debug` level, because they happen every
 * few seconds. Unplanned leader changes are logged at `info` level or above.
 */
export class EventLog {
  readonly #log: Log
  readonly #foreignNodes = new Set<string>()
  readonly #lost = new Set<string>()
  #role: Role = 'follower'
  #leader: string | null = null
  /** Whether the next leader change is planned, meaning that this node has sent or received a handoff request. */
  #isPlanned = false
  #isBehind = false
  #isClockOff = false
  #isLeaderless = false
  /** The last tick at which this node knew that a leader (possibly itself) was alive. */
  #ledAt = 0

  constructor(log: Log) {
    this.#log = log
  }

  /** Called when this node's role or the known leader changes. */
  onRoleChanged(role: Role, leader: Leader | null, ballot: number): void {
    const was = this.#role
    this.#role = role
    if (role === 'candidate') return
    const address = leader?.address ?? null
    const logChange = this.#isPlanned ? this.#log.debug.bind(this.#log) : this.#log.info.bind(this.#log)
    if (role === 'leader') logChange({ ballot }, 'leading')
    else if (was === 'leader') logChange({ leader: address }, 'no longer leading')
    else if (address !== null && address !== this.#leader) this.#log.debug({ leader: address, ballot }, 'following')
    if (address !== null || role === 'leader') {
      this.#leader = address
      this.#isPlanned = false
    }
  }

  /** Called for each consensus message that this node sends or receives. */
  onMessage({ body }: Message<MemberBody>): void {
    if (body.type === 'handoff') this.#isPlanned = true
  }

  tick(state: Core['state']): void {
    this.#tickLeader(state)
    const { knownChosen, marks, sync, phase } = state
    // A handoff can fail and leave us as the leader. The next leader change must then not be logged as planned.
    if (phase.type === 'leading' && phase.stage === 'established' && phase.handoff === null) this.#isPlanned = false
    const behind = knownChosen - marks.complete
    if (!this.#isBehind && sync !== null && behind >= BEHIND_SLOTS_MIN) {
      this.#isBehind = true
      this.#log.info({ complete: marks.complete, chosen: knownChosen }, 'lagging behind the other nodes; catching up')
    }
    if (this.#isBehind && sync === null && behind <= 1 && phase.type === 'follower') {
      this.#log.info({ complete: marks.complete }, 'caught up')
      this.#isBehind = false
    }
  }

  /**
   * Logs when this machine's clock goes out of sync or recovers. `aheadMs` is the clock's offset from the majority's
   * time, or 0 if the clock is in sync.
   */
  onClockChecked(aheadMs: number): void {
    const isOff = aheadMs !== 0
    if (isOff === this.#isClockOff) return
    this.#isClockOff = isOff
    if (!isOff) return this.#log.info({}, "this machine's clock is correct again")
    const seconds = (Math.abs(aheadMs) / 1_000).toFixed(1)
    const where = aheadMs > 0 ? 'ahead of' : 'behind'
    this.#log.warn({ aheadMs }, `this machine's clock is ${seconds} s ${where} the majority of members; correct it`)
  }

  #tickLeader({ tick, phase, leaderHeardAt, config }: Core['state']): void {
    this.#ledAt = Math.max(this.#ledAt, phase.type === 'leading' ? tick : leaderHeardAt)
    const isLeaderless = tick - this.#ledAt >= LEADERLESS_TICKS
    if (isLeaderless === this.#isLeaderless) return
    this.#isLeaderless = isLeaderless
    if (!isLeaderless) return this.#log.info({}, 'there is a leader again')
    // Report only current members. The set of lost peers may also contain former members.
    const addresses = config.members.map(({ address }) => address).sort()
    const lost = addresses.filter((address) => this.#lost.has(address)).join()
    this.#log.warn({ lost }, 'there is no leader, so calls fail; a majority of the nodes must run and reach each other')
  }

  onPeerLost(address: string): void {
    if (this.#lost.has(address)) return
    this.#lost.add(address)
    this.#log.warn({ peer: address }, 'lost a peer')
  }

  /** Called when a message arrives from `address`. If that peer was reported as lost, logs that it is back. */
  recordContact(address: string | undefined): void {
    if (address !== undefined && this.#lost.delete(address)) this.#log.info({ peer: address }, 'a lost peer is back')
  }

  /**
   * Logs that messages from `who` are ignored because they come from another cluster. Each sender is logged only once.
   */
  onForeignNode(who: string, cluster: string): void {
    if (this.#foreignNodes.has(who) || this.#foreignNodes.size >= FOREIGN_NODES_MAX) return
    this.#foreignNodes.add(who)
    this.#log.error({ peer: who, cluster }, 'ignoring messages from a node of another cluster')
  }
}
