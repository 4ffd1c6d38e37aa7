import type { Config, Core, Member, Message, MessageBody, NodeId } from '../core/index.ts'
import type { PingMessage } from '../peer/index.ts'
import type { Compared, UnequalRow } from '../store/index.ts'
import { ChosenBound } from './chosen-bound.ts'
import { judge, judgeAgain, type Merged } from './comparison-rules.ts'
import { Faults, type RecordFault, recordAt } from './faults.ts'
import type { EngineHost, EngineOptions } from './host.ts'

type State = Core['state']
type Chunk = Extract<MessageBody, { type: 'syncChunk' }>
type Request = Extract<MessageBody, { type: 'syncRequest' }>

/** Ticks between two pieces: 1 s. */
const REST_TICKS = 100
/** A member may take this many times as long to answer. It may have to make a checkpoint first. */
const PATIENCE_FACTOR = 10
/**
 * Second looks at missing rows are this many times rarer than pieces, because the other member has to make a checkpoint.
 * While much is deleted, there are always some rows that only one of the nodes has.
 */
const SECOND_FACTOR = 20
/** Ticks that a second look may wait until both nodes have merged enough. */
const SECOND_TICKS_MAX = 1_000
/** After a piece with more rows, the node rests longer, because small rows take the most time for their size. */
const ROWS_PER_REST = 1_000
/** Bytes that a single node reads at once. */
const PIECE_BYTES = 64 * 1024
/** The requests of the core have lower numbers. */
const NONCE_MIN = 2 ** 52

export interface ComparisonOptions extends Pick<EngineOptions, 'id' | 'log' | 'merged' | 'seed'> {
  /** Ticks between two pieces. Default 100. */
  readonly restTicks?: number | undefined
}

export interface ComparisonHost extends Pick<EngineHost, 'nowMs' | 'wallClockMs' | 'storedChunk'> {
  send(to: NodeId, body: MessageBody): void
  /** Whether the store has a merge in progress, which reading rows would finish without a pause. Default: false. */
  isMerging?(): boolean
  /** Calls `done` when the present state is in the tables on the disk. */
  checkpoint(done: () => void): void
}

/** A request for a piece. */
interface Asked {
  readonly nonce: number
  readonly member: Member
  readonly behind: string
}

/** Rows that the first look at a piece could not decide. */
interface SecondLook {
  readonly member: Member
  readonly behind: string
  readonly through: string
  readonly unclear: ReadonlyMap<string, UnequalRow>
  readonly untilTick: number
  /** See `ChosenBound`; null while it is not known. */
  bound: number | null
}

/**
 * Slowly compares all data of this node with that of another member, piece by piece, and replaces records that are
 * damaged here. It uses the rows on the disk of the other member, so it costs no write anything.
 * `comparison-rules.ts` explains the rules.
 */
export class Comparison {
  readonly #options: ComparisonOptions
  readonly #host: ComparisonHost
  readonly #restTicks: number
  readonly #faults: Faults
  readonly #bound = new ChosenBound()
  #ticks = 0
  /** Until this tick there is nothing to do, except to take an answer. */
  #dueAt: number
  #nonce: number
  /** Where the next piece begins. */
  #cursor = ''
  /** Pieces to look at before that one. */
  #detours: string[] = []
  #isOnDetour = false
  /** How many members have been passed over because they gave no answer. */
  #passedOver = 0
  #asked: Asked | null = null
  /** The answer to that request, while it waits for a merge. */
  #postponed: { readonly from: NodeId; readonly chunk: Chunk } | null = null
  #second: SecondLook | null = null
  /** Until this tick, only damaged records get a second look. */
  #secondDueAt = 0
  #comparedMs = 0

  constructor(options: ComparisonOptions, host: ComparisonHost) {
    this.#options = options
    this.#host = host
    this.#faults = new Faults(options.log)
    this.#restTicks = options.restTicks ?? REST_TICKS
    this.#dueAt = this.#restTicks
    this.#nonce = NONCE_MIN + (options.seed % 2 ** 31) * 2 ** 20
  }

  get faults(): readonly RecordFault[] {
    return this.#faults.all
  }

  /** When all data had last been compared, ms since 1970; 0: not since the start. */
  get comparedMs(): number {
    return this.#comparedMs
  }

  tick(state: State): void {
    this.#ticks += 1
    if (this.#host.isMerging?.() === true) return
    if (this.#postponed !== null) this.#hear(this.#postponed.from, this.#postponed.chunk, state)
    if (this.#ticks < this.#dueAt) return
    const { members } = state.config
    const others = members.filter(({ id }) => id !== this.#options.id)
    if (others.length === members.length) return
    this.#faults.keep(members)
    if (others.length === 0) return this.#readAlone()
    if (this.#asked !== null) this.#passOver()
    const second = this.#second
    if (second !== null) return this.#lookAgain(second, state)
    const next = others.findIndex(({ id }) => id > this.#options.id)
    const member = others[(Math.max(0, next) + this.#passedOver) % others.length]
    if (member !== undefined) this.#ask(member, this.#beginPiece(), 0)
  }

  /** A member has answered a ping. */
  ponged(ping: PingMessage): void {
    if (this.#second !== null) this.#bound.heard(ping)
  }

  /** This node has met a damaged record in the piece that begins here. */
  metDamage(cursor: string): void {
    if (!this.#detours.includes(cursor)) this.#detours.push(cursor)
  }

  /** Handles the messages of comparisons. Returns false for all others. */
  receive({ from, to, body }: Message, state: State): boolean {
    if (to !== this.#options.id) return false
    if (body.type === 'syncChunk') return this.#hear(from, body, state)
    if (body.type !== 'syncRequest' || body.compares === undefined) return false
    this.#serve(from, body, body.compares, state)
    return true
  }

  #serve(to: NodeId, { nonce, after, cursor: behind }: Request, slotMin: number, { marks }: State): void {
    // A checkpoint would be in vain if this node itself lacks the slot.
    const request = { cursor: behind, slotMin: slotMin <= marks.complete ? slotMin : 0 }
    this.#host.storedChunk(request, ({ chunk, cursor, upTo }) => {
      this.#host.send(to, { type: 'syncChunk', nonce, after, cursor, upTo, floor: marks.floor, chunk })
    })
  }

  #hear(from: NodeId, chunk: Chunk, state: State): boolean {
    const asked = this.#asked
    if (asked === null || chunk.nonce !== asked.nonce || from !== asked.member.id) return false
    this.#postponed = this.#host.isMerging?.() === true ? { from, chunk } : null
    if (this.#postponed !== null) return true
    this.#asked = null
    const compared = this.#options.merged.compare(chunk.chunk, asked.behind, chunk.cursor)
    this.#dueAt = this.#ticks + this.#restTicks * Math.max(1, (compared?.count ?? 0) / ROWS_PER_REST)
    if (compared === null) this.#passOver()
    else this.#compared(asked, compared, { own: state.marks.complete, other: chunk.upTo }, state.config)
    return true
  }

  #compared({ member, behind }: Asked, { unequal, through }: Compared, merged: Merged, config: Config): void {
    const second = this.#second
    this.#second = null
    this.#faults.compared({ behind, through }, member.id, new Set(unequal.map(({ at }) => at)))
    if (second !== null) {
      this.#decide(second, unequal, merged)
      return this.#endPiece(second.through)
    }
    const judged = unequal.map((row) => ({ row, verdict: judge(row, merged) }))
    const differing = judged.filter(({ verdict }) => verdict === 'difference')
    this.#faults.found(differing.map(({ row: { at } }) => ({ at, other: member, cursor: behind })))
    const mayLookAgain = ({ own }: UnequalRow): boolean => own === null || this.#ticks >= this.#secondDueAt
    const unclear = judged.flatMap(({ row, verdict }) => {
      return verdict === 'unclear' && mayLookAgain(row) ? [[row.at, row] as const] : []
    })
    if (unclear.length === 0) return this.#endPiece(through)
    this.#secondDueAt = this.#ticks + SECOND_FACTOR * this.#restTicks
    this.#bound.begin(config, this.#host.nowMs())
    const untilTick = this.#ticks + SECOND_TICKS_MAX
    this.#second = { member, behind, through, unclear: new Map(unclear), untilTick, bound: null }
  }

  /** Asks for the piece again when both nodes can have merged everything that was chosen at the first look. */
  #lookAgain(second: SecondLook, { config, accepted, marks }: State): void {
    second.bound ??= this.#bound.read(config, this.#options.id, accepted?.slot ?? 0, this.#host.nowMs())
    if (second.bound !== null && second.bound <= marks.complete) {
      return this.#ask(second.member, second.behind, second.bound)
    }
    if (this.#ticks >= second.untilTick) this.#passOver()
  }

  #decide({ member, behind, unclear, bound }: SecondLook, unequal: readonly UnequalRow[], merged: Merged): void {
    const faults: RecordFault[] = []
    for (const row of unequal) {
      const before = unclear.get(row.at)
      if (before === undefined || bound === null) continue
      const verdict = judgeAgain(before, row, merged, bound)
      if (verdict === 'difference') faults.push({ at: row.at, other: member, cursor: behind })
      if (verdict === 'damaged') faults.push({ at: row.at, other: null, cursor: behind })
      if (verdict === 'restorable' && row.row !== null) this.#restore(row.at, row.row, member)
    }
    this.#faults.found(faults)
  }

  #restore(at: string, row: Uint8Array, { address }: Member): void {
    const { merged, log } = this.#options
    merged.restore(at, row)
    const fields = { ...recordAt(at), peer: address }
    this.#host.checkpoint(() => log.warn(fields, 'a damaged record was replaced by that of a peer'))
  }

  /** The only member has nobody to compare with, but finds records that it cannot read. */
  #readAlone(): void {
    const behind = this.#beginPiece()
    const { at: damaged, cursor } = this.#options.merged.damaged(behind, PIECE_BYTES)
    this.#dueAt = this.#ticks + this.#restTicks
    this.#faults.compared({ behind, through: cursor }, null, new Set(damaged))
    this.#faults.found(damaged.map((at) => ({ at, other: null, cursor: behind })))
    this.#endPiece(cursor)
  }

  #ask(member: Member, behind: string, slotMin: number): void {
    this.#nonce += 1
    this.#asked = { nonce: this.#nonce, member, behind }
    this.#dueAt = this.#ticks + PATIENCE_FACTOR * this.#restTicks
    const whole = { after: 0, everything: false, whole: true }
    this.#host.send(member.id, { type: 'syncRequest', nonce: this.#nonce, cursor: behind, ...whole, compares: slotMin })
  }

  /** Known faults and damage are looked at between the pieces of the walk. */
  #beginPiece(): string {
    const detour = this.#isOnDetour ? undefined : (this.#detours.shift() ?? this.#faults.next()?.cursor)
    this.#isOnDetour = detour !== undefined
    return detour ?? this.#cursor
  }

  #endPiece(cursor: string): void {
    if (this.#isOnDetour) return
    this.#cursor = cursor
    if (cursor !== '') return
    this.#comparedMs = this.#host.wallClockMs()
    this.#passedOver = 0
  }

  /** The member gives no usable answer, so the next one is asked. Rows that are unclear are left for the next pass. */
  #passOver(): void {
    if (this.#second !== null) this.#endPiece(this.#second.through)
    this.#asked = null
    this.#second = null
    this.#passedOver += 1
  }
}
