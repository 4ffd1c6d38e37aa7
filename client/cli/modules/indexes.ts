import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { IndexProgress, IndexVerification, StoredIndex } from '../../admin/modules/indexes.ts'
import { modulesOf } from '../../admin/modules/transports.ts'
import { countText, entriesText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { confirm, type Progress, runAndReport } from '../command-result.ts'
import type { Meter } from '../meter.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { table } from '../table.ts'

/** Registers the `indexes` subcommands. */
export function addIndexCommands(define: Define, streams: Streams): void {
  const list = (given: SharedOptions) =>
    runAndReport(given, streams, async () => {
      const indexes = await modulesOf(clusterOf(given)).listIndexes({ timeoutMs: explicitTimeoutOf(given) })
      return { text: formatList(indexes), fields: { indexes } }
    })
  define('list', 'lists the indexes and the modules that declare them (the default)', list, { isDefault: true })

  const description = 'removes an index that no deployed module declares, given its name or id'
  define<SharedOptions & { readonly yes?: boolean }>('remove <index>', description, (given, [index = '']) =>
    runAndReport(given, streams, async (progress) => {
      const warning = `Programs that are sent as text will fail if they read ${quoted(index)}.`
      if (!given.yes) await confirm(warning, 'remove it', given.json ?? false, streams)
      const options = { timeoutMs: explicitTimeoutOf(given), onIndexProgress: showIndexProgress(progress) }
      if (!(await modulesOf(clusterOf(given)).removeIndex(index, options)))
        throw invalid(`there is no index ${quoted(index)}; decree-client indexes lists the names and ids`)
      return { text: `the index ${index} is removed`, fields: { index } }
    }),
  ).option('--yes', 'do not ask for confirmation')
}

function formatList(indexes: readonly StoredIndex[]): string {
  if (indexes.length === 0) return 'No indexes are deployed.'
  const rows = indexes.map(({ id, name, state, isUnique, description, modules }) => ({
    cells: [
      String(id),
      name,
      state,
      `${isUnique ? 'unique ' : ''}${escapeInvisible(description)}`,
      modules.join(' ') || 'none',
    ],
  }))
  return table(['id', 'name', 'state', 'keys and columns', 'declared by'], rows).join('\n')
}

/** What each action counts, and the words before the index's name. */
const INDEX_METERS = {
  building: ['record', 'indexed in'],
  comparing: ['key', 'compared for'],
  removing: ['entry', 'removed from'],
} as const

export function showIndexProgress(progress: Progress): (step: IndexProgress) => void {
  let latest: { readonly verb: string; readonly meter: Meter } | undefined
  return ({ action, name, count, records }) => {
    const [noun, words] = INDEX_METERS[action]
    const verb = `${words} ${name}`
    if (latest?.verb !== verb) latest = { verb, meter: progress.meter(noun, verb) }
    // `records` is only an estimate of the final count.
    latest.meter(count, records === undefined ? undefined : { share: count / records })
  }
}

/** Formats an index's numbers, followed by its faults. */
export function describeIndexVerification(index: IndexVerification): readonly string[] {
  const { name, state, entries, faults, repaired, examples } = index
  const named = examples.map(({ key, problem }) => `  ${quoted(key)}: ${problem}`)
  if (state !== 'ready')
    return [
      `index ${name}: not compared, because it is ${state === 'building' ? 'not completely built' : 'not deployed'}`,
      ...(faults > 0 ? [`  ${countText(faults, 'conflict')} would prevent its build:`, ...named] : []),
      ...(faults > named.length ? [`  and ${(faults - named.length).toLocaleString('en-US')} more`] : []),
    ]
  const numbers = [
    entriesText(entries),
    ...(repaired > 0 ? [`${countText(repaired, 'fault')} repaired`] : []),
    faults > 0 ? countText(faults, 'fault') : 'agrees with the records',
  ]
  return [
    `index ${name}: ${numbers.join(', ')}`,
    ...named,
    ...(faults > 0
      ? [`  to correct the entries, run this command with --rebuild ${name}; a duplicate needs a change to its record`]
      : []),
  ]
}
