import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { DecreeError } from '../../errors.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import { systemReason } from '../words.ts'
import { type Backup, backUp, type SaveOptions } from './backup.ts'
import { ContinuousBackup } from './continuous.ts'
import { LossDetector } from './loss.ts'
import { openBackup } from './reader.ts'
import {
  backupName,
  backupTimes,
  changeFiles,
  isInFuture,
  outdatedBackups,
  removePartial,
  writeMetricsFile,
} from './series.ts'

/** The delay before retrying a failed backup, in ms. The actual delay is capped at the backup interval. */
const RETRY_DELAY_MS = 60_000

interface ScheduleOptions extends Pick<SaveOptions, 'guard'> {
  /** The time between two backups, in ms. */
  readonly everyMs: number
  /** The number of recent backups to keep, in addition to the daily and weekly ones (see `outdatedBackups`). */
  readonly keep: number
  /** Whether to record the changes between the backups. Default false. */
  readonly continuous?: boolean | undefined
}

interface ScheduledBackup extends Backup {
  readonly file: string
  /** The number of old backups that were deleted. */
  readonly deleted: number
  /** Set if the cluster seems to have lost data since the previous backup. */
  readonly warning: string | undefined
}

/**
 * Takes scheduled backups forever. Each cycle writes a backup to `directory`, verifies the file, and deletes old
 * backups. A failed backup is retried, and a recurring error is reported only once.
 *
 * `access` is called for each backup, because tokens may be rotated. Throws a DecreeError if the directory is
 * unreadable at startup.
 */
export async function* backUpRegularly(
  access: () => Promise<ClusterAccess>,
  directory: string,
  options: ScheduleOptions,
): AsyncGenerator<ScheduledBackup | DecreeError, never, undefined> {
  const changes = options.continuous ? new ContinuousBackup(access, directory) : undefined
  try {
    return yield* runSchedule(access, directory, options, changes)
  } finally {
    changes?.close()
  }
}

async function* runSchedule(
  access: () => Promise<ClusterAccess>,
  directory: string,
  { everyMs, keep, guard }: ScheduleOptions,
  changes: ContinuousBackup | undefined,
): ReturnType<typeof backUpRegularly> {
  removePartial(directory)
  const losses = new LossDetector(directory)
  let latestMs = backupTimes(directory).find((ms) => !isInFuture(ms, Date.now())) ?? Number.NEGATIVE_INFINITY
  let [lastError, isRetry] = ['', false]
  const wait = async function* (ms: number): AsyncGenerator<DecreeError, void> {
    if (changes === undefined || !Number.isFinite(latestMs)) await pause(ms)
    else yield* changes.recordFor(ms, latestMs)
  }
  for (;;) {
    // Never wait longer than one interval, even if the clock has been set back.
    if (!isRetry) yield* wait(Math.min(everyMs, Math.max(0, latestMs + everyMs - Date.now())))
    const beganMs = Date.now()
    try {
      const file = join(directory, backupName(beganMs))
      const save = async () => backUpVerified(await access(), file, guard)
      const made = await (changes?.startWith(beganMs, save) ?? save())
      latestMs = beganMs
      const times = backupTimes(directory)
      const namedMs = Math.floor(beganMs / 1_000) * 1_000
      const previousMs = times.find((ms) => ms < namedMs)
      const warning = await losses.add(namedMs, made, previousMs)
      const old = await losses.safeToDelete(times, outdatedBackups(times, keep, beganMs, made.time.getTime()))
      pruneAndWriteMetrics(directory, old, beganMs, everyMs, changes !== undefined)
      yield { ...made, file, deleted: old.length, warning }
      lastError = ''
      isRetry = false
    } catch (error) {
      if (!(error instanceof DecreeError)) throw error
      if (error.message !== lastError) yield error
      lastError = error.message
      isRetry = latestMs !== beganMs
      yield* wait(Math.min(everyMs, RETRY_DELAY_MS))
    }
  }
}

async function backUpVerified(access: ClusterAccess, file: string, guard: SaveOptions['guard']): Promise<Backup> {
  const made = await backUp(access, file, { guard })
  const { close } = await openBackup(file).catch((error: unknown) => {
    // The new backup failed verification. Delete it, because a restore would reject it too.
    rmSync(file)
    throw error
  })
  await close()
  return made
}

/** Deletes the backups in `old` with their changes, and writes the latest backup's timestamp to the metrics file. */
function pruneAndWriteMetrics(
  directory: string,
  old: readonly number[],
  latestMs: number,
  everyMs: number,
  isContinuous: boolean,
): void {
  try {
    for (const ms of old)
      for (const path of [...changeFiles(directory, ms).toReversed(), join(directory, backupName(ms))]) rmSync(path)
    writeMetricsFile(directory, latestMs, everyMs, isContinuous)
  } catch (error) {
    throw new DecreeError('invalid_argument', `${directory} cannot be changed: ${systemReason(error)}`, {
      cause: error,
    })
  }
}
