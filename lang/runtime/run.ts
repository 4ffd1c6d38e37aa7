import type { Note } from '../diagnostics/notes.ts'
import type { Value } from '../value.ts'

/** The state of a key. */
export interface ViewEntry {
  /** Null for a tombstone. */
  readonly value: Value
  /** The number of puts since the one that created the key, which has version 0. */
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
  /** The revision of the last transaction that wrote anything. The next one to write gets the next revision. */
  readonly revision: number
  /** Undefined if the key was never written. May return a tombstone, whose value is null. */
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
 * The state of a key after the transaction. A deleted key has value null and version 0. A key created by this
 * transaction has no `created`, unless it was put twice.
 */
export type Written = Omit<ViewEntry, 'revision'>

/** The result of a program. Nothing is applied yet: the caller must apply all writes or none. */
export interface RunResult {
  /** `aborted` means that the program ran `abort`, so `writes` is empty. */
  readonly status: 'committed' | 'aborted'
  /** The value passed to `return` or `abort`, or null if there is none. */
  readonly value: Value
  /**
   * The values from before the transaction, in key order (by code point). Covers every `get` in the text whose key is a
   * literal or parameter, and every other `get` that ran. Keys without a value are omitted.
   */
  readonly reads: ReadonlyMap<string, Value>
  /** The new state of each written key. Keys that existed neither before nor after the transaction are omitted. */
  readonly writes: ReadonlyMap<string, Written>
  /** Deleted owners whose keys are not in `writes`. The caller must delete those keys. See `RunOptions.ownedMax`. */
  readonly deferred?: ReadonlySet<string>
  /** Probable mistakes that this execution revealed, other than `Program.notes`. Absent if there are none. */
  readonly notes?: readonly Note[]
}

/** Access control for a program. Keys are checked before lookup, so an error reveals nothing about the data. */
export interface Guard {
  /** Whether the program may learn the state of this key. */
  mayRead(key: string): boolean
  /** Whether the program may learn the state of all keys that start with `prefix`. */
  mayScan(prefix: string): boolean
  /** Whether the program may put and delete this key. */
  mayWrite(key: string): boolean
  /**
   * Whether access to this owner is governed by the rights to the keys it owns. Default: false. For a shared owner:
   * - Attaching a key requires write access to all owned keys, rather than to the owner.
   * - Writing or deleting the owner requires write access to both.
   * - Listing the owned keys requires read access to all of them.
   */
  isSharedOwner?(key: string): boolean
  /** The key prefixes that the program may read. They are listed in the error for a rejected scan. */
  readonly readable?: readonly string[]
  /**
   * The key prefixes that the program may write. A shared owner's keys are checked against this list and `readable`.
   */
  readonly writable?: readonly string[]
}

export interface RunOptions {
  /** Default: the program may do everything. */
  readonly guard?: Guard
  /** The cost at which the program is stopped. Default: `limits.costMax`. */
  readonly costMax?: number
  /** The maximum number of entries of one scan. Default: `limits.scanEntriesMax`. */
  readonly scanEntriesMax?: number
  /**
   * Limits writes when `costMax` is high enough to allow many more than usual. `keysMax` is the maximum number of
   * written keys. `entryBytes` is the overhead that each entry counts towards `limits.patchBytesMax`, in addition to
   * its key and value.
   */
  readonly writeLimit?: { readonly keysMax: number; readonly entryBytes: number }
  /**
   * The number of owned keys that the program may delete with their owners; can be Infinity. If the program exceeds
   * this or another limit after deleting owned keys, it runs again and leaves the keys of large owners to the caller
   * (`RunResult.deferred`). If this option is absent, the program fails instead.
   */
  readonly ownedMax?: number
  /** The result of `now()`, in milliseconds since 1970. Default: 0. */
  readonly nowMs?: number
  /** Returns a new id for each `uuid()`. Without it `uuid()` is an error. */
  readonly uuid?: () => string
  /** Whether the result leaves `reads` empty, so that the values do not count towards its size. Default: false. */
  readonly omitsReads?: boolean
  /** Called whenever the cost has grown by a few thousand units. */
  readonly onProgress?: () => void
  /** Called with the cost of each execution, however it ended. */
  readonly onCost?: (cost: number) => void
}
