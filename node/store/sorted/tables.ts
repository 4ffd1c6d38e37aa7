import { reasonOf } from '../../../proto/util/reason.ts'
import { SerialQueue } from '../../../proto/util/serial-queue.ts'
import { after, type EventLoop } from '../../shared/event-loop.ts'
import { closedError, StoreError } from '../errors.ts'
import { copy, type StoredRow } from '../format/block.ts'
import type { Row, RowChange, Snapshot, Table, TableBytes, Tables } from '../tables.ts'
import type { FileTransfer, OfferedFile, ReceivedFile } from '../transfer/file-transfer.ts'
import { FileReader } from './file-reader.ts'
import type { Files } from './files.ts'
import type { Jobs, StartJobs } from './jobs.ts'
import { keyAfterPrefix, keyOf, keyOfText } from './key.ts'
import { garbageBytes, LIST_FILES, type List, loadList, sizeOf, sum } from './list.ts'
import { Loader } from './loader.ts'
import { Merger } from './merger.ts'
import { Rescue } from './rescue.ts'
import { RunWriter } from './run-writer.ts'
import { Scrubber } from './scrubber.ts'
import type { Settings } from './settings.ts'
import { Staging } from './staging.ts'
import { Download, type DownloadHost, offerFiles } from './transfer.ts'
import { Turns } from './turns.ts'
import { Version } from './version.ts'
import { filesOf, Versions } from './versions.ts'

export interface SortedTablesHost {
  readonly files: Files
  readonly settings: Settings
  readonly loop: EventLoop
  readonly startJobs: StartJobs
  /** Reports that rows are lost, or that the list on disk is unknown. The node must stop. */
  failed(failure: unknown): void
  /** Reports corrected damage, and background work that has failed and will be repeated. */
  warn(message: string): void
  /** Called before a commit fails. If it calls `detach`, the commit succeeds instead. */
  onCommitFailure?(failure: unknown): void
}

/** The number of places with many tombstones that scans can report between two commits. */
const HINTS_MAX = 256
/** How often `compact` looks whether older snapshots have been released. */
const POLL_MS = 20
const NO_BYTES = new Uint8Array()

/** Tables in immutable sorted files. See docs/internals/sorted-files.md. */
export class SortedTables implements Tables, FileTransfer {
  readonly place: string
  readonly #host: SortedTablesHost
  readonly #reader: FileReader
  readonly #jobs: Jobs
  readonly #versions: Versions
  readonly #merger: Merger
  readonly #scrubber: Scrubber
  readonly #commits = new SerialQueue()
  #staging: Staging | undefined
  /** See `gapsAfter`. */
  readonly #hints = new Set<string>()
  #download: Download | undefined
  #detaching: Promise<unknown> | undefined
  #isClosed = false

  /**
   * Opens the tables, and changes nothing unless the directory is new. Rejects with a StoreError `corrupt` or
   * `newer_format`, or with a system error.
   */
  static async open(host: SortedTablesHost): Promise<SortedTables> {
    return new SortedTables(await loadList(host.files, host.warn), host)
  }

  /** `list` must be the newest one in the directory. */
  constructor(list: List, host: SortedTablesHost) {
    const { files, settings, loop } = host
    const corrected = (name: string): void => {
      if (this.#merger.rewrite(name))
        host.warn(`the file ${name} in ${files.place} is damaged; no data was lost, and the file will be rewritten`)
    }
    const reader = new FileReader(files, settings, { corrected, lost: host.failed })
    this.place = files.place
    this.#host = host
    this.#reader = reader
    this.#versions = new Versions(list, files, reader, settings, {
      saveList: (list) => this.#jobs.saveList(list),
      listFailed: host.failed,
      removalFailed: (thrown) => this.#report('deleting an unused file', thrown),
      onDropped: () => loop.soon(() => this.#merger.wake()),
      onTombstones: (key) => this.#hints.size < HINTS_MAX && this.#hints.add(key),
    })
    this.#jobs = host.startJobs(corrected)
    this.#merger = new Merger(this.#versions, this.#jobs, files, settings, loop, (thrown) =>
      this.#report('a merge', thrown),
    )
    this.#scrubber = new Scrubber(this.#versions, this.#jobs, files, host.warn)
  }

  /** Makes the list durable, deletes the files that are not in it, and starts to merge. A commit has the same effects. */
  async begin(): Promise<void> {
    await this.#versions.begin()
  }

  /** See `Files.attach`. */
  attach(): void {
    this.#host.files.attach?.()
    this.#jobs.attach()
  }

  /** The files without which the tables could not be opened again. */
  get names(): readonly string[] {
    return [...LIST_FILES, ...filesOf([this.#current]).keys()]
  }

  /**
   * Stops changing the directory, because files were deleted from it. Commits continue in memory, so that the data can still
   * be backed up. Idempotent.
   */
  detach(): void {
    this.#detaching ??= Promise.all([this.#merger.stop(), this.#versions.detach()])
  }

  /** Returns what can write the current files again. Call `detach` first. It is valid until the tables are closed. */
  async rescue(): Promise<Rescue> {
    const { list } = this.#current
    await this.#detaching
    return new Rescue(list, this.#reader, this.#host.settings)
  }

  /** Begins to add rows in bulk. No commit may be partial when the loader finishes. */
  load(): Loader {
    const { files, settings, loop } = this.#host
    const job = this.#versions.beginJob()
    const output = new RunWriter(files, settings, job.number)
    return new Loader(job, output, new Turns(loop, settings, true), (change) =>
      this.#commits.run(() => this.#versions.save(change)),
    )
  }

  get(table: Table, key: Uint8Array): Uint8Array | undefined {
    return this.#current.get(keyOf(table, key))
  }

  count(table: Table): number {
    return this.#current.list.counts[table]
  }

  bytes(): TableBytes {
    const { list } = this.#current
    return { used: list.liveBytes, reusable: 0, garbage: garbageBytes(list) }
  }

  /** The size of the files that are in use, including those that only snapshots need. */
  get fileBytes(): number {
    return sum([...filesOf([this.#current, ...this.#versions.older]).values()], sizeOf)
  }

  scan(table: Table, prefix: Uint8Array, from: Uint8Array): Iterable<Row> {
    const first = keyOf(table, prefix)
    const start = keyOf(table, from)
    return this.#current.scan(start.text > first.text ? start : first, keyAfterPrefix(first), false, copyOf)
  }

  scanBack(table: Table, prefix: Uint8Array, to: Uint8Array): Iterable<Row> {
    const first = keyOf(table, prefix)
    const end = keyAfterPrefix(first)
    const bound = keyOf(table, to)
    return this.#current.scan(first, to.length > 0 && bound.text < end.text ? bound : end, true, copyOf)
  }

  snapshot(): Snapshot {
    const version = this.#versions.acquire()
    return {
      get: (table, key) => {
        const value = version.get(keyOf(table, key))
        return value && Buffer.from(value)
      },
      rows: (table, after) => {
        const first = keyOfText(keyOf(table, after).text + (after.length > 0 ? '\0' : ''))
        return version.scan(first, keyAfterPrefix(keyOf(table, NO_BYTES)), false, copyOf)
      },
      release: () => this.#versions.release(version),
    }
  }

  /** Partial changes stay in memory. After a failure, the same commit may be repeated. */
  commit(changes: readonly RowChange[], done: (failure: unknown) => void, isPartial = false): void {
    const finish = (failure: unknown): void => this.#host.loop.soon(() => done(failure))
    this.write(changes, isPartial).then(() => finish(null), finish)
  }

  /** Like `commit`, with a promise. */
  write(changes: readonly RowChange[], isPartial = false): Promise<void> {
    return this.#commits.run(async () => {
      this.#staging ??= this.#newStaging(this.#current.list)
      await this.#staging.add(changes, (key) => this.#current.find(key))
      if (!isPartial) return this.#finishCommit(this.#staging)
      const { delayMs } = this.#merger
      if (delayMs > 0) await after(delayMs, this.#host.loop)
    })
  }

  /** Merges all runs. Resolves once no file contains a row that was deleted or replaced before the call. */
  async compact(signal: AbortSignal): Promise<void> {
    await this.#merger.mergeAll(signal)
    // The ends of a gap may be deleted keys.
    const { sequence } = this.#current.list
    await this.#commits.run(() => {
      this.#hints.clear()
      return this.#versions.save(() => ({ gaps: [] }))
    })
    while (!this.#isClosed && this.#versions.older.some(({ list }) => list.sequence <= sequence)) {
      signal.throwIfAborted()
      await after(POLL_MS, this.#host.loop)
    }
    if (this.#isClosed) throw closedError(this.place)
    const failure = await this.#versions.removeUnused()
    if (failure !== undefined) throw failure
  }

  scrub(bytes: number): void {
    if (this.#isClosed || !this.#versions.hasBegun) return
    this.#scrubber.scrub(bytes).catch((thrown: unknown) => this.#report('checking the files', thrown))
  }

  offer(): OfferedFile {
    return offerFiles(this.#versions, this.#jobs)
  }

  async receive(bytes: number): Promise<ReceivedFile> {
    await this.#download?.discard()
    if (this.#isClosed) throw closedError(this.place)
    const { files, settings } = this.#host
    const versionOf = (list: List) => new Version(list, this.#reader, settings)
    const host: DownloadHost = {
      files,
      settings,
      versions: this.#versions,
      jobs: this.#jobs,
      read: (list) => ({ place: this.place, get: (table, key) => versionOf(list).get(keyOf(table, key)) }),
      install: (list, changes) =>
        this.#commits.run(async () => {
          await this.#merger.stop()
          const staging = this.#newStaging(list)
          this.#jobs.clearStaged()
          const version = versionOf(list)
          await staging.add(changes, (key) => version.find(key))
          await this.#writeStaged(staging, list)
        }),
    }
    this.#download = new Download(host, bytes)
    return this.#download
  }

  /** Abandons the work in progress. Snapshots must not be read afterwards. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#jobs.abort()
    await Promise.all([this.#merger.stop(), this.#commits.run(() => undefined)])
    await this.#download?.discard()
    await this.#versions.close()
    await this.#jobs.close()
  }

  get #current(): Version {
    if (this.#isClosed) throw closedError(this.place)
    return this.#versions.current
  }

  #newStaging(list: List): Staging {
    return new Staging(list, this.#jobs, new Turns(this.#host.loop, this.#host.settings, true))
  }

  async #finishCommit(staging: Staging): Promise<void> {
    try {
      if (this.#detaching === undefined) return await this.#writeStaged(staging)
    } catch (thrown) {
      this.#host.onCommitFailure?.(thrown)
      if (this.#detaching === undefined) throw thrown
    }
    await this.#versions.runJob(async (job) => {
      const { run, contents } = await this.#jobs.encodeStaged(job)
      for (const [index, file] of run.entries()) this.#reader.hold(file, contents[index] as Uint8Array)
      // The gaps could hide the new rows, and finding them again would need the deleted files.
      await this.#versions.save(({ runs }) => ({
        runs: run.length > 0 ? [...runs, run] : runs,
        gaps: [],
        ...staging.totals,
      }))
    })
    this.#staging = undefined
    this.#jobs.clearStaged()
  }

  /** Adds the staged rows to the current list, or to `base`, which then replaces it. */
  async #writeStaged({ totals, rowBytes }: Staging, base?: List): Promise<void> {
    const hints = [...this.#hints]
    this.#hints.clear()
    await this.#versions.runJob(async (job, list) => {
      const { run, gaps } = await this.#jobs.writeStaged(job, base ?? list, hints)
      const added = run.length > 0 ? [run] : []
      await this.#versions.save((current) => ({ runs: [...(base ?? current).runs, ...added], gaps, ...totals }))
    })
    this.#staging = undefined
    this.#jobs.clearStaged()
    this.#merger.onCommit(rowBytes)
  }

  /** Background work that fails for a reason such as a full disk has changed nothing, so the node can continue. */
  #report(work: string, thrown: unknown): void {
    if (this.#isClosed) return
    if (thrown instanceof StoreError ? thrown.code === 'corrupt' : !('syscall' in (thrown as Error)))
      this.#host.failed(thrown)
    else this.#host.warn(`${work} in ${this.place} failed, and will be repeated: ${reasonOf(thrown)}`)
  }
}

/** Copies a row, without the table's number in its key. */
function copyOf({ key, keyLength, bytes, valueStart, valueEnd }: StoredRow): Row {
  const row = { key: Buffer.allocUnsafe(keyLength - 1), value: Buffer.allocUnsafe(valueEnd - valueStart) }
  copy(key, 1, keyLength, row.key, 0)
  copy(bytes, valueStart, valueEnd, row.value, 0)
  return row
}
