import { once } from 'node:events'
import { basename } from 'node:path'
import { quoted } from '../../../lang/tools/visible.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import type { ChangeBatch, Coverage } from '../../admin/backup/change-file.ts'
import { type Chain, type Directory, readDirectory } from '../../admin/backup/directory.ts'
import { describeDirectory, findEnd, periodText, pointText } from '../../admin/backup/periods.ts'
import { distanceFrom } from '../../admin/backup/selection.ts'
import { ChangeSorter } from '../../admin/change-sorter.ts'
import { invalid } from '../../arguments.ts'
import { formatValue } from '../../json/value.ts'
import { NULL_VALUE } from '../../wire/parts.ts'
import { INCOMPLETE_STATUS } from '../command-result.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { parsePoint } from './point.ts'

const REVISION_DIGITS = String(Number.MAX_SAFE_INTEGER).length

interface ListOptions extends SharedOptions {
  readonly verify?: boolean
}

interface ChangesOptions extends SharedOptions {
  readonly from: string
  readonly prefix?: boolean
  readonly since?: Date | number
}

/** Registers the `backups` and `changes` commands. */
export function addBackupListings(define: Define, streams: Streams): void {
  const backups = 'lists the backups in a directory, the periods that they can restore, and the gaps'
  define<ListOptions>('backups <directory>', backups, (given, [path = '']) =>
    printBackups(path, given, streams),
  ).option('--verify', 'also read every full backup to its end')
  const changes = 'lists the changes to a key or prefix that a continuous backup has recorded'
  define<ChangesOptions>('changes <key>', changes, (given, [key = '']) =>
    printChanges(checkArgument(key, 'the key'), given, streams),
  )
    .requiredOption('--from <directory>', 'the directory of the backups')
    .option('--prefix', 'include all keys that start with KEY')
    .option('--since <point>', 'begin at this time or revision', (text) => parsePoint(text, '--since'))
}

async function readBackups(path: string, verify = false): Promise<Directory> {
  const directory = await readDirectory(path, () => verify)
  if (directory.chains.length + directory.unusable.length === 0) throw invalid(`${path} contains no backups`)
  return directory
}

async function printBackups(path: string, { verify, json }: ListOptions, { stdout, stderr }: Streams): Promise<0 | 1> {
  const directory = await readBackups(path, verify)
  const { periods, ...found } = await describeDirectory(directory)
  const end = await findEnd(directory)
  const problems = [...new Set(found.problems.concat(end?.problem ?? []))]
  const histories = [...new Set(periods.map(({ history }) => history))]
  if (json) {
    const pointOf = ({ revision, timeMs }: Coverage) => ({ revision, time: new Date(timeMs) })
    const fields = {
      status: problems.length === 0 ? 'done' : 'damaged',
      backups: directory.chains.map(({ path: file, origin, history }) => ({
        file,
        cluster: origin.cluster,
        history: histories.indexOf(history) + 1,
        ...pointOf(origin),
      })),
      periods: periods.map((period) => ({
        ...period,
        history: histories.indexOf(period.history) + 1,
        from: pointOf(period.from),
        to: pointOf(period.to),
      })),
      problems,
    }
    stdout.write(`${JSON.stringify(fields)}\n`)
  } else {
    const print = (label: string, text: string) => stdout.write(`${label.padEnd(13)}${text}\n`)
    const listed = new Set<string>()
    for (const history of histories) {
      const chains = directory.chains.filter((chain) => chain.history === history)
      const cluster = chains[0]?.origin.cluster ?? ''
      print('cluster', listed.has(cluster) ? `${cluster}, after a rollback` : cluster)
      listed.add(cluster)
      for (const { path: file, origin } of chains) print('backup', `${pointText(origin)} in ${basename(file)}`)
      for (const period of periods) if (period.history === history) print(period.kind, periodText(period))
    }
    for (const problem of problems) stderr.write(`error: ${problem}\n`)
    if (verify && problems.length === 0) stdout.write('no file is damaged\n')
  }
  return problems.length === 0 ? 0 : 1
}

async function printChanges(key: string, given: ChangesOptions, { stdout, stderr }: Streams): Promise<number> {
  const { from, prefix, since = 0 } = given
  const matches = (change: KeyChange) =>
    prefix ? change.key.startsWith(key) && !change.key.startsWith('\0') : change.key === key
  const warnings: string[] = []
  /** The last revision read for each history. The chains of consecutive backups overlap. */
  const read = new Map<Chain['history'], number>()
  const { periods, problems } = await describeDirectory(await readBackups(from), async (batch, history) => {
    const known = read.get(history) ?? 0
    read.set(history, Math.max(known, batch.revision))
    if (distanceFrom(since, batch) < 0) return
    let isListed = false
    for await (const change of latestChanges(batch, matches)) {
      if (change.revision <= known) continue
      isListed = true
      if (!stdout.write(changeLine(change, batch, given))) await once(stdout, 'drain')
    }
    if (batch.merged && isListed)
      warnings.push(
        `only the last change to each key was recorded from ${periodText({ from: batch.since, to: batch })}`,
      )
  })
  for (const [index, period] of periods.entries()) {
    const next = periods[index + 1]
    if (period.kind === 'gap' && distanceFrom(since, period.to) >= 0)
      warnings.push(`no changes were recorded from ${periodText(period)}`)
    if (next === undefined) stderr.write(`recorded until ${pointText(period.to)}\n`)
    else if (next.history !== period.history && distanceFrom(since, next.from) >= 0)
      warnings.push(
        `the cluster was ${next.cluster === period.cluster ? 'rolled back' : 'replaced'} in the gap from ${periodText({ from: period.to, to: next.from })}`,
      )
  }
  for (const warning of warnings) stderr.write(`warning: ${warning}\n`)
  if (problems.length > 0) throw invalid(problems.join('\n'))
  // Retention leaves gaps in every directory, so only a request for a specific period can be incomplete.
  return warnings.length === 0 || given.since === undefined ? 0 : INCOMPLETE_STATUS
}

/** Yields a batch's last change to each matching key, ordered by revision. */
async function* latestChanges(
  { parts }: ChangeBatch,
  matches: (change: KeyChange) => boolean,
): AsyncGenerator<KeyChange> {
  if (Array.isArray(parts)) {
    const latest = new Map(parts.flatMap((part) => part.filter(matches)).map((change) => [change.key, change]))
    return yield* [...latest.values()].sort((a, b) => a.revision - b.revision)
  }
  const byKey = new ChangeSorter()
  const byRevision = new ChangeSorter()
  try {
    for await (const part of parts) for (const change of part) if (matches(change)) byKey.add(change)
    for (const change of byKey)
      byRevision.add({ ...change, key: String(change.revision).padStart(REVISION_DIGITS) + change.key })
    for (const change of byRevision) yield { ...change, key: change.key.slice(REVISION_DIGITS) }
  } finally {
    byKey.close()
    byRevision.close()
  }
}

function changeLine(
  { key, revision, value }: KeyChange,
  { timeMs, merged }: ChangeBatch,
  { json, prefix }: ChangesOptions,
): string {
  const time = new Date(timeMs).toISOString()
  const text = formatValue(value ?? NULL_VALUE, 'compact')
  if (json) return `{"time":"${time}","revision":${revision},"merged":${merged},"key":${quoted(key)},"value":${text}}\n`
  const when = `${time}${merged ? ' or earlier' : ''}  revision ${revision}`
  return `${when}  ${prefix ? `${quoted(key)}  ` : ''}${value === undefined ? 'deleted' : text}\n`
}
