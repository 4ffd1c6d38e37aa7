import { once } from 'node:events'
import { rename, rm, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import { durationText, systemReason } from '../words.ts'
import { Archive } from './archive.ts'
import { type Backup, backUp } from './backup.ts'
import { finishChangeFile, type Origin } from './change-file.ts'
import { ChangeRecorder, Gap } from './change-recorder.ts'
import { listFiles, readDirectory } from './directory.ts'
import { latestBackupMs, writeMetricsFile } from './freshness.ts'
import { DirectoryInUse, Lease, RENEWAL_MS } from './lease.ts'
import { findEnd } from './periods.ts'
import { openValidBackup } from './reader.ts'
import { countKeysAndClose } from './recovery.ts'
import type { EntriesProgress } from './restore.ts'
import { Retention } from './retention.ts'
import { backupName, OPEN, removePartial } from './series.ts'
import { SpaceBudget } from './space.ts'
import { syncDirectoryAsync, undefinedIfMissing } from './whole-file.ts'

const STEP_MS = 200
const METRICS_MS = 5_000
const RESUME_DELAY_MS = 2_000
/** A change file is finished this long after its first change. */
const FILE_MS = 60_000
/** Each step checks that this many of the needed files still exist. */
const CHECKED_FILES_MAX = 10
/** Limits the backups after failures and gaps, so that they do not make `--keep` delete the older ones. */
const RETRY_DELAY_MS = 60_000
/** An older gap before a backup stays open, because everything since would probably be recorded as one batch. */
const GAP_AGE_MS_MAX = 600_000
/** The time for recording the last changes, and then for cleaning up. Docker kills a process after 10 s. */
const FINISH_MS_MAX = 7_000
const CLEANUP_MS_MAX = 2_000
/** The part of `FINISH_MS_MAX` for which the compression of a large file may delay the last changes. */
const COMPRESSION_MS_MAX = 2_000
/** The additional time for the last copies. systemd and our Kubernetes manifest kill a process after 90 s. */
const LAST_COPIES_MS_MAX = 70_000
/** The wait for the last copies also ends after this many failures. */
const LAST_COPY_FAILURES_MAX = 3

export interface WriterOptions {
  /** The time between two backups, in ms. */
  readonly everyMs: number
  /** The number of recent backups to keep, in addition to the daily and weekly ones (see `outdatedBackups`). */
  readonly keep: number
  /** Whether to record the changes between the backups. Default false. */
  readonly continuous?: boolean | undefined
  /** A program and its arguments that copy a finished file elsewhere. See `Archive`. */
  readonly archiveCommand?: readonly string[] | undefined
  /** The space that must stay free on the directory's file system. See `SpaceBudget`. */
  readonly minFreeBytes?: number | undefined
  /** Only tests override `FILE_MS` and `LAST_COPIES_MS_MAX`. */
  readonly fileMs?: number
  readonly lastCopiesMs?: number
  /** Receives a message when backups are deleted for lack of space, a draft fails, or a stop has to wait for copies. */
  readonly warn: (warning: string) => void
  /** Receives the progress of both steps of a full backup. */
  readonly onProgress?: (step: 'saved' | 'verified', progress: EntriesProgress) => void
  /** Receives each backup, and each failure that the writer retries. A recurring failure is reported only once. */
  readonly report: (event: ScheduledBackup | DecreeError) => void
}

export interface ScheduledBackup extends Backup {
  readonly file: string
  /** The number of old backups that were deleted since the previous report. */
  readonly deleted: number
  /** Set if the cluster seems to have lost data since the previous backup. */
  readonly warning: string | undefined
}

/** A change file that does not exist yet. `namedMs` names its backup. */
interface NextFile {
  readonly namedMs: number
  readonly number: number
  readonly path: string
}

/** The state of the recording. Full backups run in the background in every state. */
type State =
  /** The backups are not continuous, or the writer is stopping and records nothing more. */
  | { readonly name: 'off' }
  /** At `atMs`, the writer tries to continue where the directory ends. */
  | { readonly name: 'resuming'; readonly atMs: number }
  /** The directory cannot be continued. During the next backup, the changes go into a draft. */
  | { readonly name: 'awaitingBackup' }
  /** `namedMs` names the open file. `sizes` lists the files that the latest state needs; -1 means not yet created. */
  | { readonly name: 'recording'; readonly namedMs: number; readonly sizes: Map<string, number> }

/**
 * Owns a backup directory: takes scheduled backups, records the changes between them, has the finished files copied, and
 * deletes old files.
 */
export class BackupWriter {
  readonly #access: () => Promise<ClusterAccess>
  readonly #directory: string
  readonly #options: WriterOptions
  readonly #retention: Retention
  readonly #archive: Archive | undefined
  readonly #space: SpaceBudget
  readonly #halt = new AbortController()
  readonly #lastErrors = new Map<string, string>()
  #state: State
  #recorder: ChangeRecorder | undefined
  /** The full backup or the deletion that is running in the background. */
  #job: Promise<unknown> | undefined
  #transitions: Promise<unknown> = Promise.resolve()
  /** When the next backup is due, and from when a gap may cause one, by the monotonic clock. */
  #dueMs = 0
  #gapDueMs = 0
  #lastFile = { namedMs: 0, number: 0 }
  #deleted = 0
  #latestMs: number | null = null
  #recordedMs = 0
  /** Whether the directory may have open files besides the one that is being written. */
  #hasFilesToFinish = true
  /** Set if the writer is stopping, and has given up on the latest changes. */
  #unrecorded: DecreeError | undefined
  #stoppedAtMs = Number.POSITIVE_INFINITY
  #copyFailures = 0
  #abortBackup = new AbortController()

  /** `access` is called for each connection, because tokens may be rotated. */
  constructor(access: () => Promise<ClusterAccess>, directory: string, options: WriterOptions) {
    this.#access = access
    this.#directory = directory
    this.#options = options
    this.#retention = new Retention(directory, options.keep)
    this.#space = new SpaceBudget(directory, options.minFreeBytes)
    this.#archive = options.archiveCommand && new Archive(directory, options.archiveCommand)
    this.#state = options.continuous ? { name: 'resuming', atMs: 0 } : { name: 'off' }
  }

  /**
   * Runs until `stop` is aborted and all earlier changes are on disk and copied. Throws a `DecreeError` if that is not
   * possible in time, if the directory is unusable at startup, or if another command owns the directory.
   */
  async run(stop: AbortSignal): Promise<void> {
    const lease = new Lease(this.#directory)
    const { signal } = this.#halt
    const work = async () => {
      await lease.hold(signal)
      await this.#archive?.load()
      await this.#space.backupsChanged()
      await this.#measureSpace()
      const every = async (ms: number, act: () => Promise<void>) => {
        for (;;) {
          await pause(ms, undefined, { signal })
          await act()
        }
      }
      // Each of these must continue while the others wait for the disk or the network.
      await Promise.race([
        this.#loop(stop),
        every(RENEWAL_MS, () => this.#attempt('lease', () => lease.hold(signal))),
        every(STEP_MS, () => this.#attempt('space', () => this.#measureSpace())),
        every(STEP_MS, () => this.#makeRoom()),
        ...(this.#archive ? [this.#archive.run(signal, stop, (copy) => this.#attempt('archive', copy))] : []),
      ])
    }
    try {
      await Promise.race([work(), this.#limitStop(stop)])
      if (this.#unrecorded) throw this.#unrecorded
    } catch (error) {
      throw this.#explain(error)
    } finally {
      this.#halt.abort()
      const cleanup = Promise.allSettled([this.#job, this.#recorder?.close(), lease.release()])
      await Promise.race([cleanup, pause(CLEANUP_MS_MAX, undefined, { ref: false })])
    }
  }

  /** Once `stop` is aborted, limits the time for the recording, and then for the copies. */
  async #limitStop(stop: AbortSignal): Promise<void> {
    const { signal } = this.#halt
    if (!stop.aborted) await once(stop, 'abort', { signal })
    this.#stoppedAtMs = performance.now()
    await pause(FINISH_MS_MAX, undefined, { signal })
    if (this.#state.name !== 'off') {
      this.#unrecorded = new DecreeError('timeout', 'the backup stopped before it could record the latest changes')
      this.#recorder?.end(this.#unrecorded)
    }
    if (this.#archive === undefined) return
    const { lastCopiesMs = LAST_COPIES_MS_MAX, warn } = this.#options
    warn(`waiting up to ${durationText(lastCopiesMs)} for the last copies`)
    const untilMs = performance.now() + lastCopiesMs
    // Wait for a slow command, but not for one that keeps failing.
    this.#copyFailures = 0
    while (performance.now() < untilMs && this.#copyFailures < LAST_COPY_FAILURES_MAX)
      await pause(STEP_MS, undefined, { signal })
    const undone = `${this.#unrecorded ? 'record the latest changes and ' : ''}copy all files`
    throw new DecreeError('timeout', `the backup stopped before it could ${undone}; the next run copies them`)
  }

  async #loop(stop: AbortSignal): Promise<void> {
    const { everyMs } = this.#options
    await removePartial(this.#directory)
    this.#latestMs = latestBackupMs(await readDirectory(this.#directory))
    this.#dueMs = performance.now() + Math.min(everyMs, (this.#latestMs ?? 0) + everyMs - Date.now())
    // If the disk is full, no backup succeeds until a lower `--keep` has taken effect.
    this.#startJob(() => this.#prune())
    for (let metricsMs = 0; ; await pause(STEP_MS, undefined, { signal: this.#halt.signal })) {
      const isStopping = stop.aborted
      await this.#transition(() => this.#step(isStopping))
      await this.#transition(() => this.#attempt('finishing', () => this.#finishFiles()))
      const [{ name }, nowMs] = [this.#state, performance.now()]
      if (isStopping && name === 'off') {
        if (!this.#hasFilesToFinish && this.#archive?.isComplete !== false) return
        continue
      }
      const isGapDue = (name === 'awaitingBackup' || this.#space.isReplacementDue) && nowMs >= this.#gapDueMs
      if (this.#job === undefined && (nowMs >= this.#dueMs || isGapDue)) {
        if (nowMs < this.#dueMs) this.#gapDueMs = nowMs + RETRY_DELAY_MS
        this.#dueMs = nowMs + Math.min(everyMs, RETRY_DELAY_MS)
        this.#startJob(() => this.#backUp(nowMs))
      }
      if (nowMs < metricsMs) continue
      metricsMs = nowMs + METRICS_MS
      await this.#writeMetrics()
    }
  }

  async #step(isStopping: boolean): Promise<void> {
    if (this.#state.name === 'resuming' && performance.now() >= this.#state.atMs) await this.#resume()
    if (this.#unrecorded && this.#state.name !== 'off') throw this.#unrecorded
    const [state, recorder] = [this.#state, this.#recorder]
    if (state.name !== 'recording' || recorder === undefined) return
    if (isStopping) await recorder.finish()
    let left = isStopping ? state.sizes.size : Math.min(state.sizes.size, CHECKED_FILES_MAX)
    for (const [path, known] of state.sizes) {
      if (left-- === 0) break
      const size = await finishedBytesOf(path)
      if (size < known) throw recorder.failure ?? invalid(`${path} was moved, deleted or truncated`)
      // Move the file to the end, so that the files take turns.
      state.sizes.delete(path)
      state.sizes.set(path, size)
    }
    if (recorder.failure !== undefined) throw recorder.failure
    // Under heavy writes, a file can be due before its predecessor is finished.
    const isFileDue = !this.#hasFilesToFinish && recorder.isFileDue(this.#options.fileMs ?? FILE_MS)
    if (recorder.isFinished) await this.#stopRecording({ name: 'off' })
    else if (isFileDue) await this.#record(state.namedMs, state.sizes)
    if (recorder.savedMs === undefined) return
    this.#recordedMs = recorder.savedMs
    this.#lastErrors.delete('recording')
  }

  async #stopRecording(next: State): Promise<void> {
    await this.#recorder?.close()
    this.#recorder = undefined
    this.#hasFilesToFinish = true
    this.#state = next
  }

  /** Finishes the files that are no longer being written, and tells the archive how far the finished files reach. */
  async #finishFiles(): Promise<void> {
    const current = this.#recorder?.file
    if (current?.hasContent === false) return
    if (this.#hasFilesToFinish) {
      const files = (await listFiles(this.#directory)).filter(({ number }) => number > 0)
      const nameAt = (index: number) => files[index] && basename(files[index].path)
      for (const [index, { path, isOpen }] of files.entries()) {
        if (!isOpen || path === current?.path) continue
        const neighbours = { previous: nameAt(index - 1), next: nameAt(index + 1) }
        const check = (bytes: number) => this.#checkCompression(bytes)
        await finishChangeFile(path, neighbours, check).finally(() => this.#archive?.fileAdded())
      }
      this.#hasFilesToFinish = false
    }
    if (this.#archive === undefined) return
    // An idle cluster's finished files stay current without any new file.
    const recordedMs = current?.changedAtMs === undefined ? this.#recordedMs : current.origin.timeMs
    this.#archive.finishedMs = Math.max(this.#archive.finishedMs, recordedMs, this.#latestMs ?? 0)
  }

  /** Throws if a file must stay uncompressed, because space or time is running out. */
  async #checkCompression(bytes: number): Promise<void> {
    if (this.#state.name !== 'off' && performance.now() - this.#stoppedAtMs > COMPRESSION_MS_MAX)
      throw invalid('the backup is stopping; the file is complete, and can be restored')
    await this.#space.checkCompression(bytes)
  }

  async #measureSpace(): Promise<void> {
    await this.#space.measure()
    if (this.#space.backupError) this.#abortBackup.abort(this.#space.backupError)
  }

  async #makeRoom(): Promise<void> {
    if (!this.#space.isRoundDue) return
    await this.#attempt('room', async () => {
      const warning = await this.#space.makeRoom(this.#retention, this.#archive)
      if (warning !== undefined) this.#options.warn(warning)
    })
  }

  async #resume(): Promise<void> {
    await this.#space.checkRecording()
    const directory = await readDirectory(this.#directory)
    const end = await findEnd(directory)
    this.#latestMs = latestBackupMs(directory)
    this.#recordedMs = end?.coverage.timeMs ?? 0
    if (end?.problem !== undefined) throw new Gap(end.problem)
    this.#state = { name: 'awaitingBackup' }
    if (end === undefined) return
    // An earlier backup's files may reach further, but the latest backup must not depend on them.
    const chains = directory.chains.slice(-1)
    const { chain, coverage } = (end.chain !== chains[0] && (await findEnd({ ...directory, chains }))) || end
    const sizes = new Map([chain, ...chain.changes].map(({ path }) => [path, 0]))
    // If the recording had not reached the latest backup, also record the changes that lead up to that backup.
    const earlier = directory.chains.filter(
      ({ origin }) => origin.cluster === chain.origin.cluster && origin.revision < chain.origin.revision,
    )
    const isBehind = coverage.revision === chain.origin.revision && earlier.at(-1)?.changes.length
    const behind = isBehind ? (await findEnd({ ...directory, chains: earlier }))?.coverage : undefined
    const isRecent =
      behind !== undefined && behind.revision < coverage.revision && Date.now() - behind.timeMs < GAP_AGE_MS_MAX
    await this.#record(chain.namedMs, sizes, { ...chain.origin, ...(isRecent ? behind : coverage) })
  }

  /** Records into a new file of the backup named after `namedMs`, starting at `from` or where the open file ends. */
  async #record(namedMs: number, sizes: Map<string, number>, from?: Origin): Promise<void> {
    const next = await this.#nextFile(namedMs)
    if (from !== undefined) await this.#connect()
    this.#recorder?.record(next.path, from)
    this.#enterRecording(next, sizes)
  }

  async #nextFile(namedMs: number): Promise<NextFile> {
    const last = (await listFiles(this.#directory)).findLast((file) => file.namedMs === namedMs)
    // If the previous file was moved away, reusing its name would let one of the two overwrite the other.
    let number = 1 + Math.max(last?.number ?? 0, this.#lastFile.namedMs === namedMs ? this.#lastFile.number : 0)
    const pathOf = () => join(this.#directory, `${backupName(namedMs)}.changes-${number}`)
    while (this.#archive?.has(pathOf())) number += 1
    return { namedMs, number, path: pathOf() }
  }

  #enterRecording({ namedMs, number, path }: NextFile, sizes: Map<string, number>): void {
    this.#lastFile = { namedMs, number }
    this.#hasFilesToFinish = true
    this.#state = { name: 'recording', namedMs, sizes: sizes.set(path, -1) }
  }

  async #connect(): Promise<void> {
    if (this.#recorder !== undefined && this.#recorder.failure === undefined) return
    this.#recorder = await ChangeRecorder.open(await this.#access(), (bytes) => this.#space.checkRecording(bytes))
    if (this.#halt.signal.aborted) await this.#recorder.close()
  }

  /** Runs changes of state one at a time. A failure ends the recording. */
  #transition(change: () => Promise<void>): Promise<unknown> {
    this.#transitions = this.#transitions.then(change).catch(async (error: unknown) => {
      if (this.#unrecorded) return this.#stopRecording({ name: 'off' })
      this.#report('recording', error)
      if (this.#state.name === 'off') return
      const atMs = performance.now() + RESUME_DELAY_MS
      await this.#stopRecording(error instanceof Gap ? { name: 'awaitingBackup' } : { name: 'resuming', atMs })
    })
    return this.#transitions
  }

  async #backUp(beganMs: number): Promise<void> {
    if (this.#space.backupError) throw this.#space.backupError
    // After a clock correction, the name may be taken.
    const taken = new Set((await listFiles(this.#directory)).map(({ namedMs }) => namedMs))
    let namedMs = Math.floor(Date.now() / 1_000) * 1_000
    while (taken.has(namedMs)) namedMs += 1_000
    const file = join(this.#directory, backupName(namedMs))
    await this.#transition(async () => {
      // Switch files before the snapshot, so that the backup does not depend on the files of its predecessor.
      if (this.#state.name === 'recording') await this.#record(namedMs, this.#state.sizes)
      else if (this.#state.name === 'awaitingBackup') await this.#connect()
    })
    await this.#recorder?.retain()
    const draft = this.#state.name === 'awaitingBackup' ? await this.#nextFile(namedMs) : undefined
    if (draft !== undefined) await this.#recorder?.recordDraft(draft.path, (cluster) => this.#lastRevisionOf(cluster))
    const { keys, ...made } = await this.#backUpVerified(file)
    this.#halt.signal.throwIfAborted()
    const failure = draft && this.#recorder?.failure
    if (failure) this.#options.warn(`the changes during the backup were not recorded: ${failure.message}`)
    this.#dueMs = beganMs + this.#options.everyMs
    await this.#transition(async () => {
      const [state, sizes] = [this.#state, new Map([[file, 0]])]
      if (state.name === 'recording' && state.namedMs === namedMs && this.#recorder?.cluster === made.cluster)
        this.#state = {
          ...state,
          sizes: new Map([...sizes, ...[...state.sizes].filter(([path]) => path.startsWith(file))]),
        }
      else if (draft !== undefined && (await this.#recorder?.publishDraft(made))) this.#enterRecording(draft, sizes)
      else if (state.name === 'recording' || state.name === 'awaitingBackup')
        await this.#record(namedMs, sizes, { ...made, timeMs: made.time.getTime() })
    })
    this.#latestMs = namedMs
    this.#recordedMs ||= namedMs
    await this.#space.backupsChanged()
    const warning = await this.#retention.add(namedMs, { ...made, keys })
    await this.#prune(namedMs)
    await this.#writeMetrics()
    this.#options.report({ ...made, file, deleted: this.#deleted, warning })
    this.#deleted = 0
  }

  async #lastRevisionOf(cluster: string): Promise<number> {
    const directory = await readDirectory(this.#directory)
    const chains = directory.chains.filter(({ origin }) => origin.cluster === cluster)
    return (await findEnd({ ...directory, chains }))?.coverage.revision ?? 0
  }

  async #backUpVerified(file: string): Promise<Backup & { readonly keys: number }> {
    this.#abortBackup = new AbortController()
    const signal = AbortSignal.any([this.#halt.signal, this.#abortBackup.signal])
    // Neither a restore nor the archive may find a backup that is then discarded.
    const unverified = `${file}.partial-unverified`
    try {
      const made = await backUp({ ...(await this.#access()), signal }, unverified, {
        onProgress: (saved) => this.#options.onProgress?.('saved', saved),
      })
      const onValid = (entries: number) => this.#options.onProgress?.('verified', { entries, all: made.entries })
      const keys = await countKeysAndClose(await openValidBackup(unverified, onValid))
      // After a disaster, such backups would displace the real ones while the alerts stay quiet.
      const earlier = keys > 0 ? [] : (await readDirectory(this.#directory)).chains
      if (earlier.length > 0 && earlier.every(({ origin }) => origin.cluster !== made.cluster))
        throw invalid(`the cluster is new and empty, so it is not backed up; restore ${this.#directory} into it`)
      await rename(unverified, file)
      await syncDirectoryAsync(this.#directory)
      this.#archive?.fileAdded()
      return { ...made, keys }
    } catch (error) {
      await this.#recorder?.discardDraft()
      await rm(unverified, { force: true })
      throw this.#abortBackup.signal.reason ?? error
    }
  }

  #prune(madeMs?: number): Promise<void> {
    return this.#attempt('retention', async () => {
      this.#deleted += await this.#retention.prune(madeMs, (path) => this.#archive?.has(path) === false)
    })
  }

  async #writeMetrics(): Promise<void> {
    // The first backup must not cause an alert while it is running.
    if (this.#latestMs === null && this.#lastErrors.size === 0) return
    const { everyMs, continuous } = this.#options
    const recordedMs = continuous ? this.#recordedMs : undefined
    const more = { archivedMs: this.#archive?.copiedMs, isSpaceLow: this.#space.isLow }
    const write = () => writeMetricsFile(this.#directory, this.#latestMs ?? 0, everyMs, recordedMs, more)
    await this.#transition(() => this.#attempt('metrics', write))
  }

  #startJob(job: () => Promise<void>): void {
    this.#job = this.#attempt('backup', job).finally(() => {
      this.#job = undefined
    })
  }

  async #attempt(topic: string, act: () => Promise<void>): Promise<void> {
    try {
      await act()
      this.#lastErrors.delete(topic)
    } catch (error) {
      if (error instanceof DirectoryInUse) throw error
      this.#report(topic, error)
    }
  }

  #report(topic: string, thrown: unknown): void {
    const error = this.#explain(thrown)
    if (topic === 'archive') this.#copyFailures += 1
    if (!this.#halt.signal.aborted && ![...this.#lastErrors.values()].includes(error.message))
      this.#options.report(error)
    this.#lastErrors.set(topic, error.message)
  }

  #explain(error: unknown): DecreeError {
    if (!(error instanceof Error && 'errno' in error)) return DecreeError.from(error)
    return invalid(`${this.#directory} cannot be changed: ${systemReason(error)}`)
  }
}

/** Returns a file's size, or 0 if it is still open, or -1 if it does not exist. */
async function finishedBytesOf(path: string): Promise<number> {
  const finished = await stat(path).catch(undefinedIfMissing)
  return finished?.size ?? ((await stat(path + OPEN).catch(undefinedIfMissing)) ? 0 : -1)
}
