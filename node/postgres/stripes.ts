import type { Connection, Row } from './connection.ts'
import { failureKindOf } from './failures.ts'
import type { Horizon, Horizons, Range } from './horizons.ts'
import type { ChangeQuery, ChangeSnapshot, Ordering, Plan, Remedy, Start } from './ordering.ts'
import { STRIPED_REVISIONS, STRIPES } from './statements.ts'
import type { StripeStatements } from './striped-statements.ts'

/** Reserved for batches that take turns. They never overlap, and together they keep the stripe from becoming idle. */
const TURN_STRIPE = 0
/** Raising a stripe aborts any batch that is using it, so a stripe must first be idle for this long. */
const STRIPE_IDLE_MS = 1_000
/** Reads that still conflict after this many retries run as writers, which can take locks. */
const READ_RETRIES_MAX = 4

/**
 * Orders transactions on a distributed database with a table of counters, the stripes. Each stripe contains the number
 * of a block of revisions. docs/internals/stripes.md explains why this is correct.
 */
export class StripedOrdering implements Ordering {
  /** A distributed commit can fail in more ways than we know. */
  readonly mayFailAfterCommit = true
  readonly #connection: Connection
  readonly #statements: StripeStatements
  readonly #horizons: Horizons
  /** The stripe for batches that take no turn. Processes may share a stripe, but then their concurrent batches conflict. */
  #ownStripe = 1 + Math.floor(Math.random() * (STRIPES - 1))
  /** The stripe of the latest batch. */
  #stripe = TURN_STRIPE
  /** The blocks of all stripes, as the latest batch's barrier returned them. */
  #blocks: readonly number[] = []

  constructor(connection: Connection, statements: StripeStatements, horizons: Horizons) {
    this.#connection = connection
    this.#statements = statements
    this.#horizons = horizons
  }

  get entryParameters(): readonly unknown[] {
    return [this.#stripe]
  }

  async begin({ mayWrite, caution }: Plan): Promise<Start> {
    const { begin, run, statements } = this.#connection
    const { barrier, takeAll } = this.#statements
    const text = mayWrite ? statements.begin : statements.beginReading
    // A reader that includes the stripes in its snapshot can report an exact revision, but may conflict with any writer.
    const includesStripes = !mayWrite && caution === 'none'
    this.#stripe = caution === 'none' ? this.#ownStripe : TURN_STRIPE
    const [, [row], , , [head]] = await Promise.all([
      // The barrier can wait for locks, so the short timeout that detects a dead connection must come before it.
      begin(includesStripes ? text : ''),
      run(barrier),
      !includesStripes && run(text),
      mayWrite && caution !== 'none' && run(caution === 'exclusive' ? takeAll : statements.takeTurn),
      mayWrite ? run(statements.head, [this.#stripe]) : run(statements.readingHead),
    ])
    this.#blocks = blocksOf(row)
    const { ended, next } = horizonOf(this.#blocks)
    return {
      head,
      revision: mayWrite ? this.#revisionAbove(Math.max(Number(head?.block), ...this.#blocks)) : ended,
      seenAtLeast: includesStripes && ended + 1 === next ? undefined : ended,
    }
  }

  skipPast(revision: number): number {
    return this.#revisionAbove(blockOf(revision))
  }

  /** Returns the start of the batch's stripe's first block above `block`. No two stripes have a block in common. */
  #revisionAbove(block: number): number {
    return (block + STRIPES - ((block + STRIPES - this.#stripe) % STRIPES)) * STRIPED_REVISIONS
  }

  beforeWrites(revision: number, used: number): Promise<unknown> {
    // The lane splits a batch that fails like this. The last revision of a block is reserved (see `Horizons.knownAt`).
    if (used >= STRIPED_REVISIONS - 1) throw new Error('the transaction needs more revisions than its block contains')
    // The stripe comes first. Otherwise we could lock an entry that the holder of all stripes needs, and deadlock.
    return this.#connection.run(this.#statements.raise, [this.#stripe, blockOf(revision)])
  }

  waitedFor(revision: number): boolean {
    const block = blockOf(revision)
    return block > (this.#blocks[block % STRIPES] ?? block)
  }

  async afterConflict({ mayWrite, caution }: Plan, retries: number, tookMs: number): Promise<Remedy> {
    if (!mayWrite) return { caution: retries < READ_RETRIES_MAX ? 'turn' : 'exclusive', isContended: true }
    if (caution !== 'none') return { caution: 'exclusive', isContended: true }
    if (!(await this.#moveIfStripeChanged())) return { caution: 'turn', isContended: true }
    // A conflict over the stripe says nothing about the keys, so the batch first tries another stripe.
    if (retries === 0) return { caution: 'none', isContended: false }
    // A batch this slow would lose any stripe, because the stripe appears idle.
    return { caution: tookMs > STRIPE_IDLE_MS ? 'exclusive' : 'turn', isContended: false }
  }

  /**
   * If another process has changed our stripe, returns true and switches to one of the lowest stripes, which are the
   * least likely to be in use.
   */
  async #moveIfStripeChanged(): Promise<boolean> {
    const blocks = blocksOf((await this.#connection.run(this.#statements.barrier))[0])
    if (blocks[this.#ownStripe] === this.#blocks[this.#ownStripe]) return false
    const limit = blocks.toSorted((a, b) => a - b)[STRIPES / 4] ?? 0
    const idle = blocks.flatMap((block, id) => (block <= limit && id !== TURN_STRIPE ? [id] : []))
    this.#ownStripe = idle[Math.floor(Math.random() * idle.length)] ?? this.#ownStripe
    return true
  }

  /** Does nothing, because the stripes are copied together with the data. */
  async raiseCounter(): Promise<void> {}

  /** Also raises the stripes that hold back the horizon and have not changed for `STRIPE_IDLE_MS`. */
  async sampleHorizon(): Promise<number> {
    const { run, check, statements } = this.#connection
    const [row] = await run(statements.horizon)
    check(row)
    const blocks = blocksOf(row)
    const now = horizonOf(blocks)
    const before = this.#horizons.olderThan(STRIPE_IDLE_MS)
    this.#horizons.add(now)
    const idle = now.unseen.flatMap(([first], id) =>
      first < now.next && first === before?.unseen[id]?.[0] ? [id] : [],
    )
    const idleMax = Math.max(...blocks.filter((_, id) => idle.includes(id)))
    try {
      if (idle.length > 0) await run(this.#statements.raiseIdle, [idle, idleMax, Math.max(...blocks)])
    } catch (error) {
      // After a conflict, the next sample shows which stripes are still idle.
      if (failureKindOf(error) !== 'conflict') throw error
    }
    return Number(row?.ms)
  }

  async readChanges({ name, unseen, last, values }: ChangeQuery): Promise<ChangeSnapshot> {
    const firsts = unseen ? firstOfEachStripe(unseen, last) : []
    const rows = await this.#connection.run(this.#statements[name], [...values, ...firsts])
    this.#connection.check(rows[0])
    return {
      rows: rows.filter(({ key }) => key !== null),
      horizon: horizonOf(blocksOf(rows[0])),
      collected: Number(rows[0]?.collected),
    }
  }

  async beginBackup(): Promise<void> {
    const { run, statements } = this.#connection
    await run(this.#statements.barrier)
    await statements.dialect.beginSnapshot(run)
  }
}

/** Returns each stripe's block from a row with the column `blocks`. */
function blocksOf(row: Row | undefined): readonly number[] {
  const blocks = String(row?.blocks).split(',').map(Number)
  if (blocks.length !== STRIPES) throw new Error(`the table of stripes does not contain ${STRIPES} rows`)
  return blocks
}

/** Returns the block that contains `revision`. */
function blockOf(revision: number): number {
  return Math.floor(revision / STRIPED_REVISIONS)
}

function horizonOf(blocks: readonly number[]): Horizon {
  const firsts = blocks.map((block) => (block + 1) * STRIPED_REVISIONS)
  const next = Math.max(...firsts)
  const unseen = firsts.map((first, stripe): Range => [first, Number.MAX_SAFE_INTEGER, stripe])
  return { ended: Math.min(...firsts) - 1, next, unassigned: next, unseen }
}

/** Returns the revision from which to read each stripe. A stripe commits in order, so no upper bound is needed. */
function firstOfEachStripe(unseen: readonly Range[], last: Row | undefined): readonly number[] {
  const lastStripe = Number(last?.stripe ?? -1)
  return Array.from({ length: STRIPES }, (_, id) => {
    if (id === lastStripe) return Number(last?.revision)
    const ranges = id < lastStripe ? [] : unseen.filter(([, , stripe = id]) => stripe === id)
    return Math.min(Number.MAX_SAFE_INTEGER, ...ranges.map(([first]) => first))
  })
}
