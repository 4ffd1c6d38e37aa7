import { compareKeys } from '../../lang/value-operations.ts'
import { RowCopies } from '../../proto/gen/decree/v1/record.ts'
import { type ChosenDecree, type Core, covers, type Member, majority, type NodeId } from '../core/index.ts'
import type { RepairBody } from '../peer/index.ts'
import { type MergedRows, mergeCopies, withoutSlotsUpTo } from '../store/index.ts'
import { recordAt } from './faults.ts'
import type { EngineOptions } from './host.ts'

type State = Core['state']

/** The interval between requests for copies while rows remain damaged. */
const REQUEST_TICKS = 25
/** The maximum number of rows in one request. */
const ROWS_MAX = 256
/** After damage is found, all rows are verified at this many bytes per tick, which takes a few milliseconds. */
const URGENT_SCRUB_BYTES = 128 * 1024
/** How long to wait for a row whose only readable copies are on members that cannot catch up. */
const STUCK_TICKS = 1_000

export interface RepairHost {
  send(to: NodeId, body: RepairBody): void
  /** Calls `done` once the current state is in the on-disk tables. */
  checkpoint(done: () => void): void
}

/** A member's latest response. */
interface Offer extends RowCopies {
  /** The copies reflect every slot up to this one. The value is 0 if the member was catching up. */
  readonly upTo: number
  /** Tombstones up to this slot may be missing from the copies. */
  readonly floor: number
  /** This node's `complete` mark and configuration version when it sent the request. */
  readonly after: number
  readonly version: number
}

/** Replaces this node's damaged rows with other members' copies. See "Damaged rows" in docs/internals/protocol.md. */
export class Repair {
  readonly #options: Pick<EngineOptions, 'id' | 'log' | 'view'>
  readonly #host: RepairHost
  readonly #damage: MergedRows['damage']
  readonly #offers = new Map<NodeId, Offer>()
  /** For each member, the latest snapshot chunk that this node could not read. */
  readonly #unserved = new Map<NodeId, { readonly cursor: string; readonly tick: number }>()
  /** For each row, the tick since which its only readable copies have been on members that cannot catch up. */
  readonly #stuckSince = new Map<string, number>()
  /** The rows of the latest request that are still damaged. */
  #wanted: readonly string[] = []
  /** Goes through the damaged rows in turn, so that unrepairable rows do not hold up the others. */
  #queue: Iterator<string, undefined> | null = null
  #requestAt = 0
  #checkpointAt = 0
  #wasDamaged = false

  constructor(options: Pick<EngineOptions, 'id' | 'log' | 'view' | 'merged'>, host: RepairHost) {
    this.#options = options
    this.#host = host
    this.#damage = options.merged.damage
  }

  tick(state: State): void {
    const damage = this.#damage
    if (damage.integrity?.isSuspect === true) damage.integrity.scrub(URGENT_SCRUB_BYTES)
    if (this.#options.view.isMerging === true) return
    this.#logChange()
    if (damage.count > 0) this.#repair(state)
    else if (this.#offers.size + this.#unserved.size > 0) {
      this.#offers.clear()
      this.#unserved.clear()
      this.#stuckSince.clear()
    }
    if (!damage.wantsCheckpoint || state.tick < this.#checkpointAt) return
    this.#checkpointAt = Number.POSITIVE_INFINITY
    this.#host.checkpoint(() => {
      // A checkpoint lists all damaged rows, so it must be rare while there are many.
      this.#checkpointAt = state.tick + damage.count / ROWS_MAX
    })
  }

  /** Records that a damaged row kept this node from serving a chunk to a member. */
  noteUnserved(member: NodeId, cursor: string, tick: number): void {
    this.#unserved.set(member, { cursor, tick })
  }

  #logChange(): void {
    const { log } = this.#options
    const { count } = this.#damage
    if (this.#wasDamaged === count > 0) return
    this.#wasDamaged = count > 0
    const [first] = this.#damage.rows()
    if (first === undefined) log.info({}, 'all damaged records have been replaced')
    else log.error({ ...recordAt(first), records: count }, 'found damaged records; check the disk and the memory')
  }

  #repair(state: State): void {
    const others = state.config.members.filter(({ id }) => id !== this.#options.id)
    for (const offer of this.#offers.values()) this.#use(offer, state)
    const hadRequest = this.#wanted.length > 0
    this.#wanted = this.#wanted.filter((at) => this.#damage.has(at))
    if (state.tick < this.#requestAt && !(hadRequest && this.#wanted.length === 0)) return
    const combinable = this.#useUnion(state)
    for (const at of this.#wanted) this.#damage.reread(at)
    if (isSettled(state) && this.#damage.integrity?.isMending !== true) this.#giveUp(others, combinable, state)
    this.#requestAt = state.tick + REQUEST_TICKS
    this.#offers.clear()
    this.#wanted = this.#nextRows()
    if (this.#wanted.length === 0) return
    const request = { version: state.config.version, after: state.marks.complete, rows: this.#wanted }
    for (const { id } of others) this.#host.send(id, { type: 'repairRequest', ...request })
  }

  #nextRows(): readonly string[] {
    const rows: string[] = []
    for (this.#queue ??= this.#damage.rows(); this.#queue !== null && rows.length < ROWS_MAX; ) {
      const { value } = this.#queue.next()
      if (value === undefined) this.#queue = null
      else rows.push(value)
    }
    return rows
  }

  #use({ copies, revision, upTo, floor }: Pick<Offer, 'copies' | 'revision' | 'upTo' | 'floor'>, state: State): void {
    const { marks, recent } = state
    // A copy must not put a row ahead of the rest of the store, so wait until this node has caught up with the sender.
    if (!isSettled(state) || upTo === 0 || upTo > marks.complete || revision > this.#options.view.revision) return
    const decrees: ChosenDecree[] = []
    for (let slot = upTo + 1; slot <= marks.complete; slot += 1) {
      const decree = recent.get(slot)
      if (decree === undefined) return
      decrees.push({ slot, decree })
    }
    this.#damage.repairByReplay(copies, decrees, floor > marks.floor)
  }

  /**
   * Combines the copies of members that each lack some slots. They may be unable to catch up, because this node's damage
   * keeps it from serving a snapshot.
   *
   * A majority of the members has every slot but the last two between them (see rule C). Exactly half of the members may
   * lack the slot before a membership change, which only a majority of the old members had to merge. Their marks must
   * therefore show that no slot is missing.
   *
   * Returns the rows that have enough copies, even if this attempt came too late to use them.
   */
  #useUnion(state: State): ReadonlySet<string> {
    const combinable = new Set<string>()
    // A copy from before a membership change may lack slots that its sender had to merge for that change.
    const offers = state.config.members
      .flatMap(({ id }) => this.#offers.get(id) ?? [])
      .filter(({ version }) => version === state.config.version)
    const floor = Math.max(0, ...offers.map((offer) => offer.floor))
    const revision = Math.max(0, ...offers.map((offer) => offer.revision))
    for (const at of this.#wanted) {
      const sources = offers.flatMap((offer) =>
        offer.copies.filter((copy) => copy.at === at && !copy.damaged).map((copy) => ({ offer, copy })),
      )
      if (sources.length + majority(state.config) <= state.config.members.length) continue
      // A member below the floor may hold a row whose tombstone has been dropped. Its copy counts only for the slots
      // after the floor, so another member must supply the slots up to the floor.
      if (sources.every(({ offer }) => offer.complete < floor)) continue
      let upTo = Math.max(0, Math.min(...sources.map(({ offer }) => offer.after)) - 2)
      if (sources.length < majority(state.config) && combinedComplete(sources.map(({ offer }) => offer)) < upTo)
        continue
      combinable.add(at)
      const copies = sources.map(({ offer, copy }) => (offer.complete < floor ? withoutSlotsUpTo(floor, copy) : copy))
      while (upTo < state.marks.complete && sources.some(({ offer }) => covers(offer, upTo + 1))) upTo += 1
      this.#use({ copies: [copies.reduce(mergeCopies)], revision, upTo, floor }, state)
    }
    return combinable
  }

  /**
   * Whether every other member's copy of a row is damaged too, or is on a member whose snapshot this node's damage has
   * blocked for `STUCK_TICKS`. Such a copy may be out of date, and its member cannot catch up until the row is replaced.
   */
  #isLost(at: string, others: readonly Member[], isCombinable: boolean, { tick, config }: State): boolean {
    const since = this.#stuckSince.get(at) ?? tick
    this.#stuckSince.delete(at)
    let isLost = true
    for (const { id } of others) {
      const offer = this.#offers.get(id)
      const unserved = this.#unserved.get(id)
      const copy = offer?.copies.find((each) => each.at === at)
      // A round without a response does not count, but does not restart the wait either.
      if (offer === undefined && since < tick) this.#stuckSince.set(at, since + REQUEST_TICKS)
      if (copy === undefined || offer?.version !== config.version || isCombinable) return false
      if (copy.damaged) continue
      if (unserved === undefined || compareKeys(at, unserved.cursor) <= 0) return false
      isLost &&= unserved.tick - since >= STUCK_TICKS
    }
    if (!isLost) this.#stuckSince.set(at, since)
    return isLost
  }

  #giveUp(others: readonly Member[], combinable: ReadonlySet<string>, state: State): void {
    for (const at of this.#stuckSince.keys()) if (!this.#damage.has(at)) this.#stuckSince.delete(at)
    const lost = this.#wanted.filter(
      (at) => this.#isLost(at, others, combinable.has(at), state) && this.#damage.giveUp(at),
    )
    if (lost[0] === undefined) return
    const fields = { ...recordAt(lost[0]), ...(lost.length === 1 ? {} : { further: lost.length - 1 }) }
    this.#options.log.error(fields, 'a record is damaged, and no other node could supply a copy')
  }

  receive(from: NodeId, body: RepairBody, state: State): void {
    const { version, after } = body
    if (body.type === 'repairRequest') {
      const chunk = this.#damage.copiesOf(body.rows.slice(0, ROWS_MAX))
      const { complete } = state.marks
      const floor = state.highestPeerFloor > complete ? state.highestPeerFloor : state.marks.floor
      const upTo = isSettled(state) ? complete : 0
      return this.#host.send(from, { type: 'repairCopies', version, after, upTo, floor, chunk })
    }
    const offer = { ...RowCopies.decode(body.chunk), upTo: body.upTo, floor: body.floor, after, version }
    this.#offers.set(from, offer)
    for (const { at, row } of offer.copies) this.#damage.repairExactly(at, row)
    this.#use(offer, state)
    // Under load, the decrees since the offers are soon forgotten.
    this.#useUnion(state)
  }
}

/** Returns the slot up to which every slot is covered by the marks of at least one offer. */
function combinedComplete(offers: readonly Offer[]): number {
  let complete = Math.max(0, ...offers.map((offer) => offer.complete))
  for (const { from, applied } of offers.toSorted((a, b) => a.from - b.from)) {
    if (from <= complete + 1) complete = Math.max(complete, applied)
  }
  return complete
}

/**
 * Whether the node will merge every slot after `complete` in full. That is not so if it has merged slots out of order,
 * or has received part of a snapshot. A row that was reset to its state at `complete` could then miss a write.
 */
function isSettled({ marks, syncMark, highestPeerFloor, phase }: State): boolean {
  const isCompleting = phase.type === 'leading' && phase.stage === 'completing'
  return marks.complete === marks.applied && syncMark === null && highestPeerFloor <= marks.complete && !isCompleting
}
