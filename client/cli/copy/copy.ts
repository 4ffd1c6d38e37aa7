import { createHash } from 'node:crypto'
import { isCounter, isIndexEntry } from '../../../lang/indexes/catalog.ts'
import { BEING_DELETED_EXPIRY } from '../../../lang/keys.ts'
import type { BackupEntry, BackupPiece, BackupState } from '../../../proto/gen/decree/v1/store.ts'
import { MODULE_KEY_PREFIX, SYNTAX_MARKERS } from '../../../proto/wire/entries-format.ts'
import type { CopyTarget, DataSource } from '../../admin/backup/copy-target.ts'
import { flattenChunks, mergeJoin } from '../../admin/backup/entries.ts'
import { ACCESS_KEY, formatEntry } from '../../admin/backup/format.ts'
import {
  checkFitsPostgres,
  type OnEntries,
  RESTORE_TIMEOUT_MS,
  restoreBackup,
  undoRestore,
} from '../../admin/backup/restore.ts'
import { type ReportOnExit, trackRestore } from '../../admin/partial-change.ts'
import { entriesText } from '../../admin/words.ts'
import { VARIABLES, variable } from '../../environment.ts'
import { DecreeError } from '../../errors.ts'
import { asString } from '../../wire/parts.ts'
import { type CommandResult, meterEntries, meterUndo, type Progress, runAndReport } from '../command-result.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { reportOnSignal } from '../signals.ts'
import { UsageError } from '../usage.ts'
import { openCopyTarget, openSource } from './place.ts'

interface CopyCommandOptions extends SharedOptions {
  readonly undo?: boolean
}

interface CopiedSnapshot {
  readonly revision: number
  readonly entries: number
  /** Two expiry times count as equal if they are at most this many ms apart. Default: 0. */
  readonly driftMsMax?: number
}

export function addCopyCommand(define: Define, streams: Streams): void {
  const description = 'copies all entries to an empty target, or resumes a copy, and verifies the result'
  define<CopyCommandOptions>('copy', description, async (given, places) => {
    const [from, to] = resolveSourceAndTarget(places)
    return runAndReport(given, streams, (progress) => run(given, from, to, progress, reportOnSignal(streams)))
  })
    .argument(
      '[from]',
      `the source: comma-separated node addresses, a PostgreSQL or etcd URL, or an openLocal data directory (default: ${VARIABLES.copyFrom})`,
    )
    .argument('[to]', `the target, in any of those forms except etcd (default: ${VARIABLES.copyTo})`)
    .option('--undo', 'delete what an unfinished copy has written to the target')
}

/**
 * Returns the source and target of the copy. Either can come from an environment variable. That keeps passwords off the
 * command line, where other users of the machine could see them.
 */
function resolveSourceAndTarget(args: readonly string[]): readonly [from: string, to: string] {
  const given = [...args]
  const hasBoth = given.length === 2
  const from = (hasBoth ? undefined : variable('copyFrom')) ?? given.shift()
  const to = (hasBoth ? undefined : variable('copyTo')) ?? given.shift()
  if (from !== undefined && to !== undefined && given.length === 0) return [from, to]
  const { copyFrom, copyTo } = VARIABLES
  throw new UsageError(
    `copy requires a source and a target: specify each as an argument or in the environment (${copyFrom}, ${copyTo}).`,
  )
}

async function run(
  given: CopyCommandOptions,
  from: string,
  to: string,
  progress: Progress,
  reportOnExit: ReportOnExit,
): Promise<CommandResult> {
  const patienceMs = explicitTimeoutOf(given) ?? RESTORE_TIMEOUT_MS
  const { credentials } = clusterOf(given)
  const target = await openCopyTarget(to, credentials, patienceMs)
  const act = async (): Promise<CommandResult> => {
    if (given.undo) {
      await undoRestore(target.write, meterUndo(progress))
      return { text: `the copy was undone, and ${target.name} has no entries`, fields: { entries: 0 } }
    }
    const source = await openSource(from, credentials, patienceMs)
    return copy(source, target, progress, reportOnExit).finally(source.close)
  }
  return act().finally(target.close)
}

/** Copies all entries and verifies the result. Throws a DecreeError if either step fails. */
export async function copy(
  source: DataSource,
  target: CopyTarget,
  progress: Progress,
  reportOnExit?: ReportOnExit,
): Promise<CommandResult> {
  const copied = await trackRestore(
    'copied',
    meterEntries(progress, 'copied'),
    (report) => copyEntries(source, target, report),
    reportOnExit,
  )
  const { entries, revision, timeMs } = copied
  const { changed, wrong } = await verifyCopy(source, target, copied, meterEntries(progress, 'compared'))
  if (wrong !== null) {
    const remedy = `delete the data of ${target.name} and copy again`
    throw new DecreeError('internal', `verification failed: ${JSON.stringify(wrong)} differs; ${remedy}`)
  }
  const time = new Date(timeMs).toISOString()
  if (changed > 0) {
    const what = `the copy has ${entriesText(entries)} as of ${time}, but the source and the target now differ in ${entriesText(changed)}`
    const remedy = 'for a complete copy, stop the applications that write, and copy to an empty target'
    throw new DecreeError('conflict', `${what}; ${remedy}`)
  }
  return {
    text: `${entriesText(entries)} copied from ${source.name} to ${target.name} as of ${time}, and compared`,
    fields: { entries, revision, time },
  }
}

/**
 * Starts reading a snapshot of a store. The entries are in key order and can be iterated only once. Throws a
 * DecreeError if the store cannot be read.
 */
async function openSnapshot(store: DataSource) {
  const chunks = store.read()[Symbol.asyncIterator]()
  const first = await chunks.next()
  const state = first.done ? undefined : first.value.state
  if (state === undefined) throw new DecreeError('protocol_error', `${store.name} sent entries without their state`)
  return { state, chunks: { [Symbol.asyncIterator]: () => chunks } }
}

async function* entriesIn(chunks: AsyncIterable<BackupPiece>): AsyncGenerator<readonly BackupEntry[]> {
  for await (const { entries } of chunks) yield entries
}

/**
 * Copies a snapshot of `from` into `to`, and returns the snapshot's metadata. The target must be empty, unless this
 * call resumes an interrupted copy of the same snapshot. Throws a DecreeError if the copy fails.
 */
export async function copyEntries(
  from: DataSource,
  to: CopyTarget,
  onProgress: OnEntries,
): Promise<BackupState & CopiedSnapshot> {
  if (await to.isPostgres?.()) await checkFitsPostgres(entriesIn(from.read()))
  const sourceAheadMs = (await from.timeAheadMs?.()) ?? 0
  const { state, chunks } = await openSnapshot(from)
  const read = () => entriesIn(chunks)
  // Fingerprint the snapshot, so that an interrupted copy can resume only if the source is unchanged.
  const lineage = state.epochs?.epochs.at(-1)?.id ?? state.cluster
  const hash = createHash('sha256').update(JSON.stringify([lineage, state.revision, state.entries]))
  const backup = { head: state, trailer: { entries: state.entries, sha256: hash.digest('hex') }, read }
  const targetAheadMs = (await to.timeAheadMs?.()) ?? 0
  await restoreBackup(backup, to.write, onProgress, targetAheadMs)
  // Each cluster's clock can be ahead of real time, and expiry times are adjusted for that offset. The offset gradually
  // shrinks, so `verifyCopy` must allow for some drift when it compares expiry times.
  return { ...state, driftMsMax: Math.max(sourceAheadMs, targetAheadMs) }
}

/**
 * Verifies a copy by comparing all entries in the source and the target. `copied` describes the snapshot that was
 * copied. Throws a DecreeError on failure.
 *
 * The result includes:
 * - `changed`: the number of entries written or deleted in either store since the snapshot. Expiry does not count,
 *   because both stores delete the same keys, although not at the same moment.
 * - `wrong`: the first key that differs for any other reason, or null if there is none.
 */
export async function verifyCopy(
  from: DataSource,
  to: CopyTarget,
  copied: CopiedSnapshot,
  onProgress: OnEntries,
): Promise<{ readonly changed: number; readonly wrong: string | null }> {
  const beganMs = Date.now()
  const [source, target] = await Promise.all([openSnapshot(from), openSnapshot(to)])
  const hasChanged = source.state.revision > copied.revision
  const openedMs = Date.now()
  const latestMs = Math.max(openedMs, source.state.timeMs, target.state.timeMs)
  const hasExpired = (entry: BackupEntry | undefined): boolean => {
    // An entry that has been renewed since the copy may have been renewed again while the snapshots were opening.
    const mayBeRenewed = from.renewsSilently === true || (entry?.revision ?? 0) > copied.revision
    const nowMs = Math.max(mayBeRenewed ? beganMs : openedMs, source.state.timeMs)
    return entry !== undefined && entry.expiresMs > 0 && entry.expiresMs <= nowMs
  }
  let compared = 0
  const expired = new Set<string>()
  /** For each owner, the number of its keys that only one store has. */
  const missingByOwner = new Map<string, number>()
  const inRecords = { changed: 0, wrong: null as string | null }
  const inIndexes = { ...inRecords }
  const entriesOf = ({ chunks }: typeof source) => flattenChunks(chunks, ({ entries }) => entries)
  for await (const [a, b] of mergeJoin(entriesOf(source), entriesOf(target))) {
    compared += 1
    if (compared % ENTRIES_PER_PROGRESS_REPORT === 0) onProgress({ entries: compared, all: copied.entries })
    if (isCopied(a, b, from, copied) && a?.expiresMs !== BEING_DELETED_EXPIRY) continue
    const { key = '', owner = '' } = a ?? b ?? {}
    const isExplained =
      hasChanged ||
      (b?.revision ?? 0) > copied.revision ||
      [a, b].some((entry) => entry?.expiresMs && entry.expiresMs <= latestMs)
    if ([a, b].every((entry) => entry === undefined || hasExpired(entry))) expired.add(key)
    else if (owner !== '' && !(a && b)) missingByOwner.set(owner, (missingByOwner.get(owner) ?? 0) + 1)
    else {
      const differences = isIndexEntry(key) ? inIndexes : inRecords
      if (isExplained) differences.changed += 1
      else differences.wrong ??= key
    }
  }
  for (const [owner, count] of missingByOwner) if (!expired.has(owner)) inRecords.changed += count
  // A record that has expired or changed in one store also explains a difference in the indexes.
  return inRecords.changed + expired.size > 0 || inRecords.wrong !== null ? inRecords : inIndexes
}

/** The keys of the hidden entries that store access tokens or mark a feature as used. */
const UNCOMPARED_KEYS: ReadonlySet<string> = new Set([
  ACCESS_KEY,
  `${MODULE_KEY_PREFIX} grants`,
  ...SYNTAX_MARKERS.keys(),
])

function isCopied(
  entry: BackupEntry | undefined,
  copy: BackupEntry | undefined,
  from: DataSource,
  { revision, driftMsMax = 0 }: CopiedSnapshot,
): boolean {
  // Access tokens can differ even after a correct copy: the target may have kept its own tokens, or stored the copied
  // ones at a new revision. Just check that the source's tokens have not changed since the snapshot.
  if (UNCOMPARED_KEYS.has((entry ?? copy)?.key ?? '')) return (entry?.revision ?? 0) <= revision
  // If a record expires in both stores, each rewrites the counter at one of its own revisions.
  if (isCounter(entry?.key ?? '')) return asString(entry?.value) === asString(copy?.value)
  return (
    entry !== undefined &&
    copy !== undefined &&
    formatEntry(normalizeForComparison(entry, copy, from, driftMsMax)) === formatEntry(copy)
  )
}

/** Adjusts the source entry so that harmless differences between `entry` and `copy` do not fail the comparison. */
function normalizeForComparison(
  entry: BackupEntry,
  copy: BackupEntry,
  { renewsSilently }: DataSource,
  driftMsMax: number,
): BackupEntry {
  const bothExpire = entry.expiresMs > 0 && copy.expiresMs > 0
  const isSameExpiry = bothExpire && (renewsSilently || Math.abs(entry.expiresMs - copy.expiresMs) <= driftMsMax)
  return {
    ...entry,
    expiresMs: isSameExpiry ? copy.expiresMs : entry.expiresMs,
    // Ignore the `created` field if the copy lacks it. The PostgreSQL backend does not store this field.
    created: copy.created === 0 ? 0 : entry.created,
  }
}

/** `onProgress` is called each time this many entries have been compared. */
const ENTRIES_PER_PROGRESS_REPORT = 1_000
