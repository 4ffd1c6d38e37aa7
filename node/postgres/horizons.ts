import type { Connection, Row } from './connection.ts'
import { REVISIONS_PER_TRANSACTION } from './statements.ts'

/** An inclusive range of revisions. */
export type Range = readonly [first: number, last: number]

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
  /** When the snapshot was taken, no transaction with this revision or a higher one had begun. */
  readonly unassigned: number
  /** The revisions of the transactions that are not visible in the snapshot. */
  readonly unseen: readonly Range[]
}

/**
 * Describes which changes a reader has seen. It has seen every change whose revision is outside the `unseen` ranges.
 */
export type SeenChanges = Pick<Horizon, 'ended' | 'unseen'>

/** The number of `Horizon` samples to retain. At two samples per second, they cover ten minutes. */
const HORIZONS_MAX = 1_200

/** Returns the range that covers `revision` and all later revisions. */
export function allFrom(revision: number): Range {
  return [revision, Number.MAX_SAFE_INTEGER]
}

/** Tracks the order in which transactions have finished. */
export class Horizons {
  readonly #horizons: Horizon[] = []
  #floor = 0
  #highest = 0
  #since = 0

  /**
   * A lower bound on the revisions of this store's unfinished transactions. Other applications on the database server
   * may keep a transaction open for hours, so their transactions are ignored, even those in the same database.
   */
  get floor(): number {
    return this.#floor
  }

  /** An upper bound on the revisions that have been visible in any snapshot so far. */
  get highest(): number {
    return this.#highest
  }

  /** Every transaction with this revision or a lower one has finished. */
  get ended(): number {
    return this.#horizons.at(-1)?.ended ?? 0
  }

  /**
   * The lowest revision that can be used to order changes. It is 0 unless the data was moved from another database
   * server. Revisions are derived from the server's transaction ids, and the new server may have issued lower ids than
   * the old one. A change made after the move can then have a lower revision than a change made before it.
   */
  get since(): number {
    return this.#since
  }

  /**
   * Marks all revisions up to `highest` as unusable for ordering changes (see `since`). Call this if the database
   * server turns out to be assigning revisions below `highest`.
   */
  invalidateRevisions(): void {
    this.#since = this.#highest + 1
  }

  /**
   * Builds a `Horizon` from the result row of `Statements.horizon`. `floor` must date from before that statement was
   * sent. A newer floor could mark a transaction as finished even though the statement's snapshot does not include it.
   */
  from(row: Row | undefined, floor: number): Horizon {
    const running = Array.isArray(row?.running) ? row.running.map(Number) : []
    const next = Number(row?.next)
    this.#highest = Math.max(this.#highest, next - 1)
    const own = running
      .filter((first) => first >= floor)
      .map((first): Range => [first, first + REVISIONS_PER_TRANSACTION - 1])
    const ended = Math.max(Number(row?.revision), floor) - 1
    return { ended, next, unassigned: Number(row?.unassigned), unseen: [...own, allFrom(next)] }
  }

  /**
   * Records a sample. Returns true if a transaction seems to be long-running, meaning that it was unfinished in both
   * this sample and the previous one. For the first sample, returns true if any transaction is unfinished.
   */
  add(horizon: Horizon): boolean {
    const last = this.#horizons.at(-1)
    this.#horizons.push(horizon)
    if (this.#horizons.length > HORIZONS_MAX) this.#horizons.shift()
    return horizon.ended + 1 < Math.min(horizon.next, last?.next ?? horizon.next)
  }

  raiseFloor(floor: number): void {
    this.#floor = Math.max(this.#floor, floor)
  }

  /**
   * Returns which changes a client at `revision` has seen, or null if the recorded samples do not reach back that far.
   */
  knownAt(revision: number): SeenChanges | null {
    const first = revision - (revision % REVISIONS_PER_TRANSACTION)
    // Each transaction reserves a block of revisions, but never uses the block's last revision for a write. A client at
    // that revision must have received it from a read, and has therefore seen all earlier changes.
    //
    // Any other revision comes from a write. That write may have missed earlier transactions that were still running,
    // so look up which transactions had finished when the write began.
    if (revision === first + REVISIONS_PER_TRANSACTION - 1) return { ended: revision, unseen: [allFrom(revision + 1)] }
    const index = this.#horizons.findLastIndex(({ unassigned }) => unassigned <= first)
    // Go back one more sample. A transaction takes its snapshot slightly before its revisions are assigned. The sample
    // at `index` may date from between those two steps, and so may include changes that the transaction did not see.
    const seen = this.#horizons[index - 1]
    if (seen === undefined) return null
    const earlier = seen.unseen.map(([from, to]): Range => [from, Math.min(to, first - 1)])
    return { ended: seen.ended, unseen: [...earlier, allFrom(revision + 1)] }
  }
}

/** Asks the database which transactions have finished, and records the result in `horizons`. */
export async function sampleHorizon(connection: Connection, horizons: Horizons): Promise<void> {
  const { horizon, floor } = connection.statements
  if (horizon === null || floor === null) return
  const [row] = await connection.run(horizon)
  connection.check(row)
  const isWaiting = horizons.add(horizons.from(row, horizons.floor))
  // A long-running transaction can be ignored if it belongs to another application. Finding that out takes an extra
  // query, so ask only in the rare case that there is such a transaction.
  if (isWaiting) horizons.raiseFloor(Number((await connection.run(floor))[0]?.floor))
}
