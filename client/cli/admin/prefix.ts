import { quoted } from '../../../lang/tools/visible.ts'
import { countPrefix, deletePrefix } from '../../admin/prefix/delete.ts'
import { gently, withPrograms } from '../../admin/prefix/programs.ts'
import { type PrefixMode, type PrefixRestored, restorePrefixFrom } from '../../admin/prefix/restore.ts'
import { entriesText } from '../../admin/words.ts'
import { confirm, type Done, type Progress, tellDone } from '../done.ts'
import { clusterOf, type Define, patienceOf, type SharedOptions, type Streams } from '../given.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'
import { withStoredData } from './stored-data.ts'

/** The options of `restore`. */
export interface RestoreGiven extends SharedOptions {
  readonly directory?: string
  readonly check?: boolean
  readonly exact?: boolean
  readonly undo?: boolean
}

/** `restore FILE PREFIX`. */
export async function restorePrefix(
  given: RestoreGiven,
  file: string,
  text: string,
  progress: Progress,
): Promise<Done> {
  const { directory, check = false, exact = false } = given
  if (check && exact) throw new UsageError('--check and --exact exclude each other.')
  const prefix = checkArgument(text, 'the prefix')
  const timeoutMs = patienceOf(given)
  progress.show(`checking ${file}`)
  const onProgress = (compared: number) => progress.show(`${entriesText(compared)} compared`)
  const found = await restorePrefixFrom(file, prefix, { check, exact, onProgress }, async (act) =>
    directory === undefined
      ? withPrograms(clusterOf(given), timeoutMs, act)
      : withStoredData(directory, async (data) => {
          const session = await data.connect()
          return act({ request: gently(session, { timeoutMs }), aheadMs: 0 }).finally(() => session.close())
        }),
  )
  return { text: sentenceOf(found, prefix, { check, exact }), fields: found }
}

export function addDeleteCommand(define: Define, streams: Streams): void {
  const description = 'deletes all entries whose keys start with PREFIX, after it has told how many they are'
  define<SharedOptions & { readonly yes?: boolean }>('delete <prefix>', description, async (given, [text = '']) => {
    const prefix = checkArgument(text, 'the prefix')
    if (prefix === '' && given.yes) {
      throw new UsageError(
        '--yes needs a prefix that is not empty: an empty one, as of an unset variable, is all keys.',
      )
    }
    return tellDone(given, streams, (progress) =>
      withPrograms(clusterOf(given), patienceOf(given), async ({ request }) => {
        const count = await countPrefix(request, prefix)
        const { entries } = count
        const name = `${entriesText(entries)} of ${quoted(prefix)}`
        if (entries > 0 && !given.yes) {
          progress.clear()
          await confirm(`This deletes ${name}.`, 'delete them', given.json ?? false, streams)
        }
        const deleted = await deletePrefix(request, prefix, count, (now) =>
          progress.show(`${entriesText(now)} deleted`),
        )
        const left = entries - deleted
        const rest = left > 0 ? `; ${entriesText(left)} written or deleted by others meanwhile` : ''
        return { text: `${entriesText(deleted)} of ${quoted(prefix)} deleted${rest}`, fields: { deleted } }
      }),
    )
  }).option('--yes', 'do not ask')
}

function sentenceOf(
  { missing, different, added, owned, written, time }: PrefixRestored,
  prefix: string,
  { check, exact }: PrefixMode,
): string {
  const [name, since] = [quoted(prefix), time.toISOString()]
  const others = `${entriesText(different)} different, ${entriesText(added)} added since`
  const ended = owned > 0 ? [`${entriesText(owned)} that ended with other keys, and not restored`] : []
  if (check) {
    const compared = `${name}, compared with the backup of ${since}: ${entriesText(missing)} missing, ${others}`
    return [compared, ...ended].join('; ')
  }
  const left = missing + (exact ? different + added : 0) - written
  const parts = [
    `${entriesText(written)} of ${name} ${exact ? 'restored, replaced or deleted' : 'restored'} as of ${since}`,
    ...(left > 0 ? [`${entriesText(left)} written by others meanwhile, and left as they are`] : []),
    ...(exact || different + added === 0 ? [] : [`${others}, and left as they are; --exact replaces and deletes them`]),
    ...ended,
  ]
  return parts.join('; ')
}
