import type { Connection, Row } from './connection.ts'
import { REVISIONS_PER_TRANSACTION } from './statements.ts'

/** An inclusive range of revisions. */
export type Range = readonly [first: number, last: number]

/**
 * A horizon records which database transactions had begun and which had finished when a snapshot was taken.
 * Transactions are numbered when they begin but may finish in any order, so a single revision cannot describe this.
 */
export interface Horizon {
  /** All transactions up to this revision had finished. */
  readonly ended: number
  /** When the snapshot was taken, no transaction at or above this revision had finished. */
  readonly next: number
  /** When the snapshot was taken, no transaction at or above this revision had begun. */
  readonly unassigned: number
  /** The revisions of the transactions that are not visible in the snapshot. */
  readonly unseen: readonly Range[]
}

/** The changes that a reader has seen: all except those in `unseen`. */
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
   * All of this store's transactions below this revision have finished. Transactions of other applications on the
   * database server are ignored, whichever database they use, because they may run for hours.
   */
  get floor(): number {
    return this.#floor
  }

  /** Upper bound on the revisions reported so far. */
  get highest(): number {
    return this.#highest
  }

  /** All transactions up to this revision have finished. */
  get ended(): number {
    return this.#horizons.at(-1)?.ended ?? 0
  }

  /**
   * The lowest revision that can be used to order changes. It is 0 unless the data was moved from another database
   * server. The new server's counter may have been behind the old server's, so a change made after the move can have a
   * lower revision than a change made before it.
   */
  get since(): number {
    return this.#since
  }

  /**
   * Marks all revisions reported so far as unusable for ordering changes; see `since`. Called when the server's
   * revision counter turns out to be below `highest`.
   */
  invalidateRevisions(): void {
    this.#since = this.#highest + 1
  }

  /**
   * Builds a `Horizon` from the result row of `Statements.horizon`. `floor` must have been read before that statement
   * was sent.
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
   * Records a sample. Returns true if some transaction may be long-running, because it was already running at the
   * previous sample. If there is no previous sample, any running transaction counts.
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
    // Each transaction reserves a block of revisions, but never writes at the last one. A client at that revision must
    // have received it from a read, and has therefore seen all earlier changes.
    //
    // Any other revision comes from a write. The writing transaction may have missed earlier transactions that were
    // still running, so look up which ones had finished when it began.
    if (revision === first + REVISIONS_PER_TRANSACTION - 1) return { ended: revision, unseen: [allFrom(revision + 1)] }
    const index = this.#horizons.findLastIndex(({ unassigned }) => unassigned <= first)
    // Use the sample before the one just found. A transaction takes its snapshot slightly before it gets its number. If
    // the sample at `index` was taken between those two steps, it may include changes that the transaction did not see.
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
  // If a transaction seems to be long-running, ask the database whether it belongs to another application and can be
  // ignored. This is rare, so the extra query is usually skipped.
  if (isWaiting) horizons.raiseFloor(Number((await connection.run(floor))[0]?.floor))
}
