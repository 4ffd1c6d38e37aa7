import type { Connection, Row } from './connection.ts'
import type { Horizon, Range } from './horizons.ts'

/**
 * How a batch avoids conflicts. Correctness never depends on this choice.
 *
 * - `none`: the batch takes no lock.
 * - `turn`: a writer first takes a lock, so that it cannot conflict with other writers that take the lock. A reader
 *   reads as little as possible.
 * - `exclusive`: a writer also stops all other batches. A reader cannot do that, so it must run as a writer.
 */
export type Caution = 'none' | 'turn' | 'exclusive'

/** How to begin a batch. */
export interface Plan {
  readonly mayWrite: boolean
  readonly caution: Caution
}

/** What a batch learns when it begins. */
export interface Start {
  /** The result of `Statements.head` or `Statements.readingHead`. */
  readonly head: Row | undefined
  /** For a writer, the revision before its first write. For a reader, the revision to report. */
  readonly revision: number
  /** If defined, the snapshot includes every transaction up to this revision, and possibly some later ones. */
  readonly seenAtLeast: number | undefined
}

/** How to retry a batch after a conflict. */
export interface Remedy {
  readonly caution: Caution
  /** Whether the batch competed for its keys, so that later batches should take turns too. */
  readonly isContended: boolean
}

/** A statement for watches (see `Statements`) and its parameters. */
export interface ChangeQuery {
  readonly name: 'changes' | 'names' | 'range'
  /** The revisions to read, for `changes` and `names`. */
  readonly unseen?: readonly Range[]
  /** The row at which the previous page of `changes` or `names` ended. */
  readonly last?: Row | undefined
  /** The remaining parameters. */
  readonly values: readonly unknown[]
}

/** The result of a `ChangeQuery`, with the horizon and `Statements.collected` from the same snapshot. */
export interface ChangeSnapshot {
  readonly rows: readonly Row[]
  readonly horizon: Horizon
  readonly collected: number
}

/**
 * Gives the transactions of one connection their revisions, and makes them strictly serializable.
 * `TransactionIdOrdering` does this on PostgreSQL, and `StripedOrdering` on distributed databases.
 */
export interface Ordering {
  /** Whether a commit can report an error other than a conflict, and still take effect. */
  readonly mayFailAfterCommit: boolean
  /** The parameters that follow the arrays in `Statements.writeEntries`. */
  readonly entryParameters: readonly unknown[]

  /** Begins a batch. Sends all statements before it returns, so that the caller can add more to the same round trip. */
  begin(plan: Plan): Promise<Start>
  /**
   * Returns a new `Start.revision` for a writer that has fetched an entry with the higher `revision`. Throws
   * `RevisionCounterBehind` if the batch must roll back instead.
   */
  skipPast(revision: number): number
  /**
   * Sends what must precede a writer's changes. The batch has `used` revisions after `revision`. Throws an Error before
   * sending anything if that is too many.
   */
  beforeWrites(revision: number, used: number): Promise<unknown> | undefined
  /** Whether the latest batch had to wait for the write with this revision, so that taking turns was necessary. */
  waitedFor(revision: number): boolean
  /** Call this after rolling back a batch that had a conflict. `retries` counts the batch's earlier attempts. */
  afterConflict(plan: Plan, retries: number, tookMs: number): Promise<Remedy>

  /**
   * If the data has moved to another server, advances the revision counter so that no revision is issued twice, and
   * makes all watches and live queries reload.
   */
  raiseCounter(): Promise<void>
  /** Adds the current horizon to the `Horizons`, and keeps it moving. Returns the database's time in ms. */
  sampleHorizon(): Promise<number>
  readChanges(query: ChangeQuery): Promise<ChangeSnapshot>
  /** Begins a long read-only transaction that sees all earlier commits, and cannot conflict with later ones. */
  beginBackup(): Promise<void>
}

export type OrderedConnection = Connection & { readonly ordering: Ordering }

/**
 * Thrown when an entry's revision is ahead of the database's revision counter. Overwriting the entry would lower its
 * revision, so `Ordering.raiseCounter` must run first. This can happen if the data was copied from another server.
 */
export class RevisionCounterBehind extends Error {
  constructor(revision: number) {
    super(`an entry has the revision ${revision}`)
  }
}
