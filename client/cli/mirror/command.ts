import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import { parseValidity } from '../../admin/tokens.ts'
import { confirm, createProgress, INCOMPLETE_STATUS, NO_PROGRESS, runAndReport } from '../command-result.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { UsageError } from '../usage.ts'
import type { ArchiveOptions } from './archive-rules.ts'
import { ACCEPTANCES } from './refusal.ts'

interface Options extends SharedOptions {
  readonly schema?: string
  readonly once?: boolean
  readonly verify?: boolean
  readonly reload?: boolean
  readonly rebuild?: boolean
  readonly archive?: readonly string[]
  readonly by?: readonly string[]
  readonly olderThan?: readonly string[]
  readonly acceptPartialIndexes?: boolean
  readonly acceptLoss?: boolean
  readonly acceptChanges?: boolean
  readonly acceptLayout?: boolean
  readonly acceptDatabase?: boolean
  readonly keys?: string
  readonly erase?: string
  readonly where?: string
  readonly yes?: boolean
}

export function addMirrorCommand(define: Define, streams: Streams): void {
  const description =
    "keeps a copy of a module's records current in a PostgreSQL schema, and archives old records there"
  const collect = (value: string, earlier: readonly string[] = []) => [...earlier, value]
  const single = (flag: string) => (value: string, earlier: string | undefined) => {
    if (earlier !== undefined) throw new UsageError(`${flag} can be given only once.`)
    return value
  }
  define<Options>('mirror', description, async (given, [module = '', url = '']) => {
    // A later error would print the URL, with its password.
    if (module.includes('://')) throw new UsageError('mirror takes the module first, and then the URL.')
    const archive = archiveOptionsOf(given)
    // Loaded lazily, so that other commands start faster.
    const { runDryRun, runMirror, runVerification } = await import('./actions.ts')
    const progress = given.json ? NO_PROGRESS : createProgress(streams.stderr)
    const log = (line: string) => {
      progress.clear()
      streams.stderr.write(`${escapeInvisible(line)}\n`)
    }
    const source = { module, access: clusterOf(given), timeoutMs: explicitTimeoutOf(given) }
    const reload = given.rebuild ? 'rebuild' : given.reload ? 'reload' : undefined
    const erase = given.erase === undefined ? undefined : { key: given.erase, where: given.where ?? '' }
    const once = given.once === true || reload !== undefined || erase !== undefined
    const flags = {
      layout: given.acceptLayout,
      changes: given.acceptChanges,
      loss: given.acceptLoss,
      database: given.acceptDatabase,
    }
    const accepted = ACCEPTANCES.filter((each) => flags[each])
    if (accepted.length > 0 && !once)
      throw new UsageError(`--accept-${accepted[0]} needs --once, so that it cannot hide a later fault.`)
    const keys = given.keys === '*' ? null : given.keys?.split(',')
    const ask = async (warning: string, act: string) => {
      progress.clear()
      if (given.yes) log(warning)
      else await confirm(warning, act, given.json === true, streams)
    }
    const run = given.dryRun ? runDryRun : given.verify ? runVerification : runMirror
    const options = {
      source,
      url,
      schema: given.schema,
      once,
      reload,
      keys,
      archive,
      accepted,
      erase,
      confirm: ask,
      progress,
      log,
    } as const
    return runAndReport(given, streams, () => run(options).finally(progress.clear))
  })
    .argument('<module>', "the name of a deployed module, or the path of a module's file or directory")
    .argument('<url>', 'postgres://user@host:port/database; the password can be in PGPASSWORD')
    .option('--schema <name>', "the schema to use, which must be new or empty at first (default: the module's name)")
    .option(
      '--keys <names>',
      'copy only these keys from now on, separated by commas; * selects all keys again',
      single('--keys'),
    )
    .option('--timeout <time>', 'how long Decree may take to respond (default: 10s)')
    .option('--once', 'exit when the copy is current, and all old records are archived')
    .option('--verify', `compare the copy with the store; exit with ${INCOMPLETE_STATUS} if they differ`)
    .option('--reload', 'copy all records again, even from a restored or another store, and exit')
    .option('--rebuild', 'like --reload, but also recompute the columns of archived records')
    .option('--archive <key>', "move this key's old records from Decree to PostgreSQL; can be repeated", collect)
    .option('--by <field>', "with --archive: the field or part that has a record's time in milliseconds", collect)
    .option('--older-than <time>', 'with --archive: how long records stay in Decree, such as 90d', collect)
    .option(
      '--accept-partial-indexes',
      'with --archive: accept that counts, sums and unique indexes ignore the archive',
    )
    .option('--accept-loss', 'with --once: continue although archived records, or their totals in Decree, are missing')
    .option('--accept-changes', "with --once: accept an archive's rows that SQL or the module has changed")
    .option('--accept-layout', "with --once: accept an archived key's new layout, after its migration in Decree")
    .option(
      '--accept-database',
      'with --erase, or --once and --archive: accept that the archive has another database or URL',
    )
    .option(
      '--erase <key>',
      "delete this key's archived records that meet the condition of --where, and exit",
      single('--erase'),
    )
    .option('--where <sql>', 'with --erase: a condition on the columns key, parts and value', single('--where'))
    .option('--yes', 'do not ask before --reload, --keys or --erase removes rows')
}

function archiveOptionsOf(given: Options): ArchiveOptions {
  const { archive = [], by = [], olderThan = [], acceptPartialIndexes = false } = given
  const flags = {
    by: by[0],
    'older-than': olderThan[0],
    'dry-run': given.dryRun,
    'accept-partial-indexes': acceptPartialIndexes,
    'accept-database': given.acceptDatabase && given.erase === undefined,
  }
  for (const [name, value] of Object.entries(flags))
    if (value && archive.length === 0) throw new UsageError(`--${name} needs --archive.`)
  if ((given.erase === undefined) !== (given.where === undefined))
    throw new UsageError('--erase and --where need each other.')
  const copies = given.reload || given.rebuild || archive.length > 0
  if ([given.verify, given.erase, copies].filter(Boolean).length > 1 || (given.verify && given.keys))
    throw new UsageError('--verify and --erase each need a separate run.')
  if (new Set(archive).size < archive.length) throw new UsageError('--archive names a key twice.')
  const rules = archive.map((key, at) => {
    const ownValue = (name: string, values: readonly string[]) => {
      if (values.length === 1 || values.length === archive.length) return values[at] ?? values[0] ?? ''
      throw new UsageError(`--archive needs ${name}, either once or for each key.`)
    }
    const age = ownValue('--older-than', olderThan)
    const ageMs = /^\d{1,5}s$/.test(age) ? 1_000 * Number.parseInt(age, 10) : parseValidity(age)
    if (!ageMs) throw new UsageError(`--older-than takes a time such as 5m, 12h or 90d, not ${quoted(age)}.`)
    return { key, by: ownValue('--by', by), ageMs }
  })
  return { rules, acceptsPartialIndexes: acceptPartialIndexes }
}
