import { closeSync, createReadStream, fstatSync, openSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { finished } from 'node:stream/promises'
import { nextTurn } from '../../../proto/util/timers.ts'
import { reasonOf } from '../../shared/reason.ts'
import { type FileChange, type FileTable, storedChecksum, verifyChecksum } from '../checked/checksum.ts'
import { type LoadedManifest, loadManifest } from '../checked/loading.ts'
import { checksumIn, type Manifest } from '../checked/manifest.ts'
import { CheckedTables, type RowFile } from '../checked/tables.ts'
import { StoreError, unreadable } from '../errors.ts'
import { TABLES, type TableBytes } from '../tables.ts'
import { isSegmentFile } from '../wal/files.ts'
import { DATA_FILE, installCopy, removeCopy } from './compaction.ts'
import { checkSpaceForCopy } from './conversion.ts'
import { openLmdbTables, openTables, writeCopy } from './opening.ts'
import { PageFile } from './pages.ts'
import { throwIfUnopenable } from './probe.ts'
import type { DataFileEvents } from './progress.ts'
import type { LmdbSnapshot, LmdbTables } from './tables.ts'

/** The number of pages to process in one turn of the event loop, which takes a few milliseconds. */
const VERIFIED_PER_TURN = 256
const COPIED_PER_TURN = 32

/**
 * Opens the data file in `directory`. A file with a damaged structure is rewritten before lmdb can see it. Rejects with
 * a StoreError `corrupt`, `newer_format` or `unusable`.
 */
export async function openDataFile(
  directory: string,
  events: Partial<DataFileEvents>,
  failed: (failure: unknown) => void,
): Promise<{ readonly file: DataFile; readonly tables: CheckedTables }> {
  throwIfUnopenable(directory)
  const wasDamaged = await mendAtStartup(directory, events)
  const file = new DataFile(await openLmdbTables(directory, events.onCompaction, events.onConversion), events)
  try {
    return {
      file,
      tables: new CheckedTables(file, manifestOf(directory, new PageFile(file.descriptor)), failed, wasDamaged),
    }
  } catch (thrown) {
    await file.close()
    throw thrown
  }
}

function manifestOf(directory: string, pages: PageFile): LoadedManifest {
  try {
    return loadManifest(directory, (table) => pages.rows(table))
  } catch (thrown) {
    throw unreadable(`a record in ${directory}`, thrown)
  }
}

async function mendAtStartup(directory: string, { onRewrite }: Partial<DataFileEvents>): Promise<boolean> {
  // Without a log, the file is new or belongs to another application.
  if (!readdirSync(directory).some(isSegmentFile)) return false
  const path = join(directory, DATA_FILE)
  // Fill the page cache with sequential reads, because the check visits the pages in random order.
  await finished(createReadStream(path, { highWaterMark: 2 ** 20 }).resume()).catch((thrown: unknown) => {
    throw new StoreError(
      (thrown as NodeJS.ErrnoException).code === 'EIO' ? 'corrupt' : 'unusable',
      `${path} cannot be read: ${reasonOf(thrown)}.`,
      thrown,
    )
  })
  const descriptor = openSync(path, 'r')
  try {
    const pages = new PageFile(descriptor)
    const fault = await findFault(pages)
    if (fault === null) return false
    try {
      const { manifest, isNew } = manifestOf(directory, pages)
      if (isNew) throw new StoreError('corrupt', 'the file has no manifest')
      onRewrite?.(fault)
      await rewrite(directory, pages, manifest, [])
      return true
    } catch (thrown) {
      if (thrown instanceof StoreError && thrown.code === 'newer_format') throw thrown
      const more = thrown instanceof StoreError && thrown.code === 'corrupt' ? '' : ` ${reasonOf(thrown)}`
      throw new StoreError('corrupt', `the data file in ${directory} ${fault}.${more}`, thrown)
    }
  } finally {
    closeSync(descriptor)
  }
}

async function findFault(pages: PageFile): Promise<string | null> {
  const steps = pages.verify()
  for (let count = 1; ; count += 1) {
    const step = steps.next()
    if (step.done === true) return step.value
    if (count % VERIFIED_PER_TURN === 0) await nextTurn()
  }
}

/**
 * Writes a new data file into `directory`, with every row in `pages` that the manifest lists. The old trees are not
 * needed, so a damaged branch page loses nothing, and even a copy in a free page can supply a row.
 */
async function rewrite(
  directory: string,
  pages: PageFile,
  manifest: Manifest,
  unwritten: readonly FileChange[],
): Promise<void> {
  checkSpaceForCopy({ place: directory, bytes: () => ({ used: pages.usedBytes, reusable: 0 }) }, 'rewriting the data')
  const fill = async (copy: LmdbTables): Promise<void> => {
    const rows: FileChange[] = []
    let count = 0
    for (const page of pages.allRows()) {
      for (const { key, value } of page) {
        const table = TABLES.find((each) => checksumIn(manifest.of(each), key) === storedChecksum(value))
        if (table !== undefined && verifyChecksum(table, key, value) !== null) rows.push({ table, key, value })
      }
      if (++count % COPIED_PER_TURN === 0) await copy.commit(rows.splice(0))
    }
    await copy.commit([...rows.splice(0), ...unwritten])
    for (const row of manifest.rows()) if (rows.push(row) === VERIFIED_PER_TURN) await copy.commit(rows.splice(0))
    await copy.commit(rows)
  }
  try {
    await writeCopy(directory, fill)
    installCopy(directory)
  } finally {
    removeCopy(directory)
  }
}

/** The open data file. If its structure is damaged, it is replaced while reads continue. */
export class DataFile implements RowFile {
  readonly place: string
  lmdb: LmdbTables
  /** Stays open, so that we can detect that the file was deleted or moved. */
  descriptor: number
  /** Whether the file's path may already refer to its replacement. */
  isBeingReplaced = false
  readonly #events: Partial<DataFileEvents>
  readonly #pageBytes: number
  #bytes: TableBytes = { used: 0, reusable: 0 }
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(lmdb: LmdbTables, events: Partial<DataFileEvents>) {
    this.place = lmdb.place
    this.lmdb = lmdb
    this.#events = events
    this.descriptor = openSync(join(this.place, DATA_FILE), 'r')
    this.#pageBytes = new PageFile(this.descriptor).pageBytes
  }

  get(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    return this.lmdb.get(table, key)
  }

  bytes(): TableBytes {
    const bytes = this.lmdb.bytes()
    // lmdb's statistics can be damaged too, and an absurd size would make the cluster reject writes.
    if (bytes.used >= 0 && bytes.used <= fstatSync(this.descriptor).size) this.#bytes = bytes
    return this.#bytes
  }

  snapshot(): LmdbSnapshot {
    return this.lmdb.snapshot()
  }

  commit(changes: readonly FileChange[], done: (failure: unknown) => void): void {
    this.#run(() => this.lmdb.commit(changes), done)
  }

  mend(manifest: Manifest, unwritten: readonly FileChange[], done: (failure: unknown) => void): void {
    this.#run(async () => {
      const pages = new PageFile(this.descriptor, this.#pageBytes)
      const fault = (await findFault(pages)) ?? (this.lmdb.hasFailed ? 'makes lmdb fail' : null)
      if (fault === null) return
      this.#events.onRewrite?.(fault)
      this.isBeingReplaced = true
      await rewrite(this.place, pages, manifest, unwritten)
      // lmdb identifies an open environment by its lock file, so the new file needs a new one.
      rmSync(join(this.place, 'lock.mdb'), { force: true })
      const old = this.lmdb
      this.lmdb = await openTables(this.place)
      closeSync(this.descriptor)
      this.descriptor = openSync(join(this.place, DATA_FILE), 'r')
      this.isBeingReplaced = false
      await old.close()
    }, done)
  }

  #run(write: () => Promise<void>, done: (failure: unknown) => void): void {
    if (!this.#isClosed) this.#writing = write().then(() => done(null), done)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#writing
    await this.lmdb.close()
    closeSync(this.descriptor)
  }
}
