import type { Gaps } from '../../shared/gaps.ts'
import { partitionPoint } from '../../shared/sorted-keys.ts'
import { BlockReader, compareRows, type Kind, rowBytes, type StoredRow } from '../format/block.ts'
import type { Block } from './block-cache.ts'
import type { FileReader } from './file-reader.ts'
import { extentIn } from './file-writer.ts'
import { type Key, keyOfText } from './key.ts'
import type { FileInfo, Run } from './list.ts'

const SMALL_ROW_BYTES_MAX = 1_024

/** A position in one run. A method that returns false has passed an end of the run, and leaves the position undefined. */
export class RunCursor {
  /** Its key is always valid. Call `loadedRow` for its value. */
  readonly row = new BlockReader()
  /** The run's position in the list. A cursor with a higher one has newer rows. */
  readonly rank: number
  /** Whether a forward cursor is at the first row of its file. */
  isAtFileStart = false
  readonly #run: Run
  readonly #reader: FileReader
  readonly #index = new BlockReader()
  #fileAt = 0
  #block: Block | undefined

  constructor(run: Run, rank: number, reader: FileReader) {
    this.#run = run
    this.rank = rank
    this.#reader = reader
  }

  get file(): FileInfo {
    return this.#run[this.#fileAt] as FileInfo
  }

  /** Returns the row, whose value is valid until the next read. Other reads may have evicted its block meanwhile. */
  loadedRow(): StoredRow {
    if (this.#block?.isEvicted) this.row.bytes = this.#readBlock()
    return this.row
  }

  /** Moves to the first row whose key is at least `key`. */
  seek(key: Key): boolean {
    if (!this.#enterFile(partitionPoint(this.#run, ({ last }) => last < key.text))) return false
    this.isAtFileStart = key.text <= this.file.first
    const { bytes } = this.isAtFileStart ? keyOfText(this.file.first) : key
    this.#index.seek(bytes)
    return this.#enterBlock().seek(bytes) || this.#nextBlock()
  }

  next(): boolean {
    this.isAtFileStart = false
    this.loadedRow()
    return this.row.next() || this.#nextBlock()
  }

  /** Moves to the first row of the next file. */
  nextFile(): boolean {
    const next = this.#run[this.#fileAt + 1]
    return next !== undefined && this.seek(keyOfText(next.first))
  }

  /** Moves to the last row whose key is less than `key`. */
  seekBefore(key: Key): boolean {
    if (!this.#enterFile(partitionPoint(this.#run, ({ first }) => first < key.text) - 1)) return false
    if (!this.#index.seek(key.bytes)) this.#index.last()
    const row = this.#enterBlock()
    return this.#finishStepBack(row.seek(key.bytes) ? row.previous() : row.last())
  }

  previous(): boolean {
    this.loadedRow()
    return this.#finishStepBack(this.row.previous())
  }

  #nextBlock(): boolean {
    return this.#index.next() ? this.#enterBlock().next() : this.nextFile()
  }

  /** Continues in the previous block unless `hasRow` is set, and in the previous file if the row is trimmed. */
  #finishStepBack(hasRow: boolean): boolean {
    const { first, isTrimmed } = this.file
    const isInFile = hasRow || (this.#index.previous() && this.#enterBlock().last())
    if (isInFile && !(isTrimmed && this.row.compareTo(keyOfText(first).bytes) < 0)) return true
    return this.seekBefore(keyOfText(first))
  }

  #enterFile(at: number): boolean {
    const file = this.#run[at]
    if (file === undefined) return false
    this.#fileAt = at
    this.#index.open(this.#reader.index(file))
    return true
  }

  #enterBlock(): BlockReader {
    return this.row.open(this.#readBlock())
  }

  #readBlock(): Buffer {
    this.#block = this.#reader.block(this.file, extentIn(this.#index))
    return this.#block.bytes
  }
}

/** A position in several runs. It visits each key once, including the keys whose newest version is a tombstone. */
export class MergingCursor {
  readonly #all: readonly RunCursor[]
  readonly #isReverse: boolean
  /** The cursors that have a row, in the order of their keys. For equal keys, the newest run comes first. */
  #active: RunCursor[] = []
  /** The number of active cursors at the current key. */
  #versions = 0

  /** `runs` is ordered from the oldest to the newest. Call `seek` first. */
  constructor(runs: readonly Run[], reader: FileReader, isReverse = false) {
    this.#all = runs.map((run, rank) => new RunCursor(run, rank, reader))
    this.#isReverse = isReverse
  }

  /** The cursor at the newest version of the current key, or undefined after the last key. */
  get newest(): RunCursor | undefined {
    return this.#active[0]
  }

  /** The kind of the current key's oldest version in these runs. */
  get oldestKind(): Kind | undefined {
    return this.#active[this.#versions - 1]?.row.kind
  }

  /** The size of all versions of the current key. */
  get bytes(): number {
    let bytes = 0
    for (let at = 0; at < this.#versions; at += 1) bytes += rowBytes((this.#active[at] as RunCursor).row)
    return bytes
  }

  /** The work of passing the current key, in small rows. Passing a large value reads it too. */
  get cost(): number {
    return 1 + Math.floor(this.bytes / SMALL_ROW_BYTES_MAX)
  }

  /** The nearest row in the other runs than that of `newest`. */
  get rival(): StoredRow | undefined {
    return this.#active[1]?.row
  }

  /** Moves to the first key that is at least `key`, or in reverse to the last key that is less. */
  seek(key: Key): void {
    this.#active = this.#all
      .filter((cursor) => (this.#isReverse ? cursor.seekBefore(key) : cursor.seek(key)))
      .sort((a, b) => this.#compare(a, b))
    this.#countVersions()
  }

  next(): void {
    for (let at = this.#versions - 1; at >= 0; at -= 1) {
      const cursor = this.#active[at] as RunCursor
      this.#reorder(at, this.#isReverse ? cursor.previous() : cursor.next())
    }
    this.#countVersions()
  }

  /** Moves beyond the gap that contains the current `key`, which must be a tombstone's. Returns false if there is none. */
  skipGap(key: string, gaps: Gaps): boolean {
    const beyond = this.#isReverse ? gaps.skipBack(key) : gaps.skip(key)
    if (beyond !== key) this.seek(keyOfText(beyond))
    return beyond !== key
  }

  /** Skips the rest of `newest`'s file. No other run may have a row in that range. */
  skipFile(): void {
    this.#reorder(0, this.newest?.nextFile() === true)
    this.#countVersions()
  }

  /** Restores the order after the cursor at `from` has advanced. It usually stays in front, because its run is large. */
  #reorder(from: number, hasRow: boolean): void {
    const active = this.#active
    if (!hasRow) return void active.splice(from, 1)
    const cursor = active[from] as RunCursor
    let at = from
    for (; at + 1 < active.length && this.#compare(active[at + 1] as RunCursor, cursor) < 0; at += 1)
      active[at] = active[at + 1] as RunCursor
    active[at] = cursor
  }

  #compare(a: RunCursor, b: RunCursor): number {
    return (this.#isReverse ? compareRows(b.row, a.row) : compareRows(a.row, b.row)) || b.rank - a.rank
  }

  #countVersions(): void {
    const active = this.#active
    let count = Math.min(1, active.length)
    while (count < active.length && compareRows((active[0] as RunCursor).row, (active[count] as RunCursor).row) === 0)
      count += 1
    this.#versions = count
  }
}
