import { chmod, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Directory, readDirectory } from './directory.ts'
import { findEnd } from './periods.ts'
import { isInFuture } from './series.ts'
import { undefinedIfMissing } from './whole-file.ts'

// Reports how recent a directory's backups are, to Prometheus and to `doctor`.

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
  /** For a continuous backup, the age of the latest recorded state, and the first problem in its files. */
  readonly changes?: { readonly lagMs: number; readonly problem: string | undefined } | undefined
}

/** The values that only some backup commands report. */
interface OptionalMetrics {
  /** With `--archive-command`: the time up to which the copies are complete. */
  readonly archivedMs?: number | undefined
  readonly isSpaceLow?: boolean
}

/** Metrics about the latest backup, in Prometheus' text format. Only a continuous backup has `recordedMs`. */
export function backupMetricsText(
  directory: string,
  latestMs: number,
  everyMs: number,
  recordedMs?: number,
  { archivedMs, isSpaceLow = false }: OptionalMetrics = {},
): string {
  const gauge = (name: string, value: number | undefined, help: string): string =>
    value === undefined
      ? ''
      : `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${name}{directory=${JSON.stringify(directory)}} ${value}\n`
  const time = (name: string, ms: number | undefined, help: string): string =>
    gauge(`decree_backup_${name}_seconds`, ms && ms / 1_000, `${help}, in seconds since 1970.`)
  return [
    time('timestamp', latestMs - (latestMs % 1_000), 'When the latest complete backup was made'),
    gauge('decree_backup_interval_seconds', everyMs / 1_000, 'The time between two backups.'),
    gauge('decree_backup_space_low', Number(isSpaceLow), 'Whether the disk lacks the space for all backups.'),
    time('archived_timestamp', archivedMs, 'The time of the newest state that the archive command has copied'),
    time('recorded_timestamp', recordedMs, 'The time up to which all changes are saved'),
    recordedMs === undefined ? '' : CONTINUOUS,
  ].join('')
}

/** Writes the metrics file to the directory. Unlike the backups, the file is world-readable, regardless of the umask. */
export async function writeMetricsFile(...metrics: Parameters<typeof backupMetricsText>): Promise<void> {
  const path = join(metrics[0], METRICS_FILE)
  await writeFile(`${path}.new`, backupMetricsText(...metrics))
  await chmod(`${path}.new`, 0o644)
  await rename(`${path}.new`, path)
}

/** See `Series.latestMs`. A header cannot supply this time, because it has the time of the cluster's last write. */
export function latestBackupMs({ chains }: Directory): number | null {
  const times = chains.map(({ namedMs }) => namedMs).filter((ms) => !isInFuture(ms, Date.now()))
  return times.sort((a, b) => b - a)[0] ?? null
}

/** Summarizes the scheduled backups in a directory. Throws a DecreeError if the directory cannot be read. */
export async function readSeries(path: string): Promise<Series> {
  const directory = await readDirectory(path)
  const metrics = await readFile(join(path, METRICS_FILE), 'utf8').catch(undefinedIfMissing)
  const seconds = metrics?.match(/^decree_backup_interval_seconds.* (\d+)$/m)?.[1]
  const isContinuous =
    metrics?.includes(CONTINUOUS) || directory.chains.slice(-2).some(({ changes }) => changes.length > 0)
  const end = isContinuous ? await findEnd(directory) : undefined
  return {
    directory: path,
    latestMs: latestBackupMs(directory),
    future: directory.chains.filter(({ namedMs }) => isInFuture(namedMs, Date.now())).length,
    everyMs: seconds === undefined ? null : Number(seconds) * 1_000,
    changes: end && { lagMs: Math.max(0, Date.now() - end.coverage.timeMs), problem: end.problem },
  }
}
