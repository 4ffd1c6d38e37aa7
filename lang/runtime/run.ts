import type { Note } from '../diagnostics/notes.ts'
import type { Catalog } from '../indexes/catalog.ts'
import type { IndexGap } from '../indexes/gaps.ts'
import type { LogLine, Position } from '../source.ts'
import type { Value } from '../value.ts'
import type { Profile } from './profiler.ts'

/** The state of a key. */
export interface ViewEntry {
  /** Null for a tombstone. */
  readonly value: Value
  /** How many times the key has been overwritten since it was created. A new key has version 0. */
  readonly version: number
  /** The revision of the transaction that wrote the entry. */
  readonly revision: number
  /** When the key expires, in ms since 1970. Absent if it never expires. */
  readonly expiresMs?: number
  /** The key that owns this one, if any. Deleting the owner also deletes this key. */
  readonly owner?: string
  /**
   * The revision at which the key was created, if known. For a key that has never been overwritten, this field can be
   * omitted because it equals `revision`.
   */
  readonly created?: number
}

/**
 * A key range to scan. It contains the keys that start with `prefix` and lie between `from` (inclusive) and `to`
 * (exclusive). Both bounds are full keys, not suffixes. If a bound is empty or absent, that end of the range is
 * unlimited. Keys are visited in code point order, or backwards if `isReverse` is true.
 */
export type ScanRange = readonly [prefix: string, from: string, to?: string, isReverse?: boolean]

/** The state that a program runs on. It must not change while the program runs. */
export interface ProgramView {
  /** The revision of the most recent write transaction. The next write transaction gets `revision + 1`. */
  readonly revision: number
  /**
   * Returns the key's entry, or undefined if the key was never written. The entry may be a tombstone, whose value is
   * null. Throws if the entry is unreadable; see `orLost`.
   */
  get(key: string): ViewEntry | undefined
  /** Lazily iterates over the entries in the range. The implementation must skip tombstones, and must do so cheaply. */
  scan(...range: ScanRange): Iterable<readonly [key: string, entry: ViewEntry]>
  /**
   * Lazily yields every key that `owner` owns. It may also yield duplicates and keys that `owner` does not own, so
   * callers must filter the result. If `from` is given, the keys are yielded in order, starting at `from`. A view can
   * omit this function if no key has an owner.
   */
  readonly owned?: ((owner: string, from?: string) => Iterable<string>) | undefined
  /**
   * Set if the run only finds out which keys to fetch. The keys that have not been fetched appear to be absent. A scan of
   * an index asks for this many more of them than it needs, in case they have expired.
   */
  readonly readAhead?: number
}

/**
 * The state of a key after the transaction. A deleted key has a null value and version 0. The `created` field may be
 * omitted if this transaction created the key.
 */
export type Written = Omit<ViewEntry, 'revision'>

/** The result of a program. Nothing is applied yet: the caller must apply all writes or none. */
export interface RunResult {
  /** `aborted` means that the program ran `abort`, so `writes` is empty. */
  readonly status: 'committed' | 'aborted'
  /** The value passed to `return` or `abort`, or null if there is none. */
  readonly value: Value
  /**
   * The keys that the program read, with their values from before the transaction, in key order (by code point). Keys
   * without a value are omitted.
   *
   * A key that is known in advance, as in `get "a"` or `get $key`, is included even if execution never reached the
   * `get`. A computed key is included only if it was actually read.
   */
  readonly reads: ReadonlyMap<string, Value>
  /** The new state of each written key. Omits deletes of keys that did not exist before the transaction. Includes the hidden entries of indexes. */
  readonly writes: ReadonlyMap<string, Written>
  /**
   * The deleted owners that had too many attached keys to delete in one transaction. The caller must delete the keys
   * that are still attached. See `RunOptions.ownedMax`.
   */
  readonly deferred?: ReadonlySet<string>
  /**
   * Run-time warnings about probable mistakes, if there are any. Warnings from `Program.notes` are not repeated here.
   */
  readonly notes?: readonly Note[]
  /** The indexes that did not apply to a write. Each also has a note. */
  readonly gaps?: readonly IndexGap[]
}

/** Access control for a program. Keys are checked before lookup, so an error reveals nothing about the data. */
export interface Guard {
  /** Whether the program may read this key's value and metadata. */
  mayRead(key: string): boolean
  /** Whether the program may read every key that starts with `prefix`. */
  mayScan(prefix: string): boolean
  /** Whether the program may put and delete this key. */
  mayWrite(key: string): boolean
  /**
   * Whether `key` is a shared owner, such as an etcd lease. If this method is omitted, there are no shared owners.
   *
   * Attaching a key to an owner normally requires write access to the owner. A shared owner follows different rules:
   * - Listing the attached keys requires read access to every attached key.
   * - Attaching another key requires write access to every attached key.
   * - Writing or deleting the owner requires write access to the owner and to every attached key.
   */
  isSharedOwner?(key: string): boolean
  /**
   * The key prefixes that the program may read. Used to check read access to all the keys attached to a lease (see
   * `isSharedOwner`). The error message for a rejected scan also lists these prefixes.
   */
  readonly readable?: readonly string[]
  /**
   * The key prefixes that the program may write. Used to check write access to all the keys attached to a lease (see
   * `isSharedOwner`).
   */
  readonly writable?: readonly string[]
}

export interface RunOptions {
  /** The store's indexes, which the program's writes maintain. The view must return the real values of indexed keys. Default: none. */
  readonly indexes?: Catalog | undefined
  /** Whether a record that the view's indexes contain has expired. Default: the record is looked up in the view. */
  readonly isExpired?: ((key: string) => boolean) | undefined
  /** Called before the program reads an index without its records, with their prefix. Throws if the program must wait. */
  readonly awaitDeletions?: ((prefix: string) => void) | undefined
  /**
   * Called when the program deletes a key that it has created itself, so that neither write is recorded. Also called when
   * `try` undoes a write whose revision the program has read.
   */
  readonly onDiscarded?: ((key: string) => void) | undefined
  /** Restricts which keys the program may access. Default: no restrictions. */
  readonly guard?: Guard | undefined
  /** The limit on the program's execution cost. Default: `limits.costMax`. */
  readonly costMax?: number | undefined
  /** The maximum number of entries per scan. Default: `limits.scanEntriesMax`. */
  readonly scanEntriesMax?: number | undefined
  /**
   * Limits the program's writes so that they fit into one decree. Set this option if you raise `costMax`, because a
   * higher cost limit allows more writes.
   * - `keysMax` is the maximum number of keys written.
   * - `entryBytes` is the encoding overhead per write. It counts towards `limits.patchBytesMax`.
   */
  readonly writeLimit?: { readonly keysMax: number; readonly entryBytes: number } | undefined
  /**
   * The maximum number of keys that one transaction can delete indirectly, by deleting their owners.
   *
   * Setting this option also enables partial deletion. If deleting all the owned keys would exceed `ownedMax` or
   * another limit, we rerun the program and delete only some of them. The caller must delete the remaining keys (see
   * `RunResult.deferred`).
   */
  readonly ownedMax?: number | undefined
  /** The result of `now()`, in milliseconds since 1970. Default: 0. */
  readonly nowMs?: number | undefined
  /** Called whenever the program reads the time. */
  readonly onNow?: (() => void) | undefined
  /** The result of `caller()`. Default: null. */
  readonly caller?: string | undefined
  /** Generates the result of each `uuid()` call. If this option is absent, calling `uuid()` is an error. */
  readonly uuid?: (() => string) | undefined
  /** Whether to leave `RunResult.reads` empty, so that reads do not count towards the result size. Default: false. */
  readonly omitsReads?: boolean | undefined
  /** Whether to collect `RunReport.profile`. Default: false. */
  readonly isProfiled?: boolean | undefined
  /**
   * Lets the caller do periodic work, such as sending keepalives, while a long program runs. Called every few thousand
   * cost units.
   */
  readonly onProgress?: (() => void) | undefined
}

/** What `Program.tryRun` returns. The report is missing if the program was rejected before its first statement. */
export type RunOutcome =
  | { readonly result: RunResult; readonly report: RunReport | undefined }
  | { readonly result: null; readonly error: unknown; readonly report: RunReport | undefined }

/** What an execution did besides computing its result, whether it committed, aborted or failed. */
export interface RunReport {
  readonly usage: RunUsage
  /** The output of `log`, if there was any. */
  readonly logs: readonly LogLine[] | undefined
  readonly profile: Profile | undefined
  /** If an `abort` stopped the program, returns its position. Finding the position scans the source. */
  readonly findAbort: (() => Position) | undefined
}

/** How much of its limits an execution has used. */
export interface RunUsage {
  readonly cost: number
  readonly costMax: number
  /** Whether the cost includes deletions of owned keys, which are deferred if they do not fit. See `ownedMax`. */
  readonly isCostElastic: boolean
  /** The most entries that a scan without `limit` has found. A scan with `limit` cannot outgrow `scanEntriesMax`. */
  readonly scanned: number
  readonly scanEntriesMax: number
}
