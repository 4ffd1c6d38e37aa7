import { closeSync, openSync, realpathSync, writeFileSync } from 'node:fs'
import { zoneProblem } from '../../../lang/builtins/time-zones.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import { formatCount } from '../../../proto/util/number-text.ts'
import { ARCHIVES_PREFIX } from '../../../proto/wire/modules.ts'
import { accessOf, type ClusterConnection, diagnose } from '../../admin/diagnosis.ts'
import { describePartialChange, readRevision } from '../../admin/partial-change.ts'
import { systemReason } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { Database } from '../../database.ts'
import { DecreeError } from '../../errors.ts'
import { load } from '../../load/load.ts'
import type { LoadProgress } from '../../load/options.ts'
import { createRequester } from '../../program/requests.ts'
import type { Input } from '../../value.ts'
import { createProgress, NO_PROGRESS, withRevisionBefore } from '../command-result.ts'
import type { Connect } from '../connect-with-progress.ts'
import { reportCommandFailure } from '../output.ts'
import type { Streams } from '../shared-options.ts'
import { reportOnSignal } from '../signals.ts'
import { UsageError } from '../usage.ts'
import { type Convert, checkDeployedKeys } from './declared.ts'
import type { ImportCommandOptions, ReadOptions } from './options.ts'
import { PROGRESS_PREFIX, withRemedy } from './record.ts'
import { SEEN_KEYS_MAX, SeenKeys } from './seen-keys.ts'
import { createSource, type Origin, type Source } from './source.ts'

interface ImportOptions extends Pick<ImportCommandOptions, 'rejects' | 'resume' | 'json'> {
  readonly reading: ReadOptions
  readonly prefix: string
  /** Builds and checks entries by a module. By default, they are only compared with the deployed modules. */
  readonly convert?: Convert | undefined
  /** The timeout per transaction. */
  readonly timeoutMs: number
}

/**
 * Imports files. Returns the exit status: 0 if every line was imported. If the arguments are invalid, throws
 * `UsageError` before writing anything.
 */
export async function importFiles(
  files: readonly string[],
  options: ImportOptions,
  connect: Connect,
  { stdin, stdout, stderr }: Streams,
): Promise<0 | 1> {
  const { timeZone } = options.reading
  const problem = timeZone === undefined ? undefined : zoneProblem(timeZone)
  if (problem !== undefined) throw new UsageError(`--time-zone: ${problem}.`)
  const source = createSource(files, stdin, options.reading)
  const { resume, rejects } = options
  if (resume && !source.isRepeatable) {
    throw new UsageError('--resume needs files, because standard input cannot be read a second time.')
  }
  if (rejects !== undefined && files.some((file) => resolveSymlinks(file) === resolveSymlinks(rejects))) {
    throw new UsageError(`--rejects would overwrite ${rejects}, which is an input file; specify another file.`)
  }
  const progress = options.json ? NO_PROGRESS : createProgress(stderr)
  const notify = (line: string) => {
    progress.clear()
    stderr.write(`${escapeInvisible(line)}\n`)
  }
  const known = source.isRepeatable
    ? await source.check(options.prefix, () => progress.show('checking the files'))
    : undefined
  progress.clear()
  let connection: ClusterConnection | undefined
  try {
    connection = await connect(true)
    const progressKey = known && `${PROGRESS_PREFIX}${known.hash.slice(0, 16)}`
    if (progressKey !== undefined) await beginProgress(new Database(connection.session), progressKey, options, notify)
    const allowsUnreadable = options.reading.allow?.includes('unreadable') ?? false
    const convert = options.convert ?? (await checkDeployedKeys(accessOf(connection), allowsUnreadable, notify))
    const send = createRequester(connection.session)
    const revisionBefore = await readRevision((program) => send(program, { timeoutMs: options.timeoutMs }))
    const meter = progress.meter('entry', 'imported')
    let changed = 0
    const release = reportOnSignal({ stderr })(() =>
      describePartialChange('imported', { changed, revisionBefore }, true),
    )
    const result = await transfer(
      connection,
      source,
      progressKey,
      { ...options, convert },
      {
        notify,
        onStored: (entries) => {
          changed = entries
          meter(entries, known && { share: source.bytes / known.bytes })
        },
      },
    ).finally(release)
    progress.clear()
    const { error, rejected } = result
    const summary = { text: resultText(result), fields: resultFields(result) }
    const mayHaveWritten = result.stored > 0 || (error instanceof DecreeError && error.outcome === 'unknown')
    const { text, fields } = withRevisionBefore(summary, mayHaveWritten ? revisionBefore : undefined)
    if (options.json) stdout.write(`${JSON.stringify(fields)}\n`)
    else if (error === null) stdout.write(`${text}\n`)
    else notify(text)
    return error === null && rejected === 0 ? 0 : 1
  } catch (thrown) {
    if (thrown instanceof UsageError) throw thrown
    const error = connection === undefined ? DecreeError.from(thrown) : await diagnose(thrown, connection)
    progress.clear()
    return reportCommandFailure(error, options.json, { stdout, stderr })
  } finally {
    connection?.session.close()
  }
}

/** Resolves symbolic links. Returns the path unchanged if the file does not exist. */
function resolveSymlinks(file: string): string {
  try {
    return realpathSync(file)
  } catch {
    return file
  }
}

/**
 * Looks for the saved progress of an interrupted import. With `--resume`, throws `UsageError` if there is none. Without
 * `--resume`, deletes any saved progress so that the import starts over.
 */
async function beginProgress(
  db: Database,
  key: string,
  { resume, timeoutMs }: ImportOptions,
  notify: (line: string) => void,
): Promise<void> {
  const isInterrupted = (await db.get(key, { timeoutMs })) !== null
  if (resume && !isInterrupted) {
    const causes = 'the previous import completed, wrote nothing, or used different files or options'
    throw new UsageError(`there is no import to continue: ${causes}. Without --resume, everything is imported.`)
  }
  if (resume || !isInterrupted) return
  notify('An earlier import of the same files was interrupted. Starting over; --resume would continue it.')
  await db.delete(key, { timeoutMs })
}

/**
 * Copies the entries from `source` into the cluster. If the copy fails, the result's `error` field holds the cause.
 * `onStored` receives the number of entries stored so far.
 */
async function transfer(
  connection: ClusterConnection,
  source: Source,
  progressKey: string | undefined,
  { prefix, convert, timeoutMs, reading, rejects: file }: ImportOptions,
  { notify, onStored }: { readonly notify: (line: string) => void; readonly onStored: (entries: number) => void },
): Promise<ImportResult> {
  const rejects = createRejectLog(notify, file)
  const beganMs = performance.now()
  let now: LoadProgress = { stored: 0, resumed: 0, rejected: 0 }
  let expired = 0
  let error: Error | null = null
  const seen = new SeenKeys()
  let overwritten = 0
  async function* entries() {
    for await (const entry of source.entries(prefix, rejects.add, notify, convert)) {
      const [key, value, origin, expiresMs] = entry
      const isRepeated = (expiresMs === null || expiresMs > Date.now()) && seen.repeats(key)
      if (isRepeated && !reading.allow?.includes('repeats')) {
        rejects.add(origin, withRemedy(`the key ${quoted(key)} is repeated`, 'repeats'))
        continue
      }
      if (isRepeated) overwritten += 1
      if (key.startsWith(ARCHIVES_PREFIX)) await protectArchive(new Database(connection.session), key, value, timeoutMs)
      yield entry
    }
  }
  try {
    await load(createRequester(connection.session), entries(), {
      timeoutMs,
      progressKey,
      onProgress: (latest) => {
        now = latest
        onStored(now.stored)
      },
      onRejected: ({ message }, [, , origin]) => rejects.add(origin as Origin, message),
      expiresMs: ([, , , expiresMs]) => expiresMs as number | null,
      onExpired: (count) => {
        expired += count
      },
    })
  } catch (thrown) {
    error = thrown instanceof UsageError ? thrown : await diagnose(thrown, connection)
  }
  if (expired > 0) notify(`${formatCount(expired)} expired ${expired === 1 ? 'entry was' : 'entries were'} left out`)
  if (seen.isIncomplete)
    notify(`warning: only the first ${formatCount(SEEN_KEYS_MAX)} keys were checked for repetitions`)
  const rejected = rejects.end()
  const { stored, resumed } = now
  const seconds = (performance.now() - beganMs) / 1_000
  return { stored, resumed, rejected, overwritten, seconds, error, isResumable: progressKey !== undefined }
}

/** An earlier record of an archive could agree with a restored PostgreSQL, and hide the loss of the later batches. */
async function protectArchive(db: Database, key: string, value: Input, timeoutMs: number): Promise<void> {
  const differs = await db.run('return exists $key && (get $key) != $value;', { key, value }, { timeoutMs })
  if (differs.value)
    throw invalid(`${quoted(key)} shows which records have been archived, so import cannot change it; remove that line`)
}

interface ImportResult extends LoadProgress {
  /** The number of entries that a later entry of the input has replaced. */
  readonly overwritten: number
  readonly seconds: number
  /** The error that stopped the import, or null on success. */
  readonly error: Error | null
  readonly isResumable: boolean
}

function resultText({ stored, resumed, rejected, overwritten, seconds, error, isResumable }: ImportResult): string {
  if (error !== null) {
    const remedy = isResumable && stored > 0 ? '; the same command with --resume continues after them' : ''
    return `error: ${error.message.replace(/\.$/, '')}. ${formatCount(stored)} entries are stored${remedy}.`
  }
  const earlier = resumed === 0 ? '' : `, ${formatCount(resumed)} of them earlier`
  const others =
    rejected === 0 ? '' : `; ${formatCount(rejected)} ${rejected === 1 ? 'line was' : 'lines were'} rejected`
  const lost = overwritten === 0 ? '' : `; ${formatCount(overwritten)} overwrote an earlier entry of the input`
  return `imported ${formatCount(stored)} entries in ${seconds.toFixed(1)} s${earlier}${lost}${others}`
}

function resultFields({ stored, resumed, rejected, overwritten, error }: ImportResult): object {
  const numbers = { stored, resumed, rejected, ...(overwritten > 0 && { overwritten }) }
  if (error === null) return { status: 'imported', ...numbers }
  const { code, outcome } = error instanceof DecreeError ? error : { code: 'invalid_argument', outcome: 'unknown' }
  return { status: 'error', code, message: error.message, outcome, ...numbers }
}

/** The maximum number of rejected lines that are reported individually. */
const SHOWN_MAX = 20
/** The maximum number of distinct reasons listed in the summary of rejected lines. */
const REASONS_MAX = 10

/**
 * Creates a log for input lines that could not be imported. The lines are reported to the user through `notify`. If
 * `file` is given, they are also saved there as UTF-8. Throws `UsageError` if the file cannot be written.
 */
function createRejectLog(notify: (line: string) => void, file: string | undefined) {
  const trying = <T>(act: () => T): T => {
    try {
      return act()
    } catch (error) {
      throw new UsageError(`--rejects: ${file} cannot be written: ${systemReason(error)}.`)
    }
  }
  const descriptor = file === undefined ? null : trying(() => openSync(file, 'w'))
  let count = 0
  let lastHead = ''
  /** Counts the rejected lines that were not reported individually, grouped by rejection reason. */
  const others = new Map<string, number>()
  return {
    /**
     * Records a rejected line. For CSV and TSV input, the header row is copied to the rejects file before the first
     * rejected row, so that the file is a valid table. Throws `UsageError` if the disk is full.
     */
    add({ name, found: { line, raw }, head }: Origin, why: string): void {
      count += 1
      if (count <= SHOWN_MAX) notify(`${name}:${line}: ${why}`)
      else {
        const reason = why.replace(/"(?:[^"\\]|\\.)*"|\d[\d.,]*/g, '…')
        const kept = others.has(reason) || others.size < REASONS_MAX ? reason : 'other reasons'
        others.set(kept, (others.get(kept) ?? 0) + 1)
      }
      if (descriptor === null) return
      const text = `${head === lastHead ? '' : `${head}\n`}${raw()}\n`
      trying(() => writeFileSync(descriptor, text))
      lastHead = head
    },
    /**
     * Closes the log, and prints a summary of any rejected lines that were not reported individually. Returns the total
     * number of rejected lines.
     */
    end(): number {
      for (const [reason, more] of others) notify(`${formatCount(more)} more lines: ${reason}`)
      if (descriptor !== null) closeSync(descriptor)
      return count
    },
  }
}
