import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'

// Each scheduled backup is stored in a file named after its timestamp. The backup directory also contains a metrics
// file for the Prometheus node_exporter.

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
const CHANGES = /\.changes-(\d+)$/
/** Matches files left by a process that was killed while writing a backup. */
const PARTIAL = /^decree-\d{8}T\d{6}Z\.gz\.partial-/
/** The name of the metrics file. node_exporter collects files that end in `.prom`. */
const METRICS_FILE = 'decree-backup.prom'
/** A comment in the metrics file, which lets `doctor` notice that no changes are being recorded. */
const CONTINUOUS = '# The backup is continuous.\n'

export interface Series {
  readonly directory: string
  /**
   * The time of the latest backup in ms since 1970, or null if there is no backup. Backups dated in the future are
   * ignored.
   */
  readonly latestMs: number | null
  /** The number of backups that are dated in the future. */
  readonly future: number
  /** The interval between backups, or null if no scheduled backup was made. */
  readonly everyMs: number | null
  /** Set if the latest backup was made with `--continuous`. */
  readonly isContinuous?: true
  /** For a continuous backup, the age of the latest recorded state, and the first problem in its files. */
  readonly changes?: { readonly lagMs: number; readonly problem: string | undefined } | undefined
}

/** Returns the file name for a backup taken at time `ms`. A name looks like `decree-20261221T030000Z.gz`. */
export function backupName(ms: number): string {
  return `decree-${new Date(ms).toISOString().replace(/[-:]|\.\d+/g, '')}.gz`
}

/**
 * Returns the timestamps of the backups in a directory, newest first. Throws a DecreeError if the directory cannot be
 * read.
 */
export function backupTimes(directory: string): readonly number[] {
  return timesIn(filesOf(directory))
}

/** Like `backupTimes`, but includes backups of which only the change files are left. */
export function recordedTimes(directory: string): readonly number[] {
  return [...new Set(timesIn(filesOf(directory).map((name) => name.replace(CHANGES, ''))))]
}

/** The paths of the files with the changes after a backup, in order. */
export function changeFiles(directory: string, ms: number): readonly string[] {
  const backup = backupName(ms)
  const names = filesOf(directory).filter((name) => name !== backup && name.replace(CHANGES, '') === backup)
  return names.sort((a, b) => numberOf(a) - numberOf(b)).map((name) => join(directory, name))
}

export function nextChangeFile(directory: string, ms: number): string {
  return join(directory, `${backupName(ms)}.changes-${numberOf(changeFiles(directory, ms).at(-1)) + 1}`)
}

function numberOf(changeFile = ''): number {
  return Number(CHANGES.exec(changeFile)?.[1] ?? 0)
}

function timesIn(names: readonly string[]): readonly number[] {
  const times = names.flatMap((name) => {
    const [, year, month, day, hour, minute, second] = NAME.exec(name) ?? []
    const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`)
    // Skip names with an invalid date, such as month 13. Decree did not create those files.
    return Number.isNaN(ms) || backupName(ms) !== name ? [] : [ms]
  })
  return times.sort((a, b) => b - a)
}

/**
 * Whether a backup's timestamp is in the future. If so, the machine that wrote the backup had a fast clock, and the
 * backup's true age is unknown.
 */
export function isInFuture(ms: number, nowMs: number): boolean {
  return ms > nowMs + CLOCK_TOLERANCE_MS
}

export function removePartial(directory: string): void {
  for (const name of filesOf(directory)) if (PARTIAL.test(name)) rmSync(join(directory, name), { force: true })
}

/**
 * Returns the timestamps of the backups to delete. `all` must be sorted newest first. `keep` is the number of recent
 * backups to retain. We also retain daily and weekly backups (see `RETENTION_TIERS`), and any that are dated in the
 * future.
 *
 * A clock that jumps ahead would make every backup look old. So we compute ages from this machine's time (`nowMs`) or
 * the cluster's time (`clusterMs`), whichever is earlier.
 */
export function outdatedBackups(
  all: readonly number[],
  keep: number,
  nowMs: number,
  clusterMs = nowMs,
): readonly number[] {
  const times = all.filter((ms) => !isInFuture(ms, nowMs))
  // Always keep the backup that we just took, even if a clock change makes other backups look newer. Its timestamp is
  // `nowMs`, truncated to seconds as in the file name.
  const kept = new Set([...times.slice(0, keep), Math.floor(nowMs / 1_000) * 1_000])
  for (const { periodMs, offsetMs, keptMs } of RETENTION_TIERS) {
    const periods = new Set<number>()
    for (const ms of times) {
      const period = Math.floor((ms + offsetMs) / periodMs)
      if (Math.min(nowMs, clusterMs) - ms <= keptMs && !periods.has(period)) kept.add(ms)
      periods.add(period)
    }
  }
  return times.filter((ms) => !kept.has(ms))
}

/** Metrics about the latest backup, in Prometheus' text format. */
export function backupMetricsText(directory: string, latestMs: number, everyMs: number): string {
  const label = `{directory=${JSON.stringify(directory)}}`
  return [
    '# HELP decree_backup_timestamp_seconds When the latest complete backup was made, in seconds since 1970.',
    '# TYPE decree_backup_timestamp_seconds gauge',
    `decree_backup_timestamp_seconds${label} ${Math.floor(latestMs / 1_000)}`,
    '# HELP decree_backup_interval_seconds The time between two backups.',
    '# TYPE decree_backup_interval_seconds gauge',
    `decree_backup_interval_seconds${label} ${everyMs / 1_000}`,
    '',
  ].join('\n')
}

/** Writes the metrics file to the directory. Unlike the backups, the metrics file is world-readable. */
export function writeMetricsFile(directory: string, latestMs: number, everyMs: number, isContinuous = false): void {
  const path = join(directory, METRICS_FILE)
  writeFileSync(`${path}.new`, backupMetricsText(directory, latestMs, everyMs) + (isContinuous ? CONTINUOUS : ''), {
    mode: 0o644,
  })
  renameSync(`${path}.new`, path)
}

/** Summarizes the scheduled backups in a directory. Throws a DecreeError if the directory cannot be read. */
export function readSeries(directory: string): Series {
  const times = backupTimes(directory)
  const past = times.filter((ms) => !isInFuture(ms, Date.now()))
  const [latestMs = null] = past
  const status = filesOf(directory).includes(METRICS_FILE) ? readFileSync(join(directory, METRICS_FILE), 'utf8') : ''
  const seconds = /^decree_backup_interval_seconds.* (\d+)$/m.exec(status)?.[1]
  return {
    directory,
    latestMs,
    ...(status.includes(CONTINUOUS) && { isContinuous: true }),
    future: times.length - past.length,
    everyMs: seconds === undefined ? null : Number(seconds) * 1_000,
  }
}

/** Lists the file names in a directory. Throws a DecreeError if the directory cannot be read. */
export function filesOf(directory: string): readonly string[] {
  try {
    return readdirSync(directory)
  } catch (error) {
    throw new DecreeError('invalid_argument', `${directory} cannot be read: ${systemReason(error)}`, { cause: error })
  }
}
