import type { Note } from '../diagnostics/notes.ts'
import type { Value } from '../value.ts'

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
   * The revision of the transaction that created the key. If absent, it equals `revision` for version 0 and is unknown
   * otherwise.
   */
  readonly created?: number
}

/**
 * The keys that start with `prefix` and lie between `from` (inclusive) and `to` (exclusive), in key order (by code
 * point) or in reverse. `from` and `to` are whole keys. An empty or absent bound leaves that end of the range open.
 */
export type ScanRange = readonly [prefix: string, from: string, to?: string, isReverse?: boolean]

/** The state that a program runs on. It must not change while the program runs. */
export interface ProgramView {
  /** The revision of the most recent write transaction. The next write transaction gets `revision + 1`. */
  readonly revision: number
  /**
   * Returns the key's entry, or undefined if the key was never written. The entry may be a tombstone, whose value is
   * null.
   */
  get(key: string): ViewEntry | undefined
  /**
   * Iterates over the entries in the range. They are read on demand. Tombstones are left out, and skipping them must be
   * cheap.
   */
  scan(...range: ScanRange): Iterable<readonly [key: string, entry: ViewEntry]>
  /**
   * Lazily yields the keys that `owner` owns. The result may include unrelated keys and duplicates. If `from` is given,
   * iteration starts there and is in key order. Absent if no key has an owner.
   */
  readonly owned?: ((owner: string, from?: string) => Iterable<string>) | undefined
}

/**
 * The state of a key after the transaction. A deleted key has a null value and version 0. If this transaction created
 * the key and wrote it only once, `created` is omitted.
 */
export type Written = Omit<ViewEntry, 'revision'>

/** The result of a program. Nothing is applied yet: the caller must apply all writes or none. */
export interface RunResult {
  /** `aborted` means that the program ran `abort`, so `writes` is empty. */
  readonly status: 'committed' | 'aborted'
  /** The value passed to `return` or `abort`, or null if there is none. */
  readonly value: Value
  /**
   * The keys that the program read, with their values from before the transaction, in key order (by code point). A
   * `get` of a literal or parameter key is included even if it did not run. Any other `get` is included only if it ran.
   * Keys without a value are omitted.
   */
  readonly reads: ReadonlyMap<string, Value>
  /** The new state of each written key. Keys that existed neither before nor after the transaction are omitted. */
  readonly writes: ReadonlyMap<string, Written>
  /**
   * The deleted keys that still own other keys. The caller must delete those owned keys, because their deletions are
   * not in `writes`. See `RunOptions.ownedMax`.
   */
  readonly deferred?: ReadonlySet<string>
  /**
   * Warnings about probable mistakes found at run time, excluding those already in `Program.notes`. Absent if there are
   * none.
   */
  readonly notes?: readonly Note[]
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
   * Whether `key` is a shared owner, such as an etcd lease. Default: false. Access to a shared owner depends on the
   * program's rights to the keys that it owns:
   * - Attaching a key requires write access to all owned keys, but not to the owner.
   * - Writing or deleting the owner requires write access to the owner and to all owned keys.
   * - Listing the owned keys requires read access to all of them.
   */
  isSharedOwner?(key: string): boolean
  /** The key prefixes that the program may read. They are listed in the error for a rejected scan. */
  readonly readable?: readonly string[]
  /**
   * The key prefixes that the program may write. The checks described at `isSharedOwner` use this list and `readable`.
   */
  readonly writable?: readonly string[]
}

export interface RunOptions {
  /** Restricts which keys the program may access. Default: no restrictions. */
  readonly guard?: Guard
  /** The cost at which the program is stopped. Default: `limits.costMax`. */
  readonly costMax?: number
  /** The maximum number of entries per scan. Default: `limits.scanEntriesMax`. */
  readonly scanEntriesMax?: number
  /**
   * Extra limits on writes, for callers that raise `costMax` so far that a program could write many more keys than
   * usual. `keysMax` is the maximum number of keys written. `entryBytes` is the per-entry overhead that counts towards
   * `limits.patchBytesMax`, in addition to the key and value.
   */
  readonly writeLimit?: { readonly keysMax: number; readonly entryBytes: number }
  /**
   * The maximum number of keys that the program may delete implicitly by deleting their owners. Can be Infinity.
   *
   * If the program has deleted owned keys and then exceeds this or any other limit, it is run again. In the second run,
   * if an owner has many keys, deleting them is left to the caller (see `RunResult.deferred`). Without this option, the
   * program fails instead of being run again.
   */
  readonly ownedMax?: number
  /** The result of `now()`, in milliseconds since 1970. Default: 0. */
  readonly nowMs?: number
  /** Generates the result of each `uuid()` call. If this option is absent, calling `uuid()` is an error. */
  readonly uuid?: () => string
  /**
   * If true, `RunResult.reads` is left empty, so the values read do not count towards the result size. Default: false.
   */
  readonly omitsReads?: boolean
  /** Called whenever the cost has grown by a few thousand units. */
  readonly onProgress?: () => void
  /** Called with the total cost after each execution, even if the execution aborted or failed. */
  readonly onCost?: (cost: number) => void
}
