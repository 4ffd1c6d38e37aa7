import { successorKey } from '../../shared/sorted-keys.ts'
import { slotOf } from '../format/rows.ts'
import { type Row, type RowChange, type Table, type Tables, textOf, walk } from '../tables.ts'

/** An extra checkpoint is worthwhile only if it can delete at least this many tombstones. */
const SWEPT_MIN = 10_000
/** Fewer tombstones than this can wait until all of them are obsolete. */
const LEFT_MIN = 1_000
/**
 * The maximum number of tombstones that `sweep` examines per checkpoint. There is a limit because a long checkpoint can
 * delay writes. Tombstones are read in chunks, so the last chunk may overshoot the limit.
 */
const EXAMINED_MAX = 100_000

/**
 * Manages one table's on-disk tombstones.
 *
 * A tombstone is needed until all members have merged the deletion. That normally happens before the next checkpoint,
 * so few tombstones reach the disk unless a member is unavailable.
 */
export class Tombstones {
  readonly #tables: Pick<Tables, 'get' | 'scan' | 'count'>
  readonly #table: Table
  size: number
  /** An upper bound on the slots of all tombstones. */
  #newest: number
  /** Number of tombstones that remained after the last complete `sweep`. */
  #sizeAfterSweep = 0
  /** An upper bound on the slots of those tombstones. Unlike `#newest`, it does not rise while deletions continue. */
  #newestAfterSweep: number
  /** The highest slot among the tombstones that this process has written. */
  #writtenSlotMax = 0
  /**
   * The progress of an unfinished `sweep`, or null if there is none. `after` is the last key examined. `newest` is the
   * highest slot of any tombstone that the sweep has left in place.
   */
  #sweepProgress: { after: Uint8Array; newest: number } | null = null

  /** `applied` is the highest slot that the store has applied. No existing tombstone has a higher slot. */
  constructor(tables: Pick<Tables, 'get' | 'scan' | 'count'>, table: Table, applied: number) {
    this.#tables = tables
    this.#table = table
    this.size = tables.count(table)
    this.#newest = applied
    this.#newestAfterSweep = applied
  }

  /** Returns the key's encoded tombstone, if any. The bytes are valid only until the tables are next accessed. */
  get(key: string): Uint8Array | undefined {
    return this.size === 0 ? undefined : this.#tables.get(this.#table, Buffer.from(key))
  }

  /** Returns the tombstones under `prefix`, in key order. Skips keys that sort before `from`. */
  scan(prefix: string, from: string): Iterable<Row> {
    return this.size === 0 ? [] : this.#tables.scan(this.#table, Buffer.from(prefix), Buffer.from(from))
  }

  /**
   * Returns the row change that writes or removes a key's tombstone, or null if there is nothing to do.
   *
   * @param value The encoded tombstone. Pass null to remove the tombstone.
   * @param slot The slot in which the key was modified.
   */
  change(key: string, value: Uint8Array | null, slot: number): RowChange | null {
    if (value === null && this.size === 0) return null
    const isHeld = this.get(key) !== undefined
    if (value === null && !isHeld) return null
    if (value !== null) {
      this.#writtenSlotMax = Math.max(this.#writtenSlotMax, slot)
      this.#newest = Math.max(this.#newest, slot)
    }
    if (isHeld !== (value !== null)) this.size += isHeld ? -1 : 1
    return { table: this.#table, key: Buffer.from(key), value }
  }

  /** Whether it is worth running an extra checkpoint to delete the tombstones whose slot is at most `floor`. */
  isWorthSweeping(floor: number): boolean {
    return this.#sweepProgress !== null || (floor >= this.#newest && this.size >= SWEPT_MIN)
  }

  /**
   * Yields a row deletion for each tombstone whose slot is at most `floor`. Skips a key if `isChanging` reports that
   * the current checkpoint is already writing it.
   *
   * A sweep is expensive: it reads every tombstone, and may span several checkpoints. So a new sweep starts only when
   * it can delete all tombstones that the last sweep left, or when their number has at least doubled since then.
   */
  *sweep(floor: number, isChanging: (key: string) => boolean): Iterable<RowChange | undefined> {
    if (this.size === 0) this.#sweepProgress = null
    const awaitedSlot = this.size < LEFT_MIN ? this.#newest : this.#newestAfterSweep
    const isDue =
      this.#sweepProgress !== null || floor >= awaitedSlot || this.size >= 2 * this.#sizeAfterSweep + SWEPT_MIN
    if (this.size === 0 || !isDue) return
    const source = { rows: (_: Table, after: Uint8Array) => this.scan('', successorKey(textOf(after))) }
    const round = this.#sweepProgress ?? { after: NOTHING, newest: 0 }
    let left = EXAMINED_MAX
    for (const rows of walk(source, this.#table, round.after)) {
      for (const { key, value } of rows) {
        const slot = slotOf(value)
        round.after = Uint8Array.from(key)
        if (slot > floor || isChanging(Buffer.from(key).toString())) round.newest = Math.max(round.newest, slot)
        else {
          this.size -= 1
          yield { table: this.#table, key: round.after, value: null }
        }
      }
      left -= rows.length
      if (left <= 0) {
        this.#sweepProgress = round
        return
      }
      yield undefined
    }
    this.#sweepProgress = null
    this.#sizeAfterSweep = this.size
    this.#newest = Math.max(round.newest, this.#writtenSlotMax)
    this.#newestAfterSweep = this.#newest
  }
}

const NOTHING = new Uint8Array()
