import { quoted } from '../../../lang/tools/visible.ts'
import { NO_OTHER_CLIENTS } from '../../admin/background.ts'
import type { RecoveryPoint } from '../../admin/backup/recovery.ts'
import { readRevision, trackChange } from '../../admin/partial-change.ts'
import { createBulkRequester, withBulkRunner } from '../../admin/prefix/programs.ts'
import { type PrefixMode, type PrefixRestored, restorePrefixFrom } from '../../admin/prefix/restore.ts'
import { countText, entriesText } from '../../admin/words.ts'
import type { PartialChange } from '../../errors.ts'
import type { LocalData } from '../../in-process/local-data.ts'
import {
  asIncomplete,
  type CommandResult,
  confirm,
  type Progress,
  runAndReport,
  withRevisionBefore,
} from '../command-result.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { reportOnSignal } from '../signals.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'
import { countPrefix, deletePrefix, OWNED_KEYS_MAX, type PrefixExtent } from './delete-prefix.ts'
import { pointOf } from './recovery.ts'
import { withStoredData } from './stored-data.ts'

const PROBLEMS_SHOWN_MAX = 10

export interface RestoreCommandOptions extends SharedOptions, RecoveryPoint {
  readonly keepAdmin?: string
  readonly before?: number
  readonly directory?: string
  readonly check?: boolean
  readonly exact?: boolean
  readonly undo?: boolean
  readonly yes?: boolean
}

/** Implements `restore FILE PREFIX`, which restores only the keys that start with `PREFIX`. */
export async function restorePrefix(
  given: RestoreCommandOptions,
  file: string,
  text: string,
  progress: Progress,
  streams: Streams,
): Promise<CommandResult> {
  const { directory, check = false, exact = false } = given
  if (check && exact) throw new UsageError('--check and --exact cannot be used together.')
  const prefix = checkArgument(text, 'the prefix')
  const timeoutMs = explicitTimeoutOf(given)
  progress.show(`checking ${file}`)
  const onProgress = progress.meter('entry', 'compared')
  const point = pointOf(given, 'restore it', streams, progress)
  const use: Parameters<typeof restorePrefixFrom>[3] = async (act) =>
    directory === undefined
      ? withBulkRunner(clusterOf(given), timeoutMs, act)
      : withStoredData(directory, async (data) => {
          const cluster = await clusterIdOf(data)
          const session = await data.connect()
          const requester = createBulkRequester(session, { timeoutMs }, NO_OTHER_CLIENTS)
          return act({ ...requester, aheadMs: 0, cluster }).finally(() => session.close())
        })
  const found = await restorePrefixFrom(
    file,
    prefix,
    { check, exact, onProgress, ...point },
    use,
    reportOnSignal(streams),
  )
  const isIncomplete =
    found.rejected !== undefined || (!check && found.concurrent + found.kept + found.owned - found.expired > 0)
  const result = { text: describePrefixRestore(found, prefix, { check, exact }), fields: found }
  return withRevisionBefore(isIncomplete ? asIncomplete(result) : result, found.revisionBefore)
}

async function clusterIdOf(data: LocalData): Promise<string | undefined> {
  for await (const { state } of data.backup()) return state?.cluster
  return undefined
}

export function addDeleteCommand(define: Define, streams: Streams): void {
  const description =
    'deletes all entries whose keys start with PREFIX, after showing the count and asking for confirmation'
  define<SharedOptions & { readonly yes?: boolean }>('delete <prefix>', description, async (given, [text = '']) => {
    const prefix = checkArgument(text, 'the prefix')
    if (prefix === '' && given.yes) {
      throw new UsageError(
        '--yes requires a non-empty prefix: an empty prefix, such as an unset variable, matches all keys.',
      )
    }
    const run = (progress: Progress, record: (change: PartialChange) => void) =>
      withBulkRunner(clusterOf(given), explicitTimeoutOf(given), async (runner) => {
        const count = await countPrefix(runner, prefix, progress.meter('entry', 'counted'))
        if (count.entries > 0 && !given.yes) {
          progress.clear()
          const warning = `This deletes ${entriesText(count.entries)} of ${quoted(prefix)}${ownedText(count)}.`
          await confirm(warning, 'delete them', given.json ?? false, streams)
        }
        const revisionBefore = count.entries > 0 ? await readRevision(runner.request) : undefined
        record({ changed: 0, revisionBefore })
        const meter = progress.meter('entry', 'deleted')
        const { entries, ...owned } = await deletePrefix(runner, prefix, count, (changed) => {
          record({ changed, revisionBefore })
          meter(changed, count.entries + count.outside)
        })
        const left = count.entries - entries
        const rest =
          left > 0 ? `; ${entriesText(left)} written, deleted or given owned keys by other clients in the meantime` : ''
        const more = ownedText({ ...owned, example: owned.outside === count.outside ? count.example : undefined })
        const result = {
          text: `${entriesText(entries)} of ${quoted(prefix)} deleted${more}${rest}`,
          fields: { deleted: entries, ...(more !== '' && owned) },
        }
        return withRevisionBefore(result, revisionBefore)
      })
    return runAndReport(given, streams, (progress) =>
      trackChange('deleted', (record) => run(progress, record), reportOnSignal(streams)),
    )
  }).option('--yes', 'do not ask for confirmation')
}

/**
 * Describes the additional keys that are deleted along with their owners, e.g. ", and 3 owned keys outside the prefix".
 * Returns an empty string if there are none.
 */
function ownedText({
  outside,
  largeOwners,
  example,
}: Omit<PrefixExtent, 'entries'> & { readonly example: string | undefined }): string {
  const sample = example === undefined ? '' : `, such as ${quoted(example)}`
  const parts = [
    ...(outside > 0 ? [`${countText(outside, 'owned key')} outside the prefix${sample}`] : []),
    ...largeOwners.map((key) => `the more than ${countText(OWNED_KEYS_MAX, 'key')} that ${quoted(key)} owns`),
  ]
  return parts.map((part) => `, and ${part}`).join('')
}

function describePrefixRestore(
  { saved, missing, different, added, owned, written, kept, concurrent, time, revision, rejected = [] }: PrefixRestored,
  prefix: string,
  { check, exact }: PrefixMode,
): string {
  const name = quoted(prefix)
  const since = time.toISOString() + (revision === undefined ? '' : `, revision ${revision}`)
  if (saved === 0 && written + kept + concurrent === 0) {
    const present = `the cluster contains ${entriesText(added)} with this prefix`
    return `nothing to restore: the backup of ${since} contains no entries of ${name}, and ${present}; check the prefix and the file`
  }
  const others = `${entriesText(different)} different, ${entriesText(added)} added since`
  const ownerless =
    owned > 0
      ? [`${countText(owned, 'owned key')} cannot be restored, because the owner is missing or cannot be used`]
      : []
  if (check) {
    const compared = `${name}, compared with the backup of ${since}: ${entriesText(missing)} missing, ${others}`
    return [compared, ...ownerless].join('; ')
  }
  const left = exact ? 0 : missing - written - rejected.length
  const parts = [
    `${entriesText(written)} of ${name} ${exact ? 'restored, replaced or deleted' : 'restored'} as of ${since}`,
    ...(left > 0 ? [`${entriesText(left)} written concurrently by other clients and left unchanged`] : []),
    ...(kept > 0 ? [`${entriesText(kept)} left unchanged because of owned keys or a missing owner`] : []),
    ...(exact || different + added === 0 ? [] : [`${others}, and left as they are; --exact replaces and deletes them`]),
    ...ownerless,
    ...(rejected.length > 0 ? [`${entriesText(rejected.length)} rejected by an index`] : []),
  ]
  const problems = rejected.slice(0, PROBLEMS_SHOWN_MAX).map(({ problem }) => problem)
  const text = [parts.join('; '), ...problems].join('\n  ')
  if (concurrent === 0) return text
  const risk = `other clients wrote ${entriesText(concurrent)} during the restore, so the result may be a state that never existed`
  return `${text}\nwarning: ${risk}; stop those clients, and repeat the command`
}
