import { quoted } from '../../../lang/tools/visible.ts'
import { parseSize } from '../../../proto/util/size.ts'
import { backUp, restoreFile, saveBackup } from '../../admin/backup/backup.ts'
import { type CopyTarget, openCluster } from '../../admin/backup/copy-target.ts'
import { undoRestore } from '../../admin/backup/restore.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { trackRestore } from '../../admin/partial-change.ts'
import { parseValidity } from '../../admin/tokens.ts'
import { entriesText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { errorJson } from '../../json/response.ts'
import { readCredentials } from '../access.ts'
import {
  asIncomplete,
  type CommandResult,
  INCOMPLETE_STATUS,
  meterEntries,
  meterUndo,
  type Progress,
  progressFor,
  runAndReport,
} from '../command-result.ts'
import { BackupWriter, type WriterOptions } from '../scheduled-backup/writer.ts'
import {
  clusterOf,
  type Define,
  explicitTimeoutOf,
  rejectOptions,
  type SharedOptions,
  type Streams,
  timeoutOf,
} from '../shared-options.ts'
import { finishOnSignal, removeOnSignal, reportOnSignal } from '../signals.ts'
import { parseCount, UsageError } from '../usage.ts'
import { addBackupListings } from './backup-listings.ts'
import { type RestoreCommandOptions, restorePrefix } from './prefix.ts'
import { AT_OPTION, pointOf } from './recovery.ts'
import { withStoredData } from './stored-data.ts'

interface BackupCommandOptions extends SharedOptions {
  readonly directory?: string
  readonly survivors?: boolean
  readonly skipDamaged?: boolean
  readonly every?: string
  readonly keep?: string
  readonly minKeep?: string
  readonly maxAge?: string
  readonly continuous?: boolean
  readonly archiveCommand?: string
  readonly minFree?: string
}

/** Default number of recent backups to keep. */
const KEEP_DEFAULT = 48
const KEEP_MAX = 100_000
const INTERVAL_MS_MAX = 7 * 86_400_000

export function addBackupCommands(define: Define, streams: Streams): void {
  define<BackupCommandOptions>(
    'backup',
    'writes a consistent snapshot of all entries to a file',
    async (given, [file = '']) => {
      if (given.every !== undefined) return runScheduledBackups(given, file, streams)
      if (given.keep !== undefined) throw new UsageError('--keep needs --every.')
      if (given.minKeep !== undefined) throw new UsageError('--min-keep needs --every.')
      if (given.maxAge !== undefined) throw new UsageError('--max-age needs --every.')
      if (given.continuous) throw new UsageError('--continuous needs --every.')
      if (given.archiveCommand !== undefined) throw new UsageError('--archive-command needs --every.')
      if (given.minFree !== undefined) throw new UsageError('--min-free needs --every.')
      validateLocation(given)
      // If the backup is written to standard output, print the summary to standard error instead.
      const output = file === '-' ? streams.stderr : streams.stdout
      return runAndReport(given, { ...streams, stdout: output }, (progress) => backup(given, file, streams, progress))
    },
  )
    .argument('<file>', 'the output file (- for standard output), or a directory with --every')
    .option('--every <time>', 'make a backup at this interval, such as 30m or 1h, until interrupted')
    .option(
      '--keep <number>',
      `number of backups to keep, besides the last one of each day and week (default: ${KEEP_DEFAULT})`,
    )
    .option('--min-keep <number>', 'with --every: on a full disk, delete backups down to this number (default: --keep)')
    .option('--max-age <time>', 'with --every: delete daily and weekly backups before they reach this age, such as 30d')
    .option('--continuous', 'with --every: also record all changes between the backups')
    .option('--archive-command <command>', 'with --every: copy each finished file, as in "rclone copy {path} remote:"')
    .option('--min-free <size>', 'with --every: the disk space to leave free (default: 1GiB)')
    .option('--survivors', 'back up the most up-to-date node of a cluster that has no majority')
    .option('--skip-damaged', `save what is readable; exit with ${INCOMPLETE_STATUS} if anything may be missing`)
    .option(
      '--directory <path>',
      'back up an openLocal data directory, or with --skip-damaged, that of any stopped node',
    )
  define<RestoreCommandOptions>(
    'restore',
    'restores a backup into an empty cluster, or resumes a restore; with PREFIX, restores ' +
      'missing entries into a live cluster',
    async ({ before, ...options }, [file, prefix]) => {
      if (before !== undefined && options.at !== undefined)
        throw new UsageError('--at and --before cannot be used together.')
      const given = before === undefined ? options : { ...options, at: before - 1 }
      if (given.undo && given.at !== undefined) throw new UsageError('--undo takes neither --at nor --before.')
      validateLocation(given)
      // An operator is waiting for a full restore, so it reports progress even to a log.
      const reporting = prefix === undefined ? { ...given, verbose: true } : given
      return runAndReport(reporting, streams, async (progress) => {
        if (prefix !== undefined && given.undo) throw new UsageError('--undo takes neither a file nor a prefix.')
        if (file !== undefined && prefix !== undefined) return restorePrefix(given, file, prefix, progress, streams)
        if (given.check || given.exact) throw new UsageError('--check and --exact need a file and a prefix.')
        return restore(given, file, progress, streams)
      })
    },
  )
    .argument('[file]', 'the backup, or the directory that backup --every writes to')
    .argument('[prefix]', 'restore only the keys with this prefix')
    .option(...AT_OPTION)
    .option('--before <revision>', 'use the state just before this revision', (text) =>
      parseCount(text, '--before', Number.MAX_SAFE_INTEGER),
    )
    .option('--check', 'with PREFIX: only count the entries that are missing, changed or new')
    .option('--exact', 'with PREFIX: also overwrite changed entries and delete new ones')
    .option('--yes', 'do not ask, even if the state is approximate, or the backup looks wrong')
    .option('--keep-admin <name>', 'the token that stays valid if all administrators in the backup were revoked later')
    .option('--undo', 'delete what an unfinished restore has written')
    .option('--directory <path>', 'write the data directory of a new cluster’s first node, or of openLocal')
  addBackupListings(define, streams)
}

function validateLocation({ directory, serverIp }: BackupCommandOptions): void {
  if (directory !== undefined && serverIp !== undefined) {
    throw new UsageError('--directory and --server-ip cannot be used together.')
  }
}

async function backup(
  given: BackupCommandOptions,
  file: string,
  { stdout }: Streams,
  progress: Progress,
): Promise<CommandResult> {
  if (file === '-' && stdout.isTTY === true) {
    throw new UsageError('a backup is binary; specify a file or redirect standard output.')
  }
  const { directory, survivors, skipDamaged } = given
  // If the reader closes the pipe early, this process exits immediately. Set a failing exit status in advance, so that
  // a truncated backup does not look like a success.
  if (file === '-' && stdout === process.stdout) process.exitCode = 1
  const to = file === '-' ? stdout : file
  const saving = {
    onProgress: meterEntries(progress, 'saved'),
    guard: removeOnSignal,
    end: to !== process.stdout,
  }
  const save = async () => {
    if (directory === undefined)
      return backUp(clusterOf(given), to, { ...saving, timeoutMs: timeoutOf(given), survivors, skipDamaged })
    if (!skipDamaged) return withStoredData(directory, (data) => saveBackup(data.backup(), to, saving))
    const { salvageLocalData } = await import('../../in-process/local-data.ts')
    return saveBackup(salvageLocalData(directory), to, saving)
  }
  const made = await save().catch((error: unknown) => {
    if (survivors || !(error instanceof DecreeError && error.code === 'timeout')) throw error
    const remedy = '--survivors saves what is left of a cluster without a majority'
    throw new DecreeError(error.code, `${error.message}; ${remedy}`, { cause: error })
  })
  const { entries, revision, time, damage } = made
  const text = `${file === '-' ? 'the backup' : file} has ${entriesText(entries)} as of ${time.toISOString()}, revision ${revision}`
  if (damage === undefined) return { text, fields: made }
  const { skipped, warnings } = damage
  const lines = [
    ...skipped.map((key) => `skipped: ${quoted(key)}`),
    ...warnings.map((warning) => `warning: ${warning}`),
    `${text}, but ${skipped.length === 0 ? 'may be incomplete or outdated' : `lacks ${entriesText(skipped.length)}`}`,
  ]
  return asIncomplete({ text: lines.join('\n'), fields: made })
}

/**
 * Implements `backup --every`, which takes backups until a signal terminates the process. A failed backup is reported
 * and retried.
 */
async function runScheduledBackups(
  given: BackupCommandOptions,
  directory: string,
  { stdout, stderr }: Streams,
): Promise<number> {
  rejectOptions('backup', given, ['timeout'])
  if (given.directory !== undefined || given.survivors) {
    throw new UsageError('--every cannot be used with --directory or --survivors.')
  }
  // Incomplete backups would eventually replace the complete ones, which hold the last copies of the damaged entries.
  if (given.skipDamaged) throw new UsageError('--every cannot be used with --skip-damaged.')
  const { every = '', json = false } = given
  const everyMs = parseValidity(every) ?? Number.POSITIVE_INFINITY
  if (everyMs > INTERVAL_MS_MAX) {
    throw new UsageError(`--every takes a time such as 30m, 1h or 1d, up to 7d, not ${JSON.stringify(every)}.`)
  }
  const keep = parseCount(given.keep ?? String(KEEP_DEFAULT), '--keep', KEEP_MAX)
  const maxAgeMs = given.maxAge === undefined ? undefined : parseMaxAge(given.maxAge, everyMs, keep)
  const minFreeBytes = given.minFree === undefined ? undefined : parseSize(given.minFree)
  if (given.minFree !== undefined && minFreeBytes === undefined)
    throw new UsageError(`--min-free takes a size such as 500MB or 10GiB, not ${quoted(given.minFree)}.`)
  const progress = progressFor({ json, verbose: true }, stderr)
  const steps = {
    saved: meterEntries(progress, 'saved'),
    verified: meterEntries(progress, 'verified'),
  }
  const warn = (warning: string): void => {
    progress.clear()
    if (json) stdout.write(`${JSON.stringify({ status: 'warning', warning })}\n`)
    else stderr.write(`warning: ${warning}\n`)
  }
  const report: WriterOptions['report'] = (made) => {
    progress.clear()
    if (json)
      stdout.write(`${made instanceof DecreeError ? errorJson(made) : JSON.stringify({ status: 'done', ...made })}\n`)
    else if (made instanceof DecreeError) stderr.write(`error: ${made.message.replace(/\.$/, '')}; trying again\n`)
    else {
      const { file, entries, time, deleted, warning } = made
      const old = deleted === 0 ? '' : `; ${deleted} old backup${deleted === 1 ? '' : 's'} deleted`
      stdout.write(`${file} has ${entriesText(entries)} as of ${time.toISOString()}${old}\n`)
      if (warning !== undefined) warn(warning)
    }
  }
  // Reject an invalid address now, because the writer retries every failure.
  clusterOf(given)
  const writer = new BackupWriter(() => accessOf(given), directory, {
    everyMs,
    keep,
    keepMin: given.minKeep === undefined ? undefined : parseCount(given.minKeep, '--min-keep', keep),
    maxAgeMs,
    continuous: given.continuous,
    archiveCommand: given.archiveCommand === undefined ? undefined : parseArchiveCommand(given.archiveCommand),
    minFreeBytes,
    onProgress: (step, entries) => steps[step](entries),
    warn,
    report,
  })
  if (maxAgeMs !== undefined && given.archiveCommand !== undefined)
    warn('--max-age does not delete the copies that --archive-command makes; limit their age at the destination')
  await finishOnSignal((stop) => writer.run(stop))
  return 0
}

/** Parses `--max-age`. Throws `UsageError` if the backups that `--keep` promises would exceed that age. */
function parseMaxAge(text: string, everyMs: number, keep: number): number {
  const ms = parseValidity(text)
  if (ms === undefined) throw new UsageError(`--max-age takes a time such as 12h or 30d, not ${quoted(text)}.`)
  const keepMax = Math.floor(ms / everyMs)
  if (keepMax === 0) throw new UsageError('--max-age must be at least as long as --every.')
  if (keep <= keepMax) return ms
  throw new UsageError(
    `--keep ${keep} would keep backups for longer than --max-age ${text}; use --keep ${keepMax} or less.`,
  )
}

/** Splits a command into words at spaces outside quotes. No shell ever sees the command or a file's name. */
function parseArchiveCommand(text: string): readonly string[] {
  const QUOTED = /"[^"]*"|'[^']*'/g
  const unquoted = /["'|&;<>`$]/.exec(text.replace(QUOTED, ''))?.[0]
  if (unquoted !== undefined)
    throw new UsageError(
      `--archive-command runs without a shell, so it cannot use ${unquoted}; put the command in a script.`,
    )
  if (!text.includes('{path}'))
    throw new UsageError('--archive-command must contain {path}, which stands for the file.')
  const words = text.match(/("[^"]*"|'[^']*'|\S)+/g) ?? []
  return words.map((word) => word.replace(QUOTED, (part) => part.slice(1, -1)))
}

/**
 * Returns the cluster's addresses and credentials. Rereads the token file, if any, in case the token has changed.
 * Throws a DecreeError if the credentials cannot be loaded.
 */
async function accessOf(given: SharedOptions): Promise<ClusterAccess> {
  if (given.tokenFile === undefined) return clusterOf(given)
  try {
    return clusterOf({ ...given, credentials: await readCredentials(given) })
  } catch (error) {
    throw error instanceof UsageError ? invalid(error.message.replace(/\.$/, '')) : error
  }
}

async function restore(
  given: RestoreCommandOptions,
  file: string | undefined,
  progress: Progress,
  streams: Streams,
): Promise<CommandResult> {
  if ((file === undefined) === (given.undo !== true)) throw new UsageError('restore takes a file, or --undo.')
  const patienceMs = explicitTimeoutOf(given)
  if (file !== undefined) progress.show(`checking ${file}`)
  const { directory } = given
  // `local-data.ts` loads the server's code, which other commands do not need.
  const target: Omit<CopyTarget, 'name' | 'read'> & { readonly isDirect?: boolean } =
    directory === undefined
      ? openCluster(clusterOf(given), patienceMs)
      : await (await import('../../in-process/local-data.ts')).openRestoreTarget(directory)
  const act = async (): Promise<CommandResult> => {
    if (file === undefined) {
      await undoRestore(target.write, meterUndo(progress))
      return { text: 'the restore was undone, and the cluster has no entries', fields: { entries: 0 } }
    }
    const onProgress = meterEntries(progress, 'restored')
    const aheadMs = await target.timeAheadMs?.()
    const isPostgres = await target.isPostgres?.()
    const point = { ...pointOf(given, 'restore it', streams, progress), keepAdmin: given.keepAdmin }
    const run = (report: typeof onProgress) => restoreFile(file, point, target.write, report, aheadMs, isPostgres)
    // A direct restore leaves no partial result to report.
    const fields = await (target.isDirect
      ? run(onProgress)
      : trackRestore('restored', onProgress, run, reportOnSignal(streams)))
    const state = fields.time === undefined ? '' : ` as of ${fields.time.toISOString()}, revision ${fields.revision}`
    const warning = fields.warning === undefined ? '' : `\nwarning: ${fields.warning}`
    return { text: `${entriesText(fields.entries)} restored from ${file}${state}${warning}`, fields }
  }
  return act().finally(target.close)
}
