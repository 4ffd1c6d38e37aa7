import type { Config, Core, Member, NodeId } from '../core/index.ts'
import type { ComparisonBody, PingMessage } from '../peer/index.ts'
import { TICK_MS } from '../shared/tick.ts'
import type { ComparisonResult, UnequalRow } from '../store/index.ts'
import { ChosenBound } from './chosen-bound.ts'
import { classifyMismatch, type Merged, recheckMismatch } from './comparison-rules.ts'
import { Faults, type RecordFault } from './faults.ts'
import type { EngineHost, EngineOptions } from './host.ts'

type State = Core['state']
type Chunk = Extract<ComparisonBody, { type: 'compareChunk' }>
type Request = Extract<ComparisonBody, { type: 'compareRequest' }>

/** By default, the comparison pauses for one second after each chunk. */
const CHUNK_INTERVAL_TICKS = 100
/** In a large store, the pause shrinks so that a full pass takes an hour. The lower bound limits the disk reads. */
const PASS_TICKS = 3_600_000 / TICK_MS
const CHUNK_INTERVAL_TICKS_MIN = 10
/**
 * A shortened pause is at least this many times as long as comparing a chunk. Serving a chunk and verifying the storage
 * each take about as long, so the checks use about 6% of a node's time if its peers are equally fast.
 */
const PAUSE_FACTOR_MIN = 50
/** The weight of the latest chunk in the mean time. */
const MEAN_WEIGHT = 1 / 16
/**
 * The timeout for a chunk request, as a multiple of the interval between chunks. The timeout is generous because the
 * peer may have to write a checkpoint before responding.
 */
const REQUEST_TIMEOUT_FACTOR = 10
/**
 * The minimum time between rechecks of missing rows, as a multiple of the pause between chunks. Each recheck can force
 * the peer to write a checkpoint. Without this limit, a delete-heavy workload would trigger rechecks constantly.
 */
const RECHECK_INTERVAL_FACTOR = 20
/** How many ticks a `Recheck` may wait for this node to catch up with the cluster. */
const RECHECK_TICKS_MAX = 1_000
/** If a chunk contains more than this many rows, we pause proportionally longer to make up for the extra work. */
const ROWS_PER_INTERVAL = 1_000
/** The approximate size of a chunk. A node also verifies this much of its own storage per interval. */
const CHUNK_BYTES = 64 * 1024

export interface ComparisonOptions extends Pick<EngineOptions, 'id' | 'log' | 'merged' | 'seed'> {
  /** How long to pause after comparing each chunk, in ticks. Default 100. */
  readonly restTicks?: number | undefined
}

export interface ComparisonHost extends Pick<EngineHost, 'nowMs' | 'wallClockMs' | 'storedChunk'> {
  send(to: NodeId, body: ComparisonBody): void
  /**
   * Whether the store is in the middle of applying a decree. The comparison waits in that case, because reading rows
   * would force the store to apply the rest of the decree synchronously. If this method is omitted, the comparison
   * never waits.
   */
  isMerging?(): boolean
  usedBytes(): number
  /** Called during a long comparison, so that a leader can show that it is alive. */
  readonly keepAlive?: () => void
}

/** A request for a chunk. */
interface PendingRequest {
  readonly id: number
  readonly member: Member
  readonly behind: string
}

/**
 * A chunk that we will compare again once both nodes have caught up. While either node lags, we cannot distinguish a
 * lost row from a recently deleted one.
 */
interface Recheck {
  readonly member: Member
  readonly behind: string
  readonly through: string
  readonly unclear: ReadonlyMap<string, UnequalRow>
  readonly untilTick: number
  /**
   * The slot that both nodes must reach before the recheck. It is high enough to cover every decree chosen before the
   * original comparison. Null until `ChosenBound` has computed it.
   */
  bound: number | null
}

/**
 * Compares all of this node's data with another member's data in the background, one chunk at a time. Also has this
 * node's storage verify its files at the same pace. See `comparison-rules.ts` for the rules.
 */
export class Comparison {
  readonly #options: ComparisonOptions
  readonly #host: ComparisonHost
  readonly #restTicks: number
  readonly #faults: Faults
  readonly #bound = new ChosenBound()
  #ticks = 0
  /** The tick at which to request the next chunk, or to give up on the pending request. */
  #dueAt: number
  #requestId: number
  /** Start of the next chunk. */
  #cursor = ''
  #isPriorityChunk = false
  /** Number of members skipped because they did not respond. */
  #skippedMembers = 0
  #pendingRequest: PendingRequest | null = null
  /** A chunk that arrived while the store was applying a decree. It is compared when the store has finished. */
  #postponed: { readonly from: NodeId; readonly chunk: Chunk } | null = null
  #recheck: Recheck | null = null
  /** The earliest tick at which a missing row may trigger another `Recheck`. */
  #recheckDueAt = 0
  #comparedMs = 0
  #scrubAt = 0
  #scrubbedChunks = 0
  /** The mean time for comparing a chunk. It rises if the disk is slow or the machine is overloaded. */
  #chunkMs = 0

  constructor(options: ComparisonOptions, host: ComparisonHost) {
    this.#options = options
    this.#host = host
    this.#faults = new Faults(options.log)
    this.#restTicks = options.restTicks ?? CHUNK_INTERVAL_TICKS
    this.#dueAt = this.#restTicks
    this.#requestId = (options.seed % 2 ** 31) * 2 ** 20
  }

  get faults(): readonly RecordFault[] {
    return this.#faults.all
  }

  /** The time of the last full comparison, in ms since 1970, or 0 if there has been none since startup. */
  get comparedMs(): number {
    return this.#comparedMs
  }

  /** The expected duration of a full comparison, in ms. */
  get passMs(): number {
    return this.#chunks * this.#intervalTicks * TICK_MS
  }

  get #chunks(): number {
    return Math.ceil(this.#host.usedBytes() / CHUNK_BYTES)
  }

  get #intervalTicks(): number {
    const ticksMin = Math.max(CHUNK_INTERVAL_TICKS_MIN, (PAUSE_FACTOR_MIN * this.#chunkMs) / TICK_MS)
    return Math.min(this.#restTicks, Math.floor(Math.max(ticksMin, PASS_TICKS / this.#chunks)))
  }

  #timed<T>(compare: () => T): T {
    const beganMs = this.#host.nowMs()
    const result = compare()
    this.#chunkMs += MEAN_WEIGHT * (this.#host.nowMs() - beganMs - this.#chunkMs)
    return result
  }

  tick(state: State): void {
    this.#ticks += 1
    if (this.#ticks >= this.#scrubAt) this.#scrub(state)
    if (this.#host.isMerging?.() === true) return
    if (this.#postponed !== null) this.#onChunk(this.#postponed.from, this.#postponed.chunk, state)
    if (this.#ticks < this.#dueAt) return
    const { members } = state.config
    const others = members.filter(({ id }) => id !== this.#options.id)
    if (others.length === members.length) return
    this.#faults.forgetRemovedMembers(members)
    if (others.length === 0) return
    if (this.#pendingRequest !== null) this.#skipMember()
    const recheck = this.#recheck
    if (recheck !== null) return this.#scheduleRecheck(recheck, state)
    const next = others.findIndex(({ id }) => id > this.#options.id)
    const member = others[(Math.max(0, next) + this.#skippedMembers) % others.length]
    if (member !== undefined) this.#requestChunk(member, this.#beginChunk(), 0)
  }

  /** Handles a ping response. The responses determine which slot this node must reach before a `Recheck`. */
  onPong(ping: PingMessage): void {
    if (this.#recheck !== null) this.#bound.onPong(ping)
  }

  receive(from: NodeId, body: ComparisonBody, state: State): void {
    if (body.type === 'compareChunk') this.#onChunk(from, body, state)
    else this.#serve(from, body, state)
  }

  #serve(to: NodeId, { id, cursor: behind, slotMin }: Request, { marks }: State): void {
    // The peer wants data that includes all changes up to `slotMin`. If we have not reached that slot yet, send
    // whatever is on disk. The reply's `upTo` field lets the peer detect stale data.
    const request = { cursor: behind, slotMin: slotMin <= marks.complete ? slotMin : 0 }
    this.#host.storedChunk(request, ({ chunk, cursor, upTo }) => {
      this.#host.send(to, { type: 'compareChunk', id, cursor, upTo, floor: marks.floor, chunk })
    })
  }

  #onChunk(from: NodeId, chunk: Chunk, state: State): void {
    const asked = this.#pendingRequest
    if (asked === null || chunk.id !== asked.id || from !== asked.member.id) return
    this.#postponed = this.#host.isMerging?.() === true ? { from, chunk } : null
    if (this.#postponed !== null) return
    this.#pendingRequest = null
    const { merged } = this.#options
    const compared = this.#timed(() => merged.compare(chunk.chunk, asked.behind, chunk.cursor, this.#host.keepAlive))
    this.#dueAt = this.#ticks + this.#intervalTicks * Math.max(1, (compared?.count ?? 0) / ROWS_PER_INTERVAL)
    if (compared === null) this.#skipMember()
    else this.#onCompared(asked, compared, { own: state.marks.complete, other: chunk.upTo }, state.config)
  }

  #onCompared(
    { member, behind }: PendingRequest,
    { unequal, through }: ComparisonResult,
    merged: Merged,
    config: Config,
  ): void {
    const recheck = this.#recheck
    this.#recheck = null
    this.#faults.clearRepaired({ behind, through }, member.id, new Set(unequal.map(({ at }) => at)))
    if (recheck !== null) {
      this.#finishRecheck(recheck, unequal, merged)
      return this.#endChunk(recheck.through)
    }
    const judged = unequal.map((row) => ({ row, verdict: classifyMismatch(row, merged) }))
    const differing = judged.filter(({ verdict }) => verdict === 'difference')
    this.#faults.record(differing.map(({ row: { at } }) => ({ at, other: member, cursor: behind })))
    const mayRecheck = this.#ticks >= this.#recheckDueAt
    const unclear = judged.flatMap(({ row, verdict }) => {
      return verdict === 'unclear' && mayRecheck ? [[row.at, row] as const] : []
    })
    if (unclear.length === 0) return this.#endChunk(through)
    this.#recheckDueAt = this.#ticks + RECHECK_INTERVAL_FACTOR * this.#restTicks
    this.#bound.begin(config, this.#host.nowMs())
    const untilTick = this.#ticks + RECHECK_TICKS_MAX
    this.#recheck = { member, behind, through, unclear: new Map(unclear), untilTick, bound: null }
  }

  /** Requests the chunk a second time once this node has caught up. Gives up if catching up takes too long. */
  #scheduleRecheck(recheck: Recheck, { config, accepted, marks }: State): void {
    recheck.bound ??= this.#bound.read(config, this.#options.id, accepted?.slot ?? 0, this.#host.nowMs())
    if (recheck.bound !== null && recheck.bound <= marks.complete) {
      return this.#requestChunk(recheck.member, recheck.behind, recheck.bound)
    }
    if (this.#ticks >= recheck.untilTick) this.#skipMember()
  }

  #finishRecheck({ member, behind, unclear, bound }: Recheck, unequal: readonly UnequalRow[], merged: Merged): void {
    const faults: RecordFault[] = []
    for (const row of unequal) {
      const before = unclear.get(row.at)
      if (before === undefined || bound === null) continue
      const verdict = recheckMismatch(before, row, merged, bound)
      if (verdict === 'difference') faults.push({ at: row.at, other: member, cursor: behind })
    }
    this.#faults.record(faults)
  }

  /** A single node has no peer to compare with, so its passes only verify its files. */
  #scrub({ config }: State): void {
    this.#scrubAt = this.#ticks + this.#intervalTicks
    this.#options.merged.scrub(CHUNK_BYTES)
    if (config.members.length > 1 || ++this.#scrubbedChunks < this.#chunks) return
    this.#scrubbedChunks = 0
    this.#comparedMs = this.#host.wallClockMs()
  }

  #requestChunk(member: Member, behind: string, slotMin: number): void {
    this.#requestId += 1
    this.#pendingRequest = { id: this.#requestId, member, behind }
    this.#dueAt = this.#ticks + REQUEST_TIMEOUT_FACTOR * this.#restTicks
    this.#host.send(member.id, { type: 'compareRequest', id: this.#requestId, cursor: behind, slotMin })
  }

  /**
   * Returns the cursor of the next chunk to check. We alternate between chunks with known problems and the regular
   * scan, so that the scan keeps moving.
   */
  #beginChunk(): string {
    const detour = this.#isPriorityChunk ? undefined : this.#faults.next()?.cursor
    this.#isPriorityChunk = detour !== undefined
    return detour ?? this.#cursor
  }

  #endChunk(cursor: string): void {
    if (this.#isPriorityChunk) return
    this.#cursor = cursor
    if (cursor !== '') return
    this.#comparedMs = this.#host.wallClockMs()
    this.#skippedMembers = 0
  }

  /**
   * Gives up on the current member and switches to the next. This abandons any pending recheck, but the next full scan
   * will visit that chunk again.
   */
  #skipMember(): void {
    if (this.#recheck !== null) this.#endChunk(this.#recheck.through)
    this.#pendingRequest = null
    this.#recheck = null
    this.#skippedMembers += 1
  }
}
