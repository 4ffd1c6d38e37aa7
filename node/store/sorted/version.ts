import { assert, violated } from '../../core/assert.ts'
import { Gaps } from '../../shared/gaps.ts'
import { partitionPoint } from '../../shared/sorted-keys.ts'
import { BlockReader, keyText, type StoredRow, TOMBSTONE } from '../format/block.ts'
import { MergingCursor } from './cursors.ts'
import type { FileReader } from './file-reader.ts'
import { extentIn } from './file-writer.ts'
import { hashKey, mayContain } from './filter.ts'
import { type Key, keyOfText } from './key.ts'
import { type List, overlaps, type Run } from './list.ts'
import type { Settings } from './settings.ts'

/** The rows of one list. They never change, and their files exist for as long as the version has users. */
export class Version {
  readonly list: List
  /** See `Versions`. */
  users = 1
  readonly #gaps: Gaps
  readonly #onTombstones: (key: string) => void
  readonly #reader: FileReader
  readonly #settings: Settings
  readonly #index = new BlockReader()
  readonly #row = new BlockReader()

  /** `onTombstones` is called whenever a scan has passed `gapRowsMin` consecutive tombstones outside a gap. */
  constructor(list: List, reader: FileReader, settings: Settings, onTombstones = (_key: string): void => undefined) {
    for (const run of list.runs) assertOrdered(run)
    this.list = list
    this.#gaps = new Gaps(list.gaps)
    this.#onTombstones = onTombstones
    this.#reader = reader
    this.#settings = settings
  }

  /** Returns the newest version of a key, which may be a tombstone. It is valid until the next read. */
  find({ bytes, text }: Key): StoredRow | undefined {
    this.#assertInUse()
    const { runs } = this.list
    const hash = hashKey(bytes, bytes.length)
    for (let rank = runs.length - 1; rank >= 0; rank -= 1) {
      const run = runs[rank] as Run
      const file = run[partitionPoint(run, ({ last }) => last < text)]
      if (file === undefined || text < file.first || !mayContain(this.#reader.filter(file), hash)) continue
      this.#index.open(this.#reader.index(file)).seek(bytes)
      const row = this.#row.open(this.#reader.block(file, extentIn(this.#index)).bytes)
      if (row.seek(bytes) && row.compareTo(bytes) === 0) return row
    }
    return undefined
  }

  /** Returns the value of a key. It is valid until the next read. */
  get(key: Key): Uint8Array | undefined {
    const row = this.find(key)
    return row === undefined || row.kind === TOMBSTONE ? undefined : row.bytes.subarray(row.valueStart, row.valueEnd)
  }

  /** Yields what `read` returns for the live rows from `from` up to `to`, which is excluded. */
  *scan<T>(from: Key, to: Key, isReverse: boolean, read: (row: StoredRow) => T): Generator<T, undefined> {
    this.#assertInUse()
    const runs = this.list.runs.filter((run) => overlaps(run, from.text, to.text))
    const cursor = new MergingCursor(runs, this.#reader, isReverse)
    const start = isReverse ? to : from
    const beyond = isReverse ? this.#gaps.skipBack(start.text) : this.#gaps.skip(start.text)
    cursor.seek(beyond === start.text ? start : keyOfText(beyond))
    let dead = 0
    for (let newest = cursor.newest; newest !== undefined; newest = cursor.newest) {
      const { row } = newest
      if (isReverse ? row.compareTo(from.bytes) < 0 : row.compareTo(to.bytes) >= 0) return
      if (row.kind !== TOMBSTONE) {
        dead = 0
        yield read(newest.loadedRow())
        this.#assertInUse()
      } else if (dead === 0 || dead >= this.#settings.gapRowsMin) {
        const key = keyText(row)
        if (cursor.skipGap(key, this.#gaps)) continue
        if (dead > 0) this.#onTombstones(key)
        dead = cursor.cost
      } else dead += cursor.cost
      cursor.next()
    }
  }

  /** A later read could find a file missing, which would look like damage. */
  #assertInUse(): void {
    if (this.users === 0) violated('a version is read only while it has users', { sequence: this.list.sequence })
  }
}

function assertOrdered(run: Run): void {
  for (const [at, file] of run.entries()) {
    const previous = run[at - 1]
    const isOrdered = file.first <= file.last && (previous === undefined || previous.last < file.first)
    assert(isOrdered, 'the files of a run are in order, and do not overlap', [previous, file])
  }
}
