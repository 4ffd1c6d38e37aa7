import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { backUp } from '../../admin/backup/backup.ts'
import { listFiles, readBackup, readDirectory } from '../../admin/backup/directory.ts'
import { latestBackupMs, writeMetricsFile } from '../../admin/backup/freshness.ts'
import { openValidBackup } from '../../admin/backup/reader.ts'
import { countKeysAndClose } from '../../admin/backup/recovery.ts'
import type { EntriesProgress } from '../../admin/backup/restore.ts'
import { backupName, removePartial } from '../../admin/backup/series.ts'
import { syncDirectoryAsync } from '../../admin/backup/whole-file.ts'
import { withCluster } from '../../admin/diagnosis.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { systemReason } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { encodeProgram } from '../../program/program.ts'
import type { Session } from '../../session/session.ts'
import { decodeValue } from '../../value.ts'
import { ChangeRecorder } from './change-recorder.ts'
import { Copier } from './copier.ts'
import { Lease } from './lease.ts'
import { Recording } from './recording.ts'
import { describeOverdueFiles, Retention } from './retention.ts'
import { SpaceBudget } from './space.ts'
import {
  createWriterState,
  isHurrying,
  type Result,
  type SavedBackup,
  type ScheduledBackup,
  STEP_MS,
  stepWriter,
  type Task,
  type WriterEvent,
  type WriterState,
} from './writer-state.ts'

/** A change file is finished this long after its first change. */
const FILE_MS = 60_000
const CLEANUP_MS_MAX = 2_000
/** systemd and our Kubernetes manifest kill a process after 90 s. */
const LAST_COPIES_MS_MAX = 70_000

export interface WriterOptions {
  /** The time between two backups, in ms. */
  readonly everyMs: number
  /** The number of recent backups to keep, in addition to the daily and weekly ones (see `outdatedBackups`). */
  readonly keep: number
  /** The number of recent backups that a full disk leaves. Default: `keep`. */
  readonly keepMin?: number | undefined
  /** The age that no file should exceed, in ms. It must be at least `keep * everyMs`. By default there is no limit. */
  readonly maxAgeMs?: number | undefined
  /** Whether to record the changes between the backups. Default false. */
  readonly continuous?: boolean | undefined
  /** A program and its arguments that copy a finished file elsewhere. See `Copier`. */
  readonly archiveCommand?: readonly string[] | undefined
  /** The space that must stay free on the directory's file system. See `SpaceBudget`. */
  readonly minFreeBytes?: number | undefined
  /** Only tests override `FILE_MS` and `LAST_COPIES_MS_MAX`. */
  readonly fileMs?: number
  readonly lastCopiesMs?: number
  /**
   * Receives a message when backups are deleted for lack of space, files exceed `maxAgeMs`, a draft fails, or a stop has
   * to wait for copies.
   */
  readonly warn: (warning: string) => void
  /** Receives the progress of both steps of a full backup. */
  readonly onProgress?: (step: 'saved' | 'verified', progress: EntriesProgress) => void
  /** Receives each backup, and each failure that the writer retries. A recurring failure is reported only once. */
  readonly report: (event: ScheduledBackup | DecreeError) => void
}

/**
 * Owns a backup directory: takes scheduled backups, records the changes between them, has the finished files copied, and
 * deletes old files. `stepWriter` makes the decisions.
 */
export class BackupWriter {
  readonly #access: () => Promise<ClusterAccess>
  readonly #directory: string
  readonly #options: WriterOptions
  readonly #state: WriterState
  readonly #lease: Lease
  readonly #retention: Retention
  readonly #copier: Copier | undefined
  readonly #space: SpaceBudget
  readonly #recording: Recording
  readonly #halt = new AbortController()
  readonly #isPending = (path: string) => this.#copier?.has(path) === false
  #abortBackup = new AbortController()

  /** `access` is called for each connection, because tokens may be rotated. */
  constructor(access: () => Promise<ClusterAccess>, directory: string, options: WriterOptions) {
    const { everyMs, maxAgeMs, continuous = false, archiveCommand, lastCopiesMs = LAST_COPIES_MS_MAX } = options
    this.#access = access
    this.#directory = directory
    this.#options = options
    this.#state = createWriterState({ everyMs, isContinuous: continuous, hasCopier: !!archiveCommand, lastCopiesMs })
    this.#lease = new Lease(directory)
    // Files are deleted only after each backup, so those that would exceed the limit before the next one must go too.
    this.#retention = new Retention(directory, options.keep, maxAgeMs && maxAgeMs - everyMs)
    this.#space = new SpaceBudget(directory, options.keepMin ?? options.keep, options.minFreeBytes)
    this.#copier = archiveCommand && new Copier(directory, archiveCommand)
    this.#recording = new Recording(directory, this.#copier, async () => {
      const recorder = await ChangeRecorder.open(await access(), (bytes) => this.#space.checkRecording(bytes))
      if (this.#halt.signal.aborted) await recorder.close()
      return recorder
    })
  }

  /**
   * Runs until `stop` is aborted and all earlier changes are on disk and copied. Throws a `DecreeError` if that is not
   * possible in time, if the directory is unusable at startup, or if another command owns the directory.
   */
  async run(stop: AbortSignal): Promise<void> {
    const tasks = new Set<Promise<unknown>>()
    let timer: NodeJS.Timeout | undefined
    const failure = await new Promise<DecreeError | undefined>((exit) => {
      const start = (task: Task): void => {
        const running: Promise<unknown> = this.#perform(task)
          .then(
            (result) => step({ type: 'done', task, result: result ?? undefined }),
            (error: unknown) => step({ type: 'failed', task, error: this.#explain(error) }),
          )
          .finally(() => tasks.delete(running))
        tasks.add(running)
      }
      const step = (event: WriterEvent): void => {
        for (const effect of stepWriter(this.#state, event, this.#surroundings())) {
          if (effect.type === 'start') start(effect.task)
          else if (effect.type === 'report') this.#options.report(effect.event)
          else if (effect.type === 'warn') this.#options.warn(effect.warning)
          else if (effect.type === 'abandon') this.#recording.recorder?.end(effect.error)
          else exit(effect.error)
        }
      }
      timer = setInterval(() => step({ type: 'tick' }), STEP_MS)
      stop.addEventListener('abort', () => step({ type: 'stop' }), { signal: this.#halt.signal })
      step({ type: stop.aborted ? 'stop' : 'tick' })
    })
    clearInterval(timer)
    this.#halt.abort()
    // A renewal that is still running would acquire the lease again.
    const cleanup = Promise.allSettled([...tasks, this.#recording.close()])
    await Promise.race([cleanup, pause(CLEANUP_MS_MAX, undefined, { ref: false })])
    await Promise.allSettled([this.#lease.release()])
    if (failure !== undefined) throw failure
  }

  #surroundings() {
    return {
      nowMs: performance.now(),
      recorder: this.#recording.recorder?.status(this.#options.fileMs ?? FILE_MS),
      isRoomDue: this.#space.isRoundDue,
      isReplacementDue: this.#space.isReplacementDue,
      hasFilesToCopy: this.#copier?.isComplete === false,
    }
  }

  // biome-ignore lint/suspicious/noConfusingVoidType: most tasks return the promise of a function without a result.
  async #perform(task: Task): Promise<Result | void> {
    const { signal } = this.#halt
    switch (task.type) {
      case 'lock':
        await this.#lease.hold(signal)
        await this.#copier?.load()
        await this.#space.backupsChanged()
        return this.#measureSpace()
      case 'read': {
        await removePartial(this.#directory)
        const latestMs = latestBackupMs(await readDirectory(this.#directory))
        return { type: 'read', latestMs, ageMs: Date.now() - (latestMs ?? 0) }
      }
      case 'name':
        return { type: 'named', namedMs: await this.#nameBackup() }
      case 'save':
        return { type: 'saved', saved: await this.#saveBackup(task.namedMs) }
      case 'compare': {
        const { namedMs, summary, keys } = task.saved
        await this.#space.backupsChanged()
        return { type: 'compared', warning: await this.#retention.add(namedMs, { cluster: summary.cluster, keys }) }
      }
      case 'prune': {
        const { maxAgeMs } = this.#options
        const clusterMs = maxAgeMs === undefined ? undefined : await this.#readClusterTime()
        const deleted = await this.#retention.prune(task.madeMs, this.#isPending, clusterMs)
        if (maxAgeMs !== undefined) this.#warn(await describeOverdueFiles(this.#directory, maxAgeMs))
        return { type: 'pruned', deleted }
      }
      case 'resume':
        await this.#space.checkRecording()
        return this.#recording.resume()
      case 'startFile':
        return this.#recording.startFile(task.namedMs)
      case 'startDraft':
        return this.#recording.startDraft(task.namedMs)
      case 'adopt':
        return this.#warn(await this.#recording.adopt(task.saved, task.file))
      case 'check':
        return this.#recording.check(task.isLast)
      case 'finishFiles':
        return this.#retention.fileChanges.run(() =>
          this.#recording.finishFiles((bytes) => this.#checkCompression(bytes)),
        )
      case 'close':
        return this.#recording.close()
      case 'renew':
        return this.#lease.hold(signal)
      case 'measure':
        return this.#measureSpace()
      case 'makeRoom':
        return this.#warn(await this.#space.makeRoom(this.#retention, this.#isPending))
      case 'copy':
        return { type: 'copied', hasMore: (await this.#copier?.copyNext(task.finishedMs, signal)) === true }
      case 'writeMetrics': {
        const { everyMs, continuous } = this.#options
        const more = { archivedMs: this.#copier?.copiedMs, isSpaceLow: this.#space.isLow }
        return writeMetricsFile(this.#directory, task.latestMs, everyMs, continuous ? task.recordedMs : undefined, more)
      }
      default:
        task satisfies never
    }
  }

  /** Returns undefined if the cluster does not respond. The backup reports that, and retention then keeps more. */
  async #readClusterTime(): Promise<number | undefined> {
    const { signal } = this.#halt
    const read = async (session: Session) => {
      const { value } = await session.execute(encodeProgram('return now();'), false, { signal })
      return Number(decodeValue(value.value))
    }
    return withCluster({ ...(await this.#access()), signal }, undefined, read).catch((error: unknown) => {
      if (!(error instanceof DecreeError)) throw error
      return undefined
    })
  }

  #warn(warning: string | undefined): void {
    if (warning !== undefined) this.#options.warn(warning)
  }

  /** Throws if a file must stay uncompressed, because space or time is running out. */
  async #checkCompression(bytes: number): Promise<void> {
    if (isHurrying(this.#state, performance.now()))
      throw invalid('the backup is stopping; the file is complete, and can be restored')
    await this.#space.checkCompression(bytes)
  }

  async #measureSpace(): Promise<void> {
    await this.#space.measure()
    if (this.#space.backupError) this.#abortBackup.abort(this.#space.backupError)
  }

  async #nameBackup(): Promise<number> {
    if (this.#space.backupError) throw this.#space.backupError
    // After a clock correction, the name may be taken.
    const taken = new Set((await listFiles(this.#directory)).map(({ namedMs }) => namedMs))
    let namedMs = Math.floor(Date.now() / 1_000) * 1_000
    while (taken.has(namedMs)) namedMs += 1_000
    return namedMs
  }

  async #saveBackup(namedMs: number): Promise<SavedBackup> {
    this.#abortBackup = new AbortController()
    const signal = AbortSignal.any([this.#halt.signal, this.#abortBackup.signal])
    const file = join(this.#directory, backupName(namedMs))
    // Neither a restore nor the copier may find a backup that is then discarded.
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
      const { origin } = await readBackup({ path: unverified, namedMs })
      await rename(unverified, file)
      await syncDirectoryAsync(this.#directory)
      this.#copier?.fileAdded()
      return { namedMs, summary: { ...made, file }, origin, keys }
    } catch (error) {
      await rm(unverified, { force: true })
      throw this.#abortBackup.signal.reason ?? error
    }
  }

  #explain(error: unknown): DecreeError {
    if (!(error instanceof Error && 'errno' in error)) return DecreeError.from(error)
    return invalid(`${this.#directory} cannot be changed: ${systemReason(error)}`)
  }
}
