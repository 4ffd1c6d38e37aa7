import type { Connection, Row } from './connection.ts'
import { failureKindOf } from './failures.ts'
import { REVISIONS_PER_TRANSACTION, STRIPES } from './statements.ts'
import { blockOf, blocksOf, revisionAfter } from './stripes.ts'

/** An inclusive range of revisions. With `stripe`, it contains only that stripe's revisions. */
export type Range = readonly [first: number, last: number, stripe?: number]

/**
 * A horizon records which database transactions had begun and which had finished when a snapshot was taken.
 * Transactions get their revisions when they begin, but may finish in any order. No single revision therefore separates
 * the finished transactions from the unfinished ones.
 */
export interface Horizon {
  /** When the snapshot was taken, every transaction with this revision or a lower one had finished. */
  readonly ended: number
  /** When the snapshot was taken, no transaction with this revision or a higher one had finished. */
  readonly next: number
  /** Every transaction with this revision or a higher one is ordered after the snapshot. */
  readonly unassigned: number
  /** The revisions of the transactions that are not visible in the snapshot. */
  readonly unseen: readonly Range[]
}

/** The changes that a reader has seen: all those whose revisions are outside the `unseen` ranges. */
export type SeenChanges = Pick<Horizon, 'ended' | 'unseen'>

/** The number of `Horizon` samples to retain. At two samples per second, they cover ten minutes. */
const HORIZONS_MAX = 1_200
/** Raising a stripe aborts any batch that is using it, so a stripe must first be idle for this long. */
export const STRIPE_IDLE_MS = 1_000

/** Returns the range that covers `revision` and all later revisions. */
export function allFrom(revision: number): Range {
  return [revision, Number.MAX_SAFE_INTEGER]
}

/** Tracks the order in which transactions have finished. */
export class Horizons {
  /** The number of revisions that each transaction reserves. */
  blockRevisions = REVISIONS_PER_TRANSACTION
  readonly #horizons: (Horizon & { readonly atMs: number })[] = []
  #floor = 0
  #highest = 0
  #since = 0

  /**
   * Every Decree transaction with a revision below `floor` has finished. Other applications' transactions are ignored,
   * because they can stay open for hours.
   */
  get floor(): number {
    return this.#floor
  }

  /** The highest revision that any snapshot so far could have seen. */
  get highest(): number {
    return this.#highest
  }

  /** Every transaction with this revision or a lower one has finished. */
  get ended(): number {
    return this.#horizons.at(-1)?.ended ?? 0
  }

  /**
   * The earliest revision from which a client can resume watching. Normally 0.
   *
   * Revisions are derived from transaction ids, so they can go backwards if the data moves to another database server.
   * A client that resumed from its old revision would then miss new changes.
   */
  get since(): number {
    return this.#since
  }

  /**
   * Prevents clients from resuming at any revision seen so far, which forces them to reload the full state. Call this
   * if revisions have gone backwards (see `since`).
   */
  invalidateRevisions(): void {
    this.#since = this.#highest + 1
  }

  /**
   * Builds a `Horizon` from the result row of `Statements.horizon`.
   *
   * `floor` must be the value of `this.floor` from before the query was sent. With a newer floor, a transaction that
   * was still running during the query could be mistaken for a finished one.
   */
  from(row: Row | undefined, floor: number): Horizon {
    if (row?.blocks !== undefined) {
      const firsts = blocksOf(row).map(revisionAfter)
      const next = Math.max(...firsts)
      const unseen = firsts.map((first, stripe): Range => [first, Number.MAX_SAFE_INTEGER, stripe])
      return { ended: Math.min(...firsts) - 1, next, unassigned: next, unseen }
    }
    const running = Array.isArray(row?.running) ? row.running.map(Number) : []
    const next = Number(row?.next)
    this.#highest = Math.max(this.#highest, next - 1)
    const own = running
      .filter((first) => first >= floor)
      .map((first): Range => [first, first + this.blockRevisions - 1])
    const ended = Math.max(Number(row?.revision), floor) - 1
    return { ended, next, unassigned: Number(row?.unassigned), unseen: [...own, allFrom(next)] }
  }

  /**
   * Records a sample. Returns true if a transaction seems to be long-running, meaning that it was unfinished in both
   * this sample and the previous one. For the first sample, returns true if any transaction is unfinished.
   */
  add(horizon: Horizon): boolean {
    const last = this.#horizons.at(-1)
    this.#horizons.push({ ...horizon, atMs: performance.now() })
    if (this.#horizons.length > HORIZONS_MAX) this.#horizons.shift()
    return horizon.ended + 1 < Math.min(horizon.next, last?.next ?? horizon.next)
  }

  /** Returns the stripes that hold back the horizon and have not changed for `STRIPE_IDLE_MS`. */
  idleStripes(): readonly number[] {
    const before = this.#horizons.findLast(({ atMs }) => atMs <= performance.now() - STRIPE_IDLE_MS)
    const now = this.#horizons.at(-1)
    if (before === undefined || now === undefined) return []
    return now.unseen.flatMap(([first], id) => (first < now.next && first === before.unseen[id]?.[0] ? [id] : []))
  }

  raiseFloor(floor: number): void {
    this.#floor = Math.max(this.#floor, floor)
  }

  /** Works out which changes a client at `revision` has seen. Returns null if our samples do not go back that far. */
  knownAt(revision: number): SeenChanges | null {
    const first = revision - (revision % this.blockRevisions)
    // Each transaction reserves a block of revisions, but never uses the last one for a write. That revision is a
    // marker: a client that resumes from it has seen every earlier change.
    if (revision === first + this.blockRevisions - 1) return { ended: revision, unseen: [allFrom(revision + 1)] }
    const index = this.#horizons.findLastIndex(({ unassigned }) => unassigned <= first)
    // `revision` comes from a write, so we need a sample that is older than that write's snapshot. The sample at
    // `index` is the last one before the write reserved its revisions. A write takes its snapshot slightly before it
    // reserves revisions, so go back one more sample.
    const seen = this.#horizons[index - 1]
    if (seen === undefined) return null
    const earlier = seen.unseen
      // The transactions of one stripe commit in order, so the write has seen all earlier ones in its stripe.
      .filter(([, , stripe]) => stripe !== blockOf(revision) % STRIPES)
      .map(([from, to, ...stripe]): Range => [from, Math.min(to, first - 1), ...stripe])
    return { ended: seen.ended, unseen: [...earlier, allFrom(revision + 1)] }
  }
}

/** Asks the database which transactions have finished, and records the result in `horizons`. */
export async function sampleHorizon(connection: Connection, horizons: Horizons): Promise<void> {
  const { horizon, floor, stripes } = connection.statements
  const [row] = await connection.run(horizon)
  connection.check(row)
  const hasLongTransaction = horizons.add(horizons.from(row, horizons.floor))
  // A long-running transaction holds back the horizon. We can ignore the transaction if it belongs to another
  // application.
  if (hasLongTransaction && floor !== null) horizons.raiseFloor(Number((await connection.run(floor))[0]?.floor))
  if (stripes === undefined) return
  const idle = horizons.idleStripes()
  if (idle.length === 0) return
  const blocks = blocksOf(row)
  const idleMax = Math.max(...blocks.filter((_, id) => idle.includes(id)))
  try {
    await connection.run(stripes.raiseIdle, [idle, idleMax, Math.max(...blocks)])
  } catch (error) {
    // After a conflict, the next sample shows which stripes are still idle.
    if (failureKindOf(error) !== 'conflict') throw error
  }
}
