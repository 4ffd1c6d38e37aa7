import { existsSync, lstatSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { State as WireState } from '../../../proto/gen/decree/v1/record.ts'
import { reasonOf } from '../../../proto/util/reason.ts'
import { MiB, sizeText } from '../../../proto/util/size.ts'
import { DATA_FILE, inheritOwner, OWNER_ONLY_FILE, syncDirectory } from '../directory/directory.ts'
import { diskSpaceAt } from '../directory/space.ts'
import { isBadSector, StoreError } from '../errors.ts'
import { cursorOf, positionOf } from '../format/cursor.ts'
import { readState, STATE_KEY } from '../format/node-state.ts'
import { LOST_ROW } from '../format/rows.ts'
import { DataFile } from '../lmdb/data-file.ts'
import { contradictsDigest } from '../lmdb/digest.ts'
import { STUB_FORMAT, stubFile } from '../lmdb/stub.ts'
import { isEngineFile } from '../sorted/list.ts'
import type { SortedTables } from '../sorted/tables.ts'
import { type Pausable, pauseCounter, type Row, runInTurns, TABLES, type TableRow, walk } from '../tables.ts'
import { isSegmentFile } from '../wal/files.ts'
import { NEW_STUB_FILE, OLD_COPIES, OLD_FILES, removeFiles, STAGING_DIRECTORY } from './contents.ts'

/** Reports the progress of a conversion, from 0 to 1. It is called often. */
export type OnConversion = (share: number) => void

/** Copying takes about this share of the time, and verifying the copy takes the rest. */
const COPY_SHARE = 0.75
const PROGRESS_ROWS = 10_000
/** A row's lengths and its part of the filter take about this many bytes. */
const ROW_OVERHEAD_BYTES = 6
/** Parity and indexes add about 4%. Shared prefixes save more than that, but not for all keys. */
const FILE_FACTOR = 1.04
const SPARE_BYTES = 4 * MiB

/**
 * Gives a directory its first sorted files, with the rows of an earlier release's data file if there is one. The stub
 * is written first, under a temporary name that marks the sorted files as unfinished. One rename then removes both that
 * mark and the old file. Until then, the earlier release can still use the directory.
 */
export class Conversion {
  readonly #directory: string
  #source: DataFile | null = null

  /** Returns null if the directory already has its sorted files. The caller must hold the lock. */
  static ifNeeded(directory: string): Conversion | null {
    removeUnfinished(directory)
    if (!readdirSync(directory).some(isEngineFile)) return new Conversion(directory)
    if (!hasOldData(directory)) return null
    const remedy = `move either ${DATA_FILE} or the files list-… and sorted-… away, whichever the log does not belong to`
    throw new StoreError('unusable', `${directory} contains the data of two releases; ${remedy}.`)
  }

  private constructor(directory: string) {
    this.#directory = directory
  }

  /** Checks the source and the free space. Call this before opening the tables. */
  async prepare(): Promise<void> {
    const directory = this.#directory
    if (existsSync(join(directory, DATA_FILE)) && !isStubInPlace(directory)) {
      // The conversion would replace the link, and leave all data in its target, even after an erasure.
      if (lstatSync(join(directory, DATA_FILE)).isSymbolicLink())
        throw new StoreError('unusable', `${DATA_FILE} in ${directory} is a symbolic link; move its target there.`)
      const source = new DataFile(directory)
      this.#source = source
      const { state } = source
      // This rejects a newer format. A damaged stub is reported when it is read.
      if (state !== undefined && state.format !== STUB_FORMAT)
        readState({ get: () => WireState.encode(state).finish() }, directory)
      if (await contradictsDigest(directory))
        throw this.#damaged('is damaged: it has changed since the node was stopped')
      // An interrupted copy may have filled the disk.
      for (const copy of OLD_COPIES) rmSync(join(directory, copy, DATA_FILE), { force: true })
      await this.#checkSpace(source)
    } else if (readdirSync(directory).some((name) => name === DATA_FILE || isSegmentFile(name)))
      throw new StoreError('corrupt', `the data directory ${directory} has been used, but its data is missing.`)
    writeFileSync(join(directory, NEW_STUB_FILE), stubFile(), { mode: OWNER_ONLY_FILE, flush: true })
    inheritOwner(join(directory, NEW_STUB_FILE))
    syncDirectory(directory)
  }

  /** Copies the source into the empty tables, and compares the two. */
  async fill(tables: SortedTables, onProgress: OnConversion = () => undefined): Promise<void> {
    const source = this.#source
    if (source === null) return
    const { count } = source
    onProgress(0)
    const copied = new Digest((rows) => onProgress((COPY_SHARE * rows) / count))
    const loader = tables.load()
    try {
      await loader.add(this.#verifiedRows(source, copied))
      await loader.finish()
    } finally {
      loader.close()
    }
    const stored = new Digest((rows) => onProgress(COPY_SHARE + ((1 - COPY_SHARE) * rows) / count))
    await runInTurns(addRows(tables, stored))
    if (!stored.equals(copied)) throw new Error('the new files differ from the old one')
    if (source.state === undefined) return
    const lost = [...source.lostKeys]
    const sessions = source.state.damaged.filter((cursor) => positionOf(cursor).table === 'sessions')
    const damaged = [...lost.map((key) => cursorOf({ table: 'entries', key })), ...sessions]
    // Other members may have copies, so a member's entries stay unmarked, and its store then fails to open.
    const isAlone = source.state.config?.members.length === 1
    await tables.write([
      ...(isAlone ? lost : []).map((key) => ({ table: 'entries' as const, key: Buffer.from(key), value: LOST_ROW })),
      { table: 'state', key: STATE_KEY, value: WireState.encode({ ...source.state, damaged }).finish() },
    ])
  }

  /** Returns the error to report if `prepare` or `fill` has failed. */
  explain(thrown: unknown): unknown {
    if (thrown instanceof StoreError || this.#source === null) return thrown
    const message = `the data in ${this.#directory} cannot be converted, and is unchanged: ${reasonOf(thrown)}.`
    return new StoreError('unusable', message, thrown)
  }

  /** Replaces the old file. Call this once the log has been replayed, so that a damaged log also leaves it unchanged. */
  commit(): void {
    renameSync(join(this.#directory, NEW_STUB_FILE), join(this.#directory, DATA_FILE))
    syncDirectory(this.#directory)
    this.#source?.close()
    this.#source = null
  }

  /** Deletes the new files unless `commit` was called. The tables must be closed. */
  close(): void {
    this.#source?.close()
    removeUnfinished(this.#directory)
  }

  *#verifiedRows(source: DataFile, digest: Digest): Generator<TableRow> {
    const rows = source.allRows()
    for (let next = rows.next(); ; next = rows.next()) {
      if (next.done && next.value !== null) throw this.#damaged(next.value)
      if (next.done) return
      digest.add(next.value)
      yield next.value
    }
  }

  /** The new files are smaller than the old one, so the rows must be measured only if the disk has less space than that. */
  async #checkSpace(source: DataFile): Promise<void> {
    const { freeBytes } = diskSpaceAt(this.#directory)
    if (freeBytes >= source.bytes + SPARE_BYTES) return
    const needed = SPARE_BYTES + (await runInTurns(sizeOfRows(source)))
    if (freeBytes >= needed) return
    const sizes = `needs ${sizeText(needed)} of free space, but only ${sizeText(freeBytes)} are available`
    throw new StoreError('unusable', `converting the data in ${this.#directory} ${sizes}; free up space there.`)
  }

  #damaged(fault: string): StoreError {
    const advice = 'it was not converted, so release 0.9.0 can try to repair it'
    return new StoreError('corrupt', `the data file in ${this.#directory} ${fault} (${advice}).`)
  }
}

/** Writes the stub unless it is intact, and deletes what earlier releases and restores have left. */
export function tidyUp(directory: string): void {
  if (!isStubInPlace(directory)) {
    writeFileSync(join(directory, DATA_FILE), stubFile(), { mode: OWNER_ONLY_FILE, flush: true })
    syncDirectory(directory)
  }
  removeFiles(directory, (name) => [...OLD_FILES, STAGING_DIRECTORY, NEW_STUB_FILE].includes(name))
}

/** Whether the directory's `data.mdb` has the state of an earlier release, rather than being a stub, intact or not. */
export function hasOldData(directory: string): boolean {
  if (!existsSync(join(directory, DATA_FILE)) || isStubInPlace(directory)) return false
  if (statSync(join(directory, DATA_FILE)).size <= stubFile().length) return false
  const file = new DataFile(directory)
  file.close()
  return file.state !== undefined && file.state.format < STUB_FORMAT
}

function isStubInPlace(directory: string): boolean {
  const path = join(directory, DATA_FILE)
  const stub = stubFile()
  try {
    return statSync(path, { throwIfNoEntry: false })?.size === stub.length && stub.equals(readFileSync(path))
  } catch (thrown) {
    if (isBadSector(thrown)) return false
    throw thrown
  }
}

/** Whether the directory's data is in sorted files, or was before they were lost. */
export function isConverted(directory: string): boolean {
  if (isUnfinished(directory)) return false
  return readdirSync(directory).some(isEngineFile) || isStubInPlace(directory)
}

/** The stub can have both names after a crash during its rename, or in a copy of the directory that was updated. */
function isUnfinished(directory: string): boolean {
  return existsSync(join(directory, NEW_STUB_FILE)) && !isStubInPlace(directory)
}

/** The mark must be the last file to go. */
function removeUnfinished(directory: string): void {
  if (!isUnfinished(directory)) return
  removeFiles(directory, isEngineFile)
  removeFiles(directory, (name) => name === NEW_STUB_FILE)
}

/** A checksum of a sequence of rows. */
class Digest {
  #rows = 0
  #sum = 0
  readonly #onProgress: (rows: number) => void

  constructor(onProgress: (rows: number) => void) {
    this.#onProgress = onProgress
  }

  add({ key, value }: Row): void {
    this.#sum = crc32(key, this.#sum)
    // Node's `crc32` may return 0 for an empty array.
    if (value.length > 0) this.#sum = crc32(value, this.#sum)
    if (++this.#rows % PROGRESS_ROWS === 0) this.#onProgress(this.#rows)
  }

  equals(other: Digest): boolean {
    return this.#rows === other.#rows && this.#sum === other.#sum
  }
}

function* addRows(tables: SortedTables, digest: Digest): Pausable<void> {
  const snapshot = tables.snapshot()
  try {
    for (const table of TABLES) {
      for (const rows of walk(snapshot, table, new Uint8Array())) {
        for (const row of rows) digest.add(row)
        yield
      }
    }
  } finally {
    snapshot.release()
  }
}

function* sizeOfRows(source: DataFile): Pausable<number> {
  const isPauseDue = pauseCounter()
  let bytes = 0
  for (const table of TABLES) {
    for (const { key, value } of source.rows(table)) {
      bytes += key.length + value.length + ROW_OVERHEAD_BYTES
      if (isPauseDue(key) || isPauseDue(value)) yield
    }
  }
  return Math.ceil(bytes * FILE_FACTOR)
}
