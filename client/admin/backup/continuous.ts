import { setTimeout as pause } from 'node:timers/promises'
import { DecreeError } from '../../errors.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import type { Backup } from './backup.ts'
import { ChangeRecorder, Gap } from './change-recorder.ts'
import { openChanges } from './recovery.ts'
import { backupName, backupTimes, changeFiles, nextChangeFile } from './series.ts'

const POLL_MS = 100
const RETRY_MS = 2_000
/** Repeated gaps must not cause so many backups that `--keep` deletes the older ones. */
const GAP_BACKUP_INTERVAL_MS = 60_000
/** An older gap between two backups stays open, because everything since would probably be recorded as one batch. */
const GAP_AGE_MS_MAX = 600_000

/** Records the changes between the scheduled backups in a directory. */
export class ContinuousBackup {
  readonly #access: () => Promise<ClusterAccess>
  readonly #directory: string
  #current: ChangeRecorder | undefined
  /** The recorder for the previous backup. It continues until it passes `#startMs` and the current one has caught up. */
  #previous: ChangeRecorder | undefined
  /** The cluster time of the current backup. */
  #startMs = 0
  /** Whether the previous backup's changes may end before the current backup begins. */
  #mayHaveGap = true
  #gapBackupMs = Number.NEGATIVE_INFINITY

  constructor(access: () => Promise<ClusterAccess>, directory: string) {
    this.#access = access
    this.#directory = directory
  }

  /** Calls `backUp` to make the backup that is named after `ms`, and then records the changes that follow it. */
  async startWith(ms: number, backUp: () => Promise<Backup>): Promise<Backup> {
    const next = await ChangeRecorder.open(await this.#access())
    try {
      const made = await backUp()
      next.record(nextChangeFile(this.#directory, ms), made.cluster, {
        revision: made.revision,
        timeMs: made.time.getTime(),
      })
      this.#previous?.end()
      this.#previous = this.#current
      this.#mayHaveGap = true
      this.#startMs = made.time.getTime()
      this.#current = next
      return made
    } catch (error) {
      next.end()
      throw error
    }
  }

  /**
   * Keeps recording the changes after the backup named after `ms`. Returns after `waitMs`, or earlier if a new backup
   * is needed. A recurring error is yielded only once.
   */
  async *recordFor(waitMs: number, ms: number): AsyncGenerator<DecreeError, void> {
    let lastError = ''
    for (const untilMs = performance.now() + waitMs; performance.now() < untilMs; await pause(POLL_MS)) {
      if (this.#current?.hasCaughtUp) lastError = ''
      yield* this.#finishPrevious(ms)
      const failure = this.#current === undefined ? await this.#resume(ms) : this.#current.failure
      if (failure === undefined) continue
      this.#current = undefined
      if (failure.message !== lastError) yield failure
      lastError = failure.message
      await pause(RETRY_MS)
      if (failure instanceof Gap && performance.now() > this.#gapBackupMs + GAP_BACKUP_INTERVAL_MS) {
        this.#gapBackupMs = performance.now()
        return
      }
    }
  }

  close(): void {
    this.#previous?.end()
    this.#current?.end()
  }

  /** Makes the previous backup's changes reach the backup named after `ms`. Yields the reason if an attempt fails. */
  async *#finishPrevious(ms: number): AsyncGenerator<DecreeError, void> {
    if (this.#current === undefined || this.#current.failure !== undefined) return
    const previous = this.#previous
    const failure = previous === undefined ? await this.#resumePrevious(ms).catch(DecreeError.from) : previous.failure
    if (failure !== undefined) {
      this.#previous = undefined
      const why = failure instanceof Gap ? 'the cluster no longer has them' : failure.message
      yield new DecreeError(failure.code, `changes just before ${backupName(ms)} may be missing: ${why}`)
    } else if (this.#current.hasCaughtUp && previous?.covers(this.#startMs)) {
      previous.end()
      this.#previous = undefined
      this.#mayHaveGap = false
    }
  }

  async #resumePrevious(ms: number): Promise<undefined> {
    if (!this.#mayHaveGap) return
    this.#mayHaveGap = false
    const previousMs = backupTimes(this.#directory).find((each) => backupName(each) < backupName(ms))
    if (previousMs === undefined || changeFiles(this.#directory, previousMs).length === 0) return
    const { head } = await openChanges(this.#directory, ms)
    const previous = await openChanges(this.#directory, previousMs)
    if (previous.head.cluster !== head.cluster || Date.now() - head.timeMs > GAP_AGE_MS_MAX) return
    const { coverage, problem } = previous.reader.skipToEnd()
    if (problem !== undefined || coverage.timeMs >= head.timeMs || Date.now() - coverage.timeMs > GAP_AGE_MS_MAX) return
    const path = nextChangeFile(this.#directory, previousMs)
    this.#startMs = head.timeMs
    this.#previous = await ChangeRecorder.open(await this.#access())
    this.#previous.record(path, head.cluster, coverage)
  }

  async #resume(ms: number): Promise<DecreeError | undefined> {
    let recorder: ChangeRecorder | undefined
    try {
      recorder = await ChangeRecorder.open(await this.#access())
      const { head, reader } = await openChanges(this.#directory, ms).catch((error: unknown) => {
        throw new Gap(DecreeError.from(error).message)
      })
      const { coverage, problem } = reader.skipToEnd()
      if (problem !== undefined) throw new Gap(problem)
      recorder.record(nextChangeFile(this.#directory, ms), head.cluster, coverage)
      this.#current = recorder
      return undefined
    } catch (error) {
      recorder?.end()
      return DecreeError.from(error)
    }
  }
}
