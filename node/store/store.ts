import type { TimeBudget } from '../../proto/util/time-budget.ts'
import type { FeatureName } from '../../proto/wire/features.ts'
import type { Config, DurableState, NodeId } from '../core/index.ts'
import type { Entry, Session } from './format/rows.ts'
import type { StorageUsage } from './storage.ts'

/**
 * A read-only view of the entries and sessions, as programs see them. It includes writes that are not yet durable. All
 * reads are synchronous. A read throws a LostEntryError if it needs a lost entry, and another StoreError if it finds
 * damage.
 */
export interface ReadView {
  /** Returns the key's entry, or undefined if the key does not exist. */
  get(key: string): Entry | undefined
  /** Whether the key's entry is lost. It is then uncertain whether the key exists. */
  isLost?(key: string): boolean
  /**
   * Lazily yields the entries whose keys start with `prefix`, in code point order or in reverse. `from` is the
   * inclusive lower bound and `to` is the exclusive upper bound. An empty bound is ignored.
   *
   * Finish iterating within one event loop turn, before anything is written. If you stop early, close the iterator by
   * calling `return()`.
   *
   * `isReplaced` identifies keys whose stored entry the caller does not need, usually because it has a newer one. For
   * those keys, the scan may yield a placeholder with the value `true` instead of reading the entry.
   */
  scan(
    prefix: string,
    from: string,
    to?: string,
    isReverse?: boolean,
    isReplaced?: (key: string) => boolean,
  ): Iterable<readonly [key: string, entry: Entry]>
  /** Returns the session, or undefined if it does not exist or has expired. */
  session(id: string): Session | undefined
  /**
   * Yields each session's id and last modification time, in ms since 1970. Expired sessions may be yielded with an
   * undefined time.
   *
   * Pass an empty string to start at the beginning, or the last id that you received to resume. As with `scan`, finish
   * iterating within one event loop turn, before anything is written.
   */
  sessionTimes(after: string): Iterable<readonly [id: string, timeMs: number | undefined]>
  /**
   * Yields the keys that expire at or before `timeMs` (ms since 1970), in expiry order. Keys for which `isSkipped`
   * returns true are omitted without reading their entries. As with `scan`, finish iterating within one event loop
   * turn, before anything is written.
   */
  expiring(timeMs: number, isSkipped?: (key: string) => boolean): Iterable<string>
  /**
   * Yields the keys that belong to `owner`, in order, starting at `from`. May also yield keys that no longer belong to
   * it. As with `scan`, finish iterating within one event loop turn, before anything is written.
   */
  owned(owner: string, from?: string): Iterable<string>
  /** The features that the store has ever used (see `addFeaturesOf`). They determine its format. */
  readonly features: ReadonlySet<FeatureName>
  readonly rowCounts: RecordCounts
  /** The highest revision among the decrees that have been merged into the store. */
  readonly revision: number
  /** The timestamp of the latest decree merged into the store, in ms since 1970. It never decreases. */
  readonly timeMs: number
  /**
   * Merges chosen decrees into the store until `budget` is spent. Returns true if nothing is left to merge.
   *
   * Merging normally runs in the background. But scanning or counting records forces the store to merge its whole
   * backlog, which can block the event loop. To avoid that stall, first call this method to clear the backlog in small
   * steps.
   */
  mergePending?(budget: Pick<TimeBudget, 'isSpent' | 'charge'>): boolean
  /** Increases whenever the sessions that record epochs or complete restores change. */
  readonly lineageChanges?: number
  /** Whether any chosen decrees are still waiting to be merged into the store. */
  readonly isMerging?: boolean
}

/** How many records a store holds. */
export interface RecordCounts {
  readonly entries: number
  /** The number of tombstones for deleted keys. Lagging members need tombstones to find out about deletions. */
  readonly tombstones: number
  readonly sessions: number
  /** The number of tombstones of expired sessions. */
  readonly expiredSessions: number
}

/** A store's space usage, in bytes. */
export interface Usage extends StorageUsage {
  /** The space of the live rows, and of the log records since the last checkpoint. Deleted rows count until the next one. */
  readonly usedBytes: number
  /** See `TableBytes.reusable`. */
  readonly reusableBytes: number
  /** See `TableBytes.garbage`. */
  readonly garbageBytes?: number
}

/** The state that a store recovered when it was opened. */
export interface Restored extends Omit<DurableState, 'config'> {
  /** The node's id, or null if the store is empty. */
  readonly identity: NodeId | null
  /** The initial configuration of the cluster that this node has pledged to form, if any. */
  readonly pledge: Config | null
  /** The cluster's configuration; null until the node is a member of a cluster. */
  readonly config: Config | null
}

/** Writes that a node makes before it is a member of a cluster. */
export type IdentityWrite =
  | { readonly type: 'identity'; readonly id: NodeId }
  | { readonly type: 'pledge'; readonly config: Config }
