import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import { REVISIONS_PER_TRANSACTION, STRIPES } from './statements.ts'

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
const SAMPLE_INTERVAL_MS = 500

/** Returns the range that covers `revision` and all later revisions. */
export function allFrom(revision: number): Range {
  return [revision, Number.MAX_SAFE_INTEGER]
}

/** Tracks the order in which transactions have finished. */
export class Horizons {
  /** The number of revisions that each transaction reserves. */
  blockRevisions = REVISIONS_PER_TRANSACTION
  /** The store's epochs, as the latest connection has read them. A store with stripes has none. */
  epochs: readonly Epoch[] | undefined
  readonly #horizons: (Horizon & { readonly atMs: number })[] = []
  #floor = 0
  #highest = 0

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
   * Records a sample. Returns true if a transaction seems to be long-running, meaning that it was unfinished in both
   * this sample and the previous one. For the first sample, returns true if any transaction is unfinished.
   */
  add(horizon: Horizon): boolean {
    const last = this.#horizons.at(-1)
    const atMs = performance.now()
    if (this.#horizons.length === HORIZONS_MAX) {
      // Samples are frequent while the sweeper has a backlog. They must not displace the older ones.
      if (atMs - (this.#horizons.at(-2)?.atMs ?? 0) < SAMPLE_INTERVAL_MS) this.#horizons.pop()
      else this.#horizons.shift()
    }
    this.#horizons.push({ ...horizon, atMs })
    return horizon.ended + 1 < Math.min(horizon.next, last?.next ?? horizon.next)
  }

  /** Returns the latest sample that is at least `ms` old. */
  olderThan(ms: number): Horizon | undefined {
    return this.#horizons.findLast(({ atMs }) => atMs <= performance.now() - ms)
  }

  raiseHighest(revision: number): void {
    this.#highest = Math.max(this.#highest, revision)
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
      .filter(([, , stripe]) => stripe !== (first / this.blockRevisions) % STRIPES)
      .map(([from, to, ...stripe]): Range => [from, Math.min(to, first - 1), ...stripe])
    return { ended: seen.ended, unseen: [...earlier, allFrom(revision + 1)] }
  }
}
