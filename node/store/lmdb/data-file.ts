import { closeSync, fstatSync, openSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import type { FileChange, FileTable } from '../checked/checksum.ts'
import { loadManifest } from '../checked/loading.ts'
import type { Manifest } from '../checked/manifest.ts'
import { CheckedTables, type Compaction, type RowFile } from '../checked/tables.ts'
import { DATA_FILE } from '../directory/directory.ts'
import { checkReserve, diskSpaceAt, hasSpaceFor } from '../directory/space.ts'
import { isOutOfMemory, StoreError, unreadable } from '../errors.ts'
import { PASS_TURN_MS, type Pausable, runInTurns, type TableBytes } from '../tables.ts'
import { isSegmentFile } from '../wal/files.ts'
import { LoadedTwiceError } from './library.ts'
import { type Copy, openLmdbTables, openTables } from './opening.ts'
import { checkMetaPages, readHeader } from './pages/meta.ts'
import { PageFile } from './pages/pages.ts'
import { throwIfUnopenable } from './pages/probe.ts'
import { ReadAhead } from './pages/read-ahead.ts'
import { checkAndLoad, checkStructure } from './pages/structure.ts'
import type { DataFileEvents } from './progress.ts'
import { CRASHES_MAX, CrashRecord } from './repair/crash-record.ts'
import { recoverManifest } from './repair/recover-manifest.ts'
import type { Verified } from './replace/carry-over.ts'
import { checkSpaceForCopy } from './replace/conversion.ts'
import { rewrite } from './replace/rewrite.ts'
import { ScratchFile } from './scratch-file.ts'
import type { LmdbTables } from './tables.ts'

/**
 * Opens the data file in `directory`. A file with a damaged structure is rewritten before lmdb can see it. Rejects with
 * a StoreError `corrupt`, `newer_format` or `unusable`. If the caller has `verified` the file,
 * the file is neither checked nor compacted.
 */
export async function openDataFile(
  directory: string,
  events: Partial<DataFileEvents>,
  failed: (failure: unknown) => void,
  verified: Verified | null = null,
): Promise<{ readonly file: DataFile; readonly tables: CheckedTables }> {
  throwIfUnopenable(directory)
  const crashes = new CrashRecord(directory)
  let file: DataFile | undefined
  try {
    const known = verified && { manifest: verified.manifest, changes: [], isNew: false }
    const { blocks, wasRewritten, entryBytes } =
      known === null ? await checkAtStartup(directory, crashes.isLooping, events) : {}
    const lmdb = await crashes.write(() =>
      known === null ? openLmdbTables(directory, events.onCompaction, events.onConversion) : openTables(directory),
    )
    lmdb.entryBytes ??= verified?.entryBytes ?? entryBytes
    file = new DataFile(lmdb, crashes, events)
    const pages = new PageFile(file.descriptor)
    const loaded =
      known ??
      (await reading(
        `a record in ${directory}`,
        loadManifest(directory, (table) => pages.rows(table), blocks),
      ))
    const wasRepaired = !loaded.isNew && loaded.changes.length > 0
    const tables = new CheckedTables(file, loaded, failed, wasRewritten || wasRepaired)
    // The commit fails, which has the file mended.
    file.onDamagedHeader = () => tables.commit([], (failure) => failure !== null && failed(failure))
    return { file, tables }
  } catch (thrown) {
    await (file ?? crashes).close()
    throw thrown
  }
}

function reading<T>(what: string, work: Pausable<T>): Promise<T> {
  return runInTurns(work, { turnMs: PASS_TURN_MS }).catch((thrown: unknown) => Promise.reject(unreadable(what, thrown)))
}

/**
 * Checks the file, and rewrites it if it is damaged or seems to make lmdb crash. `blocks` is the content of the resulting
 * file's table `manifest`, if known.
 */
async function checkAtStartup(
  directory: string,
  isCrashing: boolean,
  events: Partial<DataFileEvents>,
): Promise<{ readonly blocks?: Manifest; readonly wasRewritten?: boolean } & Partial<Pick<Copy, 'entryBytes'>>> {
  // Without a log, the file is new or belongs to another application.
  if (!readdirSync(directory).some(isSegmentFile)) return {}
  const path = join(directory, DATA_FILE)
  const descriptor = openSync(path, 'r')
  try {
    const pages = new PageFile(descriptor)
    const checked = await reading(path, checkAndLoad(pages))
    const { fault, blocks, entryBytes } = checked
    if (fault === null && !isCrashing) return { blocks, entryBytes }
    try {
      const { manifest, isNew } = await reading(`a record in ${directory}`, recoverManifest(directory, pages, checked))
      if (isNew) throw new StoreError('corrupt', 'the file has no manifest')
      events.onRewrite?.(fault ?? `was in use when each of the last ${CRASHES_MAX} runs died`, fault !== null)
      checkSpaceForRewrite(directory, pages)
      const copy = await rewrite(directory, pages, manifest, [])
      copy.replacement.install()
      return { blocks: manifest, wasRewritten: true, entryBytes: copy.entryBytes }
    } catch (thrown) {
      if (fault !== null) throw unmendable(`the data file in ${directory} ${fault}.`, thrown)
      events.onRewriteSkipped?.(thrown)
      return { entryBytes }
    }
  } finally {
    closeSync(descriptor)
  }
}

function checkSpaceForRewrite(place: string, { pageBytes, usedBytes }: PageFile): void {
  checkSpaceForCopy({ place, pageBytes, bytes: () => ({ used: usedBytes, reusable: 0 }) }, 'rewriting the data')
}

/** Returns the error for a damaged file whose rewrite has failed with `thrown`. */
function unmendable(message: string, thrown: unknown): StoreError {
  const code = thrown instanceof StoreError ? thrown.code : null
  if (thrown instanceof StoreError && code === 'newer_format') return thrown
  const more = code === 'corrupt' ? '' : ` ${reasonOf(thrown)}`
  return new StoreError(
    isOutOfMemory(thrown) || thrown instanceof LoadedTwiceError ? 'unusable' : 'corrupt',
    `${message}${more}`,
    thrown,
  )
}

/** The open data file. To repair or compact it, it is replaced while reads continue. */
export class DataFile implements RowFile {
  readonly place: string
  lmdb: LmdbTables
  /** Stays open, so that we can detect that the file was deleted or moved. */
  descriptor: number
  /** Whether the file's path may already refer to its replacement. */
  isBeingReplaced = false
  /** Called if the header is found damaged between commits. */
  onDamagedHeader = (): void => undefined
  readonly #crashes: CrashRecord
  readonly #events: Partial<DataFileEvents>
  #bytes: TableBytes = { used: 0, reusable: 0 }
  /** The changes that the last rewrite included. Committing them again could repeat the failure that caused it. */
  #rewritten = new WeakSet<FileChange>()
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false
  readonly #readAhead = new ReadAhead(() => new PageFile(this.descriptor, this.lmdb.pageBytes))
  /** The header as lmdb last wrote it, or null during a commit. */
  #header: Buffer | null

  constructor(lmdb: LmdbTables, crashes: CrashRecord, events: Partial<DataFileEvents>) {
    this.place = lmdb.place
    this.lmdb = lmdb
    this.#crashes = crashes
    this.#events = events
    this.descriptor = openSync(join(this.place, DATA_FILE), 'r')
    this.#header = this.#readHeader()
  }

  #readHeader(): Buffer {
    return readHeader(this.descriptor, this.lmdb.pageBytes)
  }

  /** lmdb reads the header for every commit, and would overwrite or extend the file according to a damaged one. */
  #headerFault(): string | null {
    if (this.#header === null) return null
    return this.#header.equals(this.#readHeader()) ? checkMetaPages(this.descriptor) : 'has a damaged header'
  }

  get(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    this.#readAhead.beforeLookup(table, key)
    const value = this.#crashes.read(() => this.lmdb.get(table, key))
    this.#readAhead.afterLookup(value?.length ?? 0)
    return value
  }

  readAhead(table: FileTable, key: Uint8Array): void {
    this.#readAhead.scanning(table, key)
  }

  /** A node measures its store every second, so this also checks the header of an idle file. */
  bytes(): TableBytes {
    if (!this.isBeingReplaced && this.#headerFault() !== null) {
      this.onDamagedHeader()
      return this.#bytes
    }
    const bytes = this.#crashes.read(() => this.lmdb.bytes())
    // lmdb's statistics can be damaged too, and an absurd size would make the cluster reject writes.
    if (bytes.used >= 0 && bytes.used <= fstatSync(this.descriptor).size) this.#bytes = bytes
    return this.#bytes
  }

  scratch(): ScratchFile {
    return new ScratchFile(this.place, () => this.#bytes.reusable)
  }

  commit(changes: readonly FileChange[], done: (failure: unknown) => void): void {
    this.#run(async () => {
      const fault = this.#headerFault()
      if (fault !== null) throw new StoreError('corrupt', `the data file in ${this.place} ${fault}.`)
      this.#header = null
      try {
        await this.lmdb.commit(changes.filter((change) => !this.#rewritten.has(change)))
      } finally {
        this.#header = this.#readHeader()
      }
    }, done)
  }

  mend(manifest: Manifest, unwritten: readonly FileChange[], done: (failure: unknown) => void): void {
    this.#run(async () => {
      const pages = new PageFile(this.descriptor, this.lmdb.pageBytes)
      const fault = this.#headerFault() ?? (await runInTurns(checkStructure(pages), { turnMs: PASS_TURN_MS })).fault
      if (fault === null && !this.lmdb.hasFailed) return
      this.#events.onRewrite?.(fault ?? 'makes lmdb fail', fault !== null)
      this.isBeingReplaced = true
      checkSpaceForRewrite(this.place, pages)
      await this.#install(await rewrite(this.place, pages, manifest, unwritten), unwritten)
    }, done)
  }

  compact(
    manifest: Manifest,
    unwritten: readonly FileChange[],
    compaction: Compaction,
    done: (failure: unknown) => void,
  ): void {
    const { place, lmdb } = this
    // The copy must not make the cluster reject writes. A node that is already full may use half of its reserve.
    const reserveShare = hasSpaceFor(0, diskSpaceAt(place)) ? 1 : 1 / 2
    const check = (): void => {
      compaction.signal.throwIfAborted()
      checkReserve(place, reserveShare)
    }
    const writeCopy = async (): Promise<Copy> => {
      const { used, slack = 0 } = this.bytes()
      checkSpaceForCopy(
        { place, pageBytes: lmdb.pageBytes, bytes: () => ({ used: used - slack, reusable: 0 }) },
        'compacting the data',
      )
      return rewrite(place, new PageFile(this.descriptor, lmdb.pageBytes), manifest, unwritten, {
        check,
        needsAllRows: true,
      })
    }
    this.#run(async () => {
      const copy = await writeCopy().catch(compaction.reject)
      if (copy !== undefined) await this.#install(copy, unwritten)
    }, done)
  }

  /** Continues with a rewritten file, which includes the changes in `unwritten`. */
  async #install({ replacement, entryBytes }: Copy, unwritten: readonly FileChange[]): Promise<void> {
    this.isBeingReplaced = true
    replacement.install()
    // lmdb identifies an open environment by its lock file, so the new file needs a new one.
    rmSync(join(this.place, 'lock.mdb'), { force: true })
    const old = this.lmdb
    this.lmdb = await openTables(this.place)
    this.lmdb.entryBytes = entryBytes
    closeSync(this.descriptor)
    this.descriptor = openSync(join(this.place, DATA_FILE), 'r')
    this.#header = this.#readHeader()
    this.isBeingReplaced = false
    this.#rewritten = new WeakSet(unwritten)
    await old.close()
  }

  #run(write: () => Promise<void>, done: (failure: unknown) => void): void {
    if (!this.#isClosed) this.#writing = this.#crashes.write(write).then(() => done(null), done)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#writing
    await this.lmdb.close()
    closeSync(this.descriptor)
    this.#crashes.close()
  }
}
