import { readdirSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'

// Each scheduled backup is stored in a file named after its timestamp.

const DAY_MS = 86_400_000
/** Tolerated clock skew between machines that share the directory. */
const CLOCK_TOLERANCE_MS = 60_000

/**
 * The retention rules for older backups. The last backup of each day is kept for 30 days, and the last backup of each
 * week is kept for a year. Days are in UTC, and weeks begin on Monday.
 */
const RETENTION_TIERS = [
  { periodMs: DAY_MS, offsetMs: 0, keptMs: 30 * DAY_MS },
  { periodMs: 7 * DAY_MS, offsetMs: 3 * DAY_MS, keptMs: 365 * DAY_MS },
] as const

const NAME = /^decree-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.gz$/
/** The suffix that turns a backup's name into that of one of its change files. */
const CHANGES = /\.changes-(\d+)(\.open)?$/
/** Follows the name of a change file until the file is finished. */
export const OPEN = '.open'
/** Replaces `OPEN` while no backup leads to the file's changes yet. */
export const DRAFT = '.partial-draft'
/** Matches files left by a process that was killed while writing a backup or a draft, or while finishing a change file. */
const PARTIAL = /^decree-\d{8}T\d{6}Z\.gz(\.changes-\d+)?\.partial-/

/** Returns the file name for a backup taken at time `ms`. A name looks like `decree-20261221T030000Z.gz`. */
export function backupName(ms: number): string {
  return `decree-${new Date(ms).toISOString().replace(/[-:]|\.\d+/g, '')}.gz`
}

/** Parses the name of a change file, or of a backup, whose number is 0. Returns undefined for any other name. */
export function parseName(name: string): { readonly namedMs: number; readonly number: number } | undefined {
  const backup = name.replace(CHANGES, '')
  const [, year, month, day, hour, minute, second] = NAME.exec(backup) ?? []
  const namedMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`)
  // Skip names with an invalid date, such as month 13. Decree did not create those files.
  if (Number.isNaN(namedMs) || backupName(namedMs) !== backup) return undefined
  return { namedMs, number: Number(CHANGES.exec(name)?.[1] ?? 0) }
}

/**
 * Whether a backup's timestamp is in the future. If so, the machine that wrote the backup had a fast clock, and the
 * backup's true age is unknown.
 */
export function isInFuture(ms: number, nowMs: number): boolean {
  return ms > nowMs + CLOCK_TOLERANCE_MS
}

export async function removePartial(directory: string): Promise<void> {
  for (const name of await readdir(directory)) if (PARTIAL.test(name)) await rm(join(directory, name), { force: true })
}

/**
 * Returns the timestamps of the backups to delete. `all` must be sorted newest first. `keep` is the number of recent
 * backups to retain. We also retain daily and weekly backups (see `RETENTION_TIERS`), and any that are dated in the
 * future.
 *
 * A clock that jumps ahead would make every backup look old. So we compute ages from this machine's time (`nowMs`) or
 * the cluster's time (`clusterMs`), whichever is earlier.
 *
 * `tierMsMax` limits the age of the daily and weekly backups.
 */
export function outdatedBackups(
  all: readonly number[],
  keep: number,
  nowMs: number,
  clusterMs = nowMs,
  tierMsMax = Number.POSITIVE_INFINITY,
): readonly number[] {
  const times = all.filter((ms) => !isInFuture(ms, nowMs))
  // Always keep the backup that we just took, even if a clock change makes other backups look newer. Its timestamp is
  // `nowMs`, truncated to seconds as in the file name.
  const kept = new Set([...times.slice(0, keep), Math.floor(nowMs / 1_000) * 1_000])
  for (const { periodMs, offsetMs, keptMs } of RETENTION_TIERS) {
    const periods = new Set<number>()
    for (const ms of times) {
      const period = Math.floor((ms + offsetMs) / periodMs)
      if (Math.min(nowMs, clusterMs) - ms <= Math.min(keptMs, tierMsMax) && !periods.has(period)) kept.add(ms)
      periods.add(period)
    }
  }
  return times.filter((ms) => !kept.has(ms))
}

/** Lists the file names in a directory. Throws a DecreeError if the directory cannot be read. */
export function filesOf(directory: string): readonly string[] {
  try {
    return readdirSync(directory)
  } catch (error) {
    throw new DecreeError('invalid_argument', `${directory} cannot be read: ${systemReason(error)}`, { cause: error })
  }
}
