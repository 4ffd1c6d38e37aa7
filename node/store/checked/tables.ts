import { assert } from '../../core/assert.ts'
import { itemsOf } from '../../shared/byte-map/block.ts'
import { LIMITS } from '../../shared/limits.ts'
import { prefixUpperBound } from '../../shared/sorted-keys.ts'
import { DamagedRowError, StoreError } from '../errors.ts'
import {
  type Integrity,
  isUnknownRow,
  type Row,
  type RowChange,
  type Snapshot,
  TABLES,
  type Table,
  type TableBytes,
  type Tables,
} from '../tables.ts'
import {
  checksumOf,
  type FileChange,
  type FileTable,
  listedChecksum,
  sealedRow,
  storedChecksum,
  verifyChecksum,
} from './checksum.ts'
import { type Item, successorOf } from './listing.ts'
import type { LoadedManifest } from './loading.ts'
import { type Manifest, rowOfBlock } from './manifest.ts'
import { type Scratch, type SnapshotItem, UndoLog } from './undo-log.ts'

/** A file of rows that may return wrong data. Only one call that writes is in progress at a time. */
export interface RowFile {
  readonly place: string
  /**
   * Returns a stored row including its checksum, or undefined if it cannot be found for any reason. The next call may
   * overwrite the returned bytes.
   */
  get(table: FileTable, key: Uint8Array): Uint8Array | undefined
  bytes(): TableBytes
  scratch(): Scratch
  /** A hint that a scan has reached this key, and will probably continue. */
  readAhead?(table: FileTable, key: Uint8Array): void
  /** Like `Tables.commit`. Fails with a StoreError `corrupt` if the file must be mended first. */
  commit(changes: readonly FileChange[], done: (failure: unknown) => void): void
  /**
   * Makes the file safe to write again after damage was found. The file may be replaced by one that contains
   * `manifest`, `unwritten` and the surviving rows. Calls `done` asynchronously, with null on success.
   */
  mend(manifest: Manifest, unwritten: readonly FileChange[], done: (failure: unknown) => void): void
  /**
   * Like `mend`, but replaces even an intact file. If it cannot write the replacement, it rejects `compaction`, and still
   * calls `done` with null, because the old file remains usable.
   */
  compact?(
    manifest: Manifest,
    unwritten: readonly FileChange[],
    compaction: Compaction,
    done: (failure: unknown) => void,
  ): void
}

/** A pending call of `Tables.compact`. */
export interface Compaction {
  readonly signal: AbortSignal
  readonly resolve: () => void
  readonly reject: (reason: unknown) => undefined
}

/**
 * The reason for the current pass over all rows.
 *
 * - `routine`: no damage is known. A finding has the file mended, and starts a pass `afterDamage`.
 * - `afterDamage`: the pass establishes the extent of the damage.
 * - `foundMore`: such a pass has found more damage since the file was mended. It is mended again when the pass ends.
 */
type ScrubPass = 'routine' | 'afterDamage' | 'foundMore'

const NOTHING = new Uint8Array()
/** The work of looking up a row, expressed as a number of bytes to read. */
const LOOKUP_BYTES = 64
/** A checkpoint's limit on the rows in one commit suffices for smaller rows. */
const LARGE_ROW_BYTES = 8 * 1024
/** A scan calls `RowFile.readAhead` whenever it has read this much. */
const READ_AHEAD_STEP_BYTES = 16 * 1024

/**
 * Tables that never return wrong data, on top of a file that may. The manifest alone decides which keys exist. The file
 * only supplies values, which must match the manifest's checksums. A row that is garbled, missing or outdated in the
 * file therefore has the same effect: reading its value throws a DamagedRowError.
 */
export class CheckedTables implements Tables, Integrity {
  readonly place: string
  readonly integrity: Integrity = this
  onDamage: Integrity['onDamage'] = () => undefined
  readonly #file: RowFile
  readonly #manifest: Manifest
  readonly #failed: (failure: unknown) => void
  /** The changes that the manifest reflects, but the file may not. */
  #unwritten: readonly FileChange[]
  /** Replacements for damaged rows. They move to `#unwritten` before any later change does. */
  readonly #rewrites: FileChange[] = []
  /** The callbacks of the commits that wait for the next write. */
  readonly #waiting: ((failure: unknown) => void)[] = []
  /** Commits that arrived while the file was being mended or compacted, during which the manifest must not change. */
  readonly #postponed: Parameters<Tables['commit']>[] = []
  /** Whether the file is being written or mended. */
  #isBusy = false
  /** Whether the file must be mended before the next write. */
  #mustMend = false
  /** The compaction that waits for the current write to finish. */
  #compaction: Compaction | null = null
  #isCompacting = false
  #pass: ScrubPass
  /** The expected checksums of the rows that are known to be damaged. Each of them triggers only one `mend`. */
  readonly #damaged = new Set<number>()
  #scrubbing = this.#scrubAll()
  /** One for each open snapshot. */
  readonly #undoLogs = new Set<UndoLog>()

  /** `failed` is called if a write fails while no commit is waiting for it. */
  constructor(
    file: RowFile,
    { manifest, changes }: LoadedManifest,
    failed: (failure: unknown) => void,
    isSuspect = false,
  ) {
    this.place = file.place
    this.#file = file
    this.#manifest = manifest
    this.#unwritten = changes
    this.#failed = failed
    this.#pass = isSuspect ? 'afterDamage' : 'routine'
  }

  get isSuspect(): boolean {
    return this.#pass !== 'routine'
  }

  get isMending(): boolean {
    return this.#mustMend || this.#isCompacting || this.#pass === 'foundMore'
  }

  get(table: Table, key: Uint8Array): Uint8Array | undefined {
    const checksum = this.#manifest.get(table, key)
    return checksum === undefined ? undefined : this.#read(table, { key, checksum })
  }

  count(table: Table): number {
    return this.#manifest.of(table).count
  }

  bytes(): TableBytes {
    return this.#file.bytes()
  }

  scan(table: Table, prefix: Uint8Array, from: Uint8Array): Iterable<Row> {
    const start = Buffer.compare(from, prefix) > 0 ? from : prefix
    const end = prefix.length === 0 ? NOTHING : prefixUpperBound(prefix)
    return this.#rows(table, this.#manifest.of(table).items(start, end), (item) => this.#read(table, item))
  }

  scanBack(table: Table, prefix: Uint8Array, to: Uint8Array): Iterable<Row> {
    const bound = prefix.length === 0 ? to : prefixUpperBound(prefix)
    const end = to.length === 0 || Buffer.compare(bound, to) < 0 ? bound : to
    return this.#rows(table, this.#manifest.of(table).items(prefix, end, true), (item) => this.#read(table, item))
  }

  snapshot(): Snapshot {
    const log = new UndoLog(this.place, this.#manifest, this.#file.scratch())
    this.#undoLogs.add(log)
    const read = (table: Table, item: SnapshotItem): Uint8Array => {
      const value = 'index' in item ? log.oldValue(table, item.key, item.index) : this.#read(table, item)
      if (isUnknownRow(value)) throw new DamagedRowError(this.place, table, item.key)
      return value
    }
    return {
      get: (table, key) => {
        const [item] = log.items(table, key)
        return item && Buffer.compare(item.key, key) === 0 ? Buffer.from(read(table, item)) : undefined
      },
      rows: (table, after) =>
        this.#rows(table, log.items(table, after.length === 0 ? after : successorOf(after)), (item) =>
          read(table, item),
        ),
      release: () => this.#release(log),
    }
  }

  copiedBytes(table: Table, key: Uint8Array): number {
    if (this.#undoLogs.size === 0 || this.#manifest.get(table, key) === undefined) return 0
    const bytes = this.#file.get(table, key)?.length ?? 0
    return bytes < LARGE_ROW_BYTES ? 0 : bytes * this.#undoLogs.size
  }

  #release(log: UndoLog): void {
    if (this.#undoLogs.delete(log)) log.close()
  }

  *#rows<T extends SnapshotItem>(table: Table, items: Iterable<T>, readItem: (item: T) => Uint8Array): Iterable<Row> {
    let bytes = 0
    const read = (item: T): Uint8Array => {
      const value = readItem(item)
      bytes = (bytes % READ_AHEAD_STEP_BYTES) + LOOKUP_BYTES + value.length
      if (bytes >= READ_AHEAD_STEP_BYTES) this.#file.readAhead?.(table, item.key)
      return value
    }
    for (const item of items) yield new LazyRow(item, read)
  }

  #read(table: Table, item: Item): Uint8Array {
    const value = this.#find(table, item)
    if (value === null) throw new DamagedRowError(this.place, table, item.key)
    return value
  }

  /** Returns the row's value, or reports the damage and returns null. */
  #find(table: Table, item: Item): Uint8Array | null {
    const value = this.#lookUp(table, item) ?? this.#findAgain(table, item)
    if (value !== null && !isUnknownRow(value)) return value
    this.onDamage(table, item.key)
    return null
  }

  #lookUp(table: Table, item: Item): Uint8Array | null {
    return matching(table, item, this.#file.get(table, item.key)) ?? findIn(this.#unwritten, table, item)
  }

  /** Handles a failed read. Damage to another row can make lmdb fail once. */
  #findAgain(table: Table, item: Item): Uint8Array | null {
    const { key, checksum } = item
    if (this.#manifest.get(table, key) !== checksum) {
      throw new StoreError('corrupt', `a snapshot of ${this.place} is damaged; try again.`)
    }
    const value = this.#lookUp(table, item)
    if (value !== null) return value
    const isEmpty = checksum === checksumOf(table, key, NOTHING)
    if (isEmpty) this.#rewrite(sealedRow(table, key, NOTHING))
    else if (!this.#damaged.has(checksum)) {
      this.#damaged.add(checksum)
      this.#suspectFile()
    }
    return isEmpty ? NOTHING : null
  }

  isCopy(table: Table, key: Uint8Array, value: Uint8Array): boolean {
    return this.#manifest.get(table, key) === checksumOf(table, key, value)
  }

  /** Schedules the replacement of a damaged row whose content is known. */
  #rewrite(row: FileChange): void {
    this.#rewrites.push(row)
    this.#suspectFile()
  }

  /** Schedules a check of the file's structure and of all rows, because damage rarely stops at one row. */
  #suspectFile(): void {
    const wasSuspect = this.isSuspect
    this.#pass = wasSuspect && !this.#mustMend ? 'foundMore' : 'afterDamage'
    if (wasSuspect) return
    this.#mustMend = true
    this.#scrubbing = this.#scrubAll()
  }

  scrub(bytesMax: number): void {
    for (let bytes = 0; bytes < bytesMax && !this.#isBusy; ) {
      const pass = this.#scrubbing
      const step = pass.next()
      bytes += step.value ?? bytesMax
      if (step.done !== true || pass !== this.#scrubbing) continue
      this.#scrubbing = this.#scrubAll()
      this.#mustMend ||= this.#pass === 'foundMore'
      this.#pass = 'routine'
    }
    this.#writeNext()
  }

  /** Verifies every row and the stored manifest. Yields the approximate number of bytes read in each step. */
  *#scrubAll(): Generator<number, undefined> {
    const verify = (row: FileChange & Row): void => {
      const item = { key: row.key, checksum: storedChecksum(row.value) }
      const stored = matching(row.table, item, this.#file.get(row.table, row.key))
      // While a write is pending, the stored manifest is expected to be out of date.
      if (stored === null && (this.#mustMend || this.#unwritten.length === 0)) this.#rewrite(row)
    }
    verify(this.#manifest.summaryRow)
    for (const table of TABLES) {
      for (const block of this.#manifest.of(table).blocks()) {
        verify(rowOfBlock(table, block))
        for (const { key } of itemsOf(block.items, NOTHING)) {
          // Look up the checksum again, because the row may have changed since the previous step.
          const checksum = this.#manifest.get(table, key)
          const value = checksum === undefined ? null : this.#find(table, { key, checksum })
          yield LOOKUP_BYTES + key.length + (value?.length ?? 0)
        }
      }
    }
  }

  /** Commits are written in order. Those that arrive during a write are combined into the next write. */
  commit(changes: readonly RowChange[], done: (failure: unknown) => void): void {
    const invalid = changes.find(({ key }) => key.length === 0 || key.length > LIMITS.rowKeyBytesMax)
    if (invalid !== undefined) {
      const message = `a key of ${invalid.key.length} bytes for ${invalid.table}; the bounds are 1 and ${LIMITS.rowKeyBytesMax}`
      return this.commit([], () => done(new Error(message)))
    }
    if (this.#mustMend || this.#isCompacting) this.#postponed.push([changes, done])
    else {
      this.#unwritten = this.#unwritten.concat(
        this.#rewrites.splice(0),
        changes.map((change) => this.#list(change)),
      )
      this.#waiting.push(done)
      for (const log of this.#undoLogs) if (!log.settle()) this.#release(log)
    }
    this.#writeNext()
  }

  /** Records a change in the manifest, and returns it in its stored form. */
  #list(change: RowChange): FileChange {
    const { table, key, value } = change
    if (this.#damaged.size > 0) this.#damaged.delete(this.#manifest.get(table, key) ?? -1)
    const row = value === null ? null : sealedRow(table, key, value)
    const checksum = row === null ? undefined : storedChecksum(row.value)
    if (this.#undoLogs.size > 0) this.#recordUndo(table, key, checksum)
    const isNew = table === 'entries' && this.#manifest.get(table, key) === undefined
    this.#manifest.set(table, key, checksum)
    return { table, key, value: row?.value ?? null, isNew }
  }

  #recordUndo(table: Table, key: Uint8Array, newChecksum: number | undefined): void {
    const checksum = this.#manifest.get(table, key)
    const read = () => (checksum === undefined ? null : this.#lookUp(table, { key, checksum }))
    // Neither the deletion of an absent row nor the repair of a damaged one changes what a snapshot should contain.
    if (checksum === newChecksum && read() === null) return
    for (const log of this.#undoLogs) {
      if (checksum === undefined) log.adding(table, key)
      else log.replacing(table, key, newChecksum === undefined, read)
    }
  }

  #writeNext(isRetry = false): void {
    const hasChanges = this.#waiting.length + this.#unwritten.length + this.#rewrites.length > 0
    if (this.#isBusy || !(hasChanges || this.#mustMend || this.#compaction !== null)) return
    this.#isBusy = true
    const changes = this.#unwritten.concat(this.#rewrites.splice(0), this.#manifest.takeChanges())
    this.#unwritten = changes
    if (this.#mustMend) return this.#mend(false)
    if (this.#compaction !== null) return this.#compact(this.#compaction)
    const count = this.#waiting.length
    this.#file.commit(changes, (failure) => {
      if (!isRetry && failure instanceof StoreError && failure.code === 'corrupt') {
        this.#suspectFile()
        return this.#mend(true)
      }
      // The changes of a failed write remain in `#unwritten`, so that a later write cannot leave a gap.
      if (failure === null) this.#unwritten = this.#unwritten.slice(changes.length)
      else if (count === 0) this.#failed(failure)
      for (const done of this.#waiting.splice(0, failure === null ? count : this.#waiting.length)) done(failure)
      this.#isBusy = false
      if (failure === null) this.#writeNext()
    })
  }

  #mend(hasCommitFailed: boolean): void {
    this.#mustMend = true
    this.#file.mend(this.#manifest, this.#unwritten, (failure) => {
      if (failure !== null) return this.#onMendFailed(failure)
      this.#mustMend = false
      this.#isBusy = false
      // The retry excludes the postponed commits, because they may need the file to be mended again.
      this.#writeNext(hasCommitFailed)
      for (const [changes, done] of this.#postponed.splice(0)) this.commit(changes, done)
    })
  }

  compact(signal: AbortSignal): Promise<void> {
    assert(this.#file.compact !== undefined, 'only a data file is compacted', { place: this.place })
    return new Promise((resolve, reject) => {
      this.#compaction = { signal, resolve, reject: (reason) => void reject(reason) }
      this.#writeNext()
    })
  }

  #compact(compaction: Compaction): void {
    this.#compaction = null
    this.#isCompacting = true
    this.#file.compact?.(this.#manifest, this.#unwritten, compaction, (failure) => {
      this.#isCompacting = false
      if (failure !== null) {
        compaction.reject(failure)
        return this.#onMendFailed(failure)
      }
      compaction.resolve()
      this.#isBusy = false
      this.#writeNext()
      for (const [changes, done] of this.#postponed.splice(0)) this.commit(changes, done)
    })
  }

  /** A store whose files were deleted retries its failed commits, so the next commit must try to mend the file again. */
  #onMendFailed(failure: unknown): void {
    const waiting = [...this.#waiting.splice(0), ...this.#postponed.splice(0).map(([, done]) => done)]
    if (waiting.length === 0) this.#failed(failure)
    for (const done of waiting) done(failure)
    this.#isBusy = false
  }
}

/** Returns the value of a stored row if the row is intact and is the version that `item` lists. */
function matching(table: FileTable, { key, checksum }: Item, sealed: Uint8Array | undefined): Uint8Array | null {
  const value = sealed === undefined ? null : verifyChecksum(table, key, sealed)
  if (sealed === undefined || value === null) return null
  return checksum === listedChecksum(table, key, value, sealed) ? value : null
}

/** A row whose value is read on demand, so that a scan can skip a row even if it is damaged. */
class LazyRow<T extends SnapshotItem> implements Row {
  readonly key: Uint8Array
  readonly #item: T
  readonly #read: (item: T) => Uint8Array
  #value: Uint8Array | null = null

  constructor(item: T, read: (item: T) => Uint8Array) {
    this.key = item.key
    this.#item = item
    this.#read = read
  }

  get value(): Uint8Array {
    this.#value ??= Buffer.from(this.peek())
    return this.#value
  }

  peek(): Uint8Array {
    return this.#read(this.#item)
  }
}

const BY_CHECKSUM = new WeakMap<readonly FileChange[], Map<number, Uint8Array[]>>()

/** Looks for a row among changes that are not in the file yet. Such reads are rare, so the index is built on demand. */
function findIn(changes: readonly FileChange[], table: FileTable, item: Item): Uint8Array | null {
  const index = BY_CHECKSUM.get(changes) ?? new Map<number, Uint8Array[]>()
  if (!BY_CHECKSUM.has(changes)) {
    for (const { value } of changes) {
      if (value !== null) index.set(storedChecksum(value), [value, ...(index.get(storedChecksum(value)) ?? [])])
    }
  }
  BY_CHECKSUM.set(changes, index)
  return matching(
    table,
    item,
    index.get(item.checksum)?.find((sealed) => matching(table, item, sealed) !== null),
  )
}
