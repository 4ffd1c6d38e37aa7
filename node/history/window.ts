import { valueBytes } from '../../lang/size.ts'
import { isIndexKey } from '../../proto/wire/entries-format.ts'
import { standalone } from '../codec/encoded-value.ts'
import { partitionPoint } from '../shared/sorted-keys.ts'
import { type MergeObserver, type Patch, type PatchEntry, visibleReplaced } from '../store/index.ts'

/** How much history a node keeps. The oldest changes are dropped when either bound is exceeded. */
export interface HistoryBounds {
  /** The maximum age of a change, in ticks. Default: 30,000 (five minutes). */
  readonly ticksMax: number
  /** The maximum estimated memory usage of all changes, including their old and new values. Default: 64 MiB. */
  readonly bytesMax: number
}

export const DEFAULT_HISTORY_BOUNDS: HistoryBounds = { ticksMax: 30_000, bytesMax: 64 * 2 ** 20 }

/** What one transaction did to one key. */
export interface Change {
  readonly key: string
  /** The key's entry before the transaction, or undefined if the key did not exist. */
  readonly before: PatchEntry | undefined
  /** The new entry, with the transaction's revision. Its value is null if the key was deleted. */
  readonly after: PatchEntry
}

/** The memory overhead of a `Change` and its two entries, excluding the contents of keys and values. */
const CHANGE_BYTES = 256

/**
 * The maximum number of changes waiting to be added to the window. If this limit is exceeded, we discard the history,
 * because processing the backlog would block the event loop for too long (about 30 ms at the limit).
 */
const WAITING_CHANGES_MAX = 100_000

/** The changes of one decree, in the order of their revisions. */
interface Decree {
  /** The last revision of the decree. */
  readonly revision: number
  readonly tick: number
  readonly bytes: number
  readonly changes: readonly Change[]
}

const DROPPED: Decree = { revision: 0, tick: 0, bytes: 0, changes: [] }

/**
 * Keeps a sliding window of recent changes in memory, so that the store can be read as of any revision from `start` to
 * `revision`.
 *
 * The store may apply decrees out of order, so we buffer their changes and add them to the window in slot order.
 *
 * The history must not have gaps. When the store skips decrees by installing a snapshot, the window is closed: it is
 * cleared, and stays empty until `open` is called.
 */
export class HistoryWindow implements MergeObserver {
  readonly #bounds: HistoryBounds
  /** The decrees in the window, starting at index `#first`. Earlier elements are placeholders for dropped decrees. */
  #decrees: Decree[] = []
  #first = 0
  #bytes = 0
  #ticks = 0
  /** Chosen patches that have not been added to the window yet, keyed by slot. All of them come after `this.slot`. */
  readonly #waiting = new Map<number, Patch>()
  /** The old entries that the patches in `#waiting` overwrite, by key. Used to fill in `Change.before`. */
  readonly #base = new Map<string, PatchEntry | undefined>()
  /** The estimated memory usage of `#waiting` and `#base` together. */
  #waitingBytes = 0
  #waitingChanges = 0
  /** The last slot whose changes have been added to the window. */
  slot = 0
  /**
   * The oldest revision at which the store's state can be reconstructed, or Infinity while the window is closed. All
   * later changes are in the window.
   */
  start = Number.POSITIVE_INFINITY
  /** The newest revision at which the store's state can be reconstructed. */
  revision = 0

  constructor(bounds: Partial<HistoryBounds> = {}) {
    this.#bounds = { ...DEFAULT_HISTORY_BOUNDS, ...bounds }
  }

  get isOpen(): boolean {
    return this.start !== Number.POSITIVE_INFINITY
  }

  /** Whether the stored rows are exactly the state at `revision`. */
  get isCurrent(): boolean {
    return this.isOpen && this.#waiting.size === 0
  }

  /**
   * Starts an empty window at `revision`, the last revision of `slot`. The store must hold exactly the state at the end
   * of that slot.
   */
  open(slot: number, revision: number): void {
    this.slot = slot
    this.start = revision
    this.revision = revision
  }

  close(): void {
    this.#dropAll()
    this.#waiting.clear()
    this.#forgetBase()
    this.start = Number.POSITIVE_INFINITY
  }

  chosen(slot: number, patch: Patch, bytes: number): void {
    if (!this.isOpen || slot <= this.slot) return
    this.#waiting.set(slot, patch)
    this.#waitingChanges += patch.entries.size + (patch.replaced?.length ?? 0)
    this.#addWaiting(bytes)
  }

  replacing(key: string, entry: PatchEntry | undefined): void {
    if (!this.isOpen || this.#base.has(key) || isIndexKey(key)) return
    this.#base.set(key, unlessDeleted(entry && withStandaloneValue(entry)))
    this.#addWaiting(entryBytes(entry))
  }

  settled(): void {
    for (let patch = this.#nextPatch(); patch !== undefined; patch = this.#nextPatch()) this.#replay(patch)
    if (this.#waiting.size === 0) this.#forgetBase()
    this.#trim()
  }

  tick(): void {
    this.#ticks += 1
    this.#trim()
  }

  /**
   * Yields the changes after `revision`, omitting the first `skipped` of them. `revision` must be at least `start`.
   * Consume the iterator synchronously, because it becomes invalid when the window drops old changes.
   */
  *changesAfter(revision: number, skipped = 0): IterableIterator<Change> {
    const first = Math.max(
      this.#first,
      partitionPoint(this.#decrees, (decree) => decree.revision <= revision),
    )
    for (let at = first; at < this.#decrees.length; at += 1) {
      const { changes } = this.#decrees[at] as Decree
      let index = at === first ? partitionPoint(changes, ({ after }) => after.revision <= revision) : 0
      const inThisDecree = Math.min(skipped, changes.length - index)
      skipped -= inThisDecree
      for (index += inThisDecree; index < changes.length; index += 1) yield changes[index] as Change
    }
  }

  #addWaiting(bytes: number): void {
    this.#waitingBytes += bytes
    if (this.#waitingBytes > this.#bounds.bytesMax || this.#waitingChanges > WAITING_CHANGES_MAX) this.close()
  }

  #forgetBase(): void {
    this.#base.clear()
    this.#waitingBytes = 0
    this.#waitingChanges = 0
  }

  #nextPatch(): Patch | undefined {
    const patch = this.#waiting.get(this.slot + 1)
    if (patch !== undefined) this.#waiting.delete(++this.slot)
    return patch
  }

  #replay(patch: Patch): void {
    const { revision, entries, isWhole = false } = patch
    // No reader of the history sees indexes, and their entries would displace the changes to records.
    const written = [...visibleReplaced(patch), ...entries]
      .filter(([key]) => !isIndexKey(key))
      .sort(([, one], [, other]) => one.revision - other.revision)
    let bytes = 0
    const changes = written.map(([key, entry]): Change => {
      const before = this.#base.get(key)
      const after = withStandaloneValue(entry)
      this.#base.set(key, unlessDeleted(after))
      bytes += CHANGE_BYTES + key.length + entryBytes(before) + entryBytes(after)
      return { key, before, after }
    })
    this.revision = Math.max(this.revision, revision)
    if (!isWhole) {
      // We cannot reconstruct this decree's individual transactions. The history must not have gaps, so discard it and
      // start a new history after this decree.
      this.#dropAll()
      this.start = this.revision
    } else if (changes.length > 0) {
      this.#decrees.push({ revision, tick: this.#ticks, bytes, changes })
      this.#bytes += bytes
    }
  }

  #trim(): void {
    const { ticksMax, bytesMax } = this.#bounds
    for (let oldest = this.#decrees[this.#first]; oldest !== undefined; oldest = this.#decrees[this.#first]) {
      if (this.#bytes <= bytesMax && this.#ticks - oldest.tick <= ticksMax) break
      this.#decrees[this.#first++] = DROPPED
      this.#bytes -= oldest.bytes
      this.start = oldest.revision
    }
    if (this.#first * 2 <= this.#decrees.length) return
    this.#decrees = this.#decrees.slice(this.#first)
    this.#first = 0
  }

  #dropAll(): void {
    this.#decrees = []
    this.#first = 0
    this.#bytes = 0
  }
}

function unlessDeleted(entry: PatchEntry | undefined): PatchEntry | undefined {
  return entry?.value === null ? undefined : entry
}

/**
 * Copies an entry's value if the value is a view of a much larger buffer. Otherwise the window would keep the whole
 * buffer alive, while counting only the value towards its memory limit.
 */
function withStandaloneValue(entry: PatchEntry): PatchEntry {
  const value = standalone(entry.value)
  return value === entry.value ? entry : { ...entry, value }
}

function entryBytes(entry: PatchEntry | undefined): number {
  return entry === undefined ? 0 : valueBytes(entry.value) + (entry.owner?.length ?? 0)
}
