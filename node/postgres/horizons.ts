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
   * None of this store's unfinished transactions has a revision below the floor. Anything older that is still running
   * belongs to another application. It may stay open for hours, so we do not wait for it.
   */
  get floor(): number {
    return this.#floor
  }

  /** No snapshot so far has seen a revision above this one. */
  get highest(): number {
    return this.#highest
  }

  /** Every transaction with this revision or a lower one has finished. */
  get ended(): number {
    return this.#horizons.at(-1)?.ended ?? 0
  }

  /**
   * The earliest revision from which a client can resume following changes. Normally 0.
   *
   * Revisions are derived from transaction ids. If the data moves to a database server with lower ids, new changes can
   * get lower revisions than old ones. A client that resumed from an old revision would miss them.
   */
  get since(): number {
    return this.#since
  }

  /**
   * Forces clients at any revision seen so far to reload the full state. Call this if the database server's revisions
   * have gone backwards (see `since`).
   */
  invalidateRevisions(): void {
    this.#since = this.#highest + 1
  }

  /**
   * Builds a `Horizon` from the result row of `Statements.horizon`.
   *
   * Pass the value that `this.floor` had before the statement was sent. The floor may since have moved past a
   * transaction that was still running in the snapshot, and we would wrongly count that transaction as finished.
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

  /** Returns which changes a client at `revision` has seen, or null if our horizons do not reach back that far. */
  knownAt(revision: number): SeenChanges | null {
    const first = revision - (revision % REVISIONS_PER_TRANSACTION)
    // Each transaction reserves a block of revisions, and only reads report the last revision of a block. A client that
    // got its revision from a read has seen every change up to it.
    //
    // A write is different: transactions with lower revisions may still have been running, so it may have missed their
    // changes. Look up which ones had finished when the write began.
    if (revision === first + REVISIONS_PER_TRANSACTION - 1) return { ended: revision, unseen: [allFrom(revision + 1)] }
    const index = this.#horizons.findLastIndex(({ unassigned }) => unassigned <= first)
    // A transaction takes its snapshot just before it gets its revisions. The horizon at `index` may therefore be newer
    // than that snapshot, so use the previous one.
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
  // A long-running transaction is holding back the horizon. If it belongs to another application, we can move past it.
  // Finding out takes an extra query, so we ask only in this rare case.
  if (isWaiting) horizons.raiseFloor(Number((await connection.run(floor))[0]?.floor))
}
