import { quoted } from '../../../lang/tools/visible.ts'
import type { BackupFile } from '../../admin/backup/reader.ts'
import { allChanges, openBackupAt, type RecoveryPoint } from '../../admin/backup/recovery.ts'
import { recordedTimes } from '../../admin/backup/series.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue } from '../../json/value.ts'
import { NULL_VALUE } from '../../wire/parts.ts'
import { reportCommandFailure } from '../output.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'

const REVISION = /^\d{1,15}$/
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/

export const AT_OPTION = [
  '--at <point>',
  'use the state at this time, such as 2026-12-28T14:02:59Z, or at this revision',
  parsePoint,
] as const

/** A time needs a zone, because a wrong guess would select a state that is hours away. */
function parsePoint(text: string): Date | number {
  if (REVISION.test(text)) return Number(text)
  const [day = '', time] = [TIME.exec(text)?.[1], new Date(text)]
  // `Date` accepts days such as February 30.
  if (time.toJSON() !== null && new Date(day).toJSON()?.startsWith(day)) return time
  throw new UsageError(
    `--at takes a revision, or a time with a zone such as 2026-12-28T14:02:59Z, not ${quoted(text)}.`,
  )
}

/** Opens the backup that `--from` names while `act` runs. For a directory, prints which state was selected. */
export async function withBackup<T>(
  path: string,
  point: RecoveryPoint,
  { stderr }: Streams,
  act: (backup: BackupFile) => Promise<T>,
): Promise<T> {
  const backup = await openBackupAt(path, point)
  const { recovered } = backup
  if (recovered) stderr.write(`as of ${recovered.time.toISOString()}, revision ${recovered.revision}\n`)
  return act(backup).finally(backup.close)
}

export function addChangesCommand(define: Define, streams: Streams): void {
  const description = 'lists the changes to a key that a continuous backup has recorded'
  define<SharedOptions & { readonly from: string }>('changes <key>', description, ({ from, json }, [key = '']) =>
    printChanges(from, checkArgument(key, 'the key'), json, streams).catch((error: unknown) =>
      reportCommandFailure(error, json, streams),
    ),
  ).requiredOption('--from <directory>', 'the directory of the backups')
}

async function printChanges(
  directory: string,
  key: string,
  json: boolean | undefined,
  { stdout }: Streams,
): Promise<0> {
  const problems = recordedTimes(directory).length === 0 ? [`${directory} contains no backups`] : []
  /** The last revision printed for each cluster. The files after consecutive backups overlap. */
  const printed = new Map<string, number>()
  for await (const found of allChanges(directory)) {
    if (found instanceof DecreeError) {
      problems.push(found.message)
      continue
    }
    const { head, reader } = found
    for (const { changes, timeMs, merged } of reader.batches()) {
      const { revision = 0, value } = changes.findLast((change) => change.key === key) ?? {}
      if (revision <= (printed.get(head.cluster) ?? 0)) continue
      printed.set(head.cluster, revision)
      const [time, text] = [new Date(timeMs).toISOString(), formatValue(value ?? NULL_VALUE, 'compact')]
      stdout.write(
        json
          ? `{"time":"${time}","revision":${revision},"merged":${merged},"value":${text}}\n`
          : `${time}${merged ? ' or earlier' : ''}  revision ${revision}  ${value === undefined ? 'deleted' : text}\n`,
      )
    }
    if (reader.problem !== undefined) problems.push(reader.problem)
  }
  if (problems.length > 0) throw invalid(problems.join('\n'))
  return 0
}
