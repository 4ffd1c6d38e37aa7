import { setTimeout as pause } from 'node:timers/promises'
import { quoted } from '../../../lang/tools/visible.ts'
import { sqlStateOf } from '../../../node/postgres/failures.ts'
import type { ArchiveRecord } from '../../admin/modules/archives.ts'
import { countText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { snakeCase } from '../transfer/snake-case.ts'
import { UsageError } from '../usage.ts'
import { type ArchiveOptions, selectRules } from './archive-rules.ts'
import type { Erasure } from './archive-table.ts'
import { Archiver } from './archiver.ts'
import { Archives } from './archives.ts'
import { Copy, SavepointsNeeded } from './copy.ts'
import { follow } from './follow.ts'
import { type Confirm, History } from './history.ts'
import { Layout } from './layout.ts'
import { findOmissions } from './module-file.ts'
import type { Reporter } from './part-writer.ts'
import { type Acceptance, Refusal } from './refusal.ts'
import { enterSchema, FORMAT, prepareSchema, readSchema, readStatus, requestReload, type Status } from './schema.ts'
import { Source, type SourceOptions } from './source.ts'
import { Target } from './target.ts'

const TEMPORARY = ['unreachable', 'timeout', 'overloaded']
const RETRY_MS = 1_000
/** The delay grows while PostgreSQL rejects statements, because each attempt can leave a reload's dead rows behind. */
const RETRY_MS_MAX = 300_000
/** The delay is also at most this many times as long as the failed attempt, so that a correction arrives soon. */
const RETRY_FACTOR_MAX = 10
const SAMPLE_INTERVAL_MS = 250
const MODULE_INTERVAL_MS = 5_000
/** The log names at most this many records with problems per minute. */
const PROBLEMS_MAX = 10

export interface MirrorOptions extends Omit<Reporter, 'problem'> {
  readonly source: SourceOptions
  readonly url: string
  readonly schema: string | undefined
  readonly once: boolean
  /** Needs `once`. `rebuild` also recomputes the columns of archived records. */
  readonly reload: 'reload' | 'rebuild' | undefined
  /** Replaces the schema's selection of keys. Null selects all keys. */
  readonly keys: readonly string[] | null | undefined
  readonly archive: ArchiveOptions
  /** The faults and new layouts of archives that the user accepts. Needs `once`. */
  readonly accepted: readonly Acceptance[]
  /** The archived records to erase, with an SQL condition. Needs `once`. */
  readonly erase: { readonly key: string; readonly where: string } | undefined
  readonly confirm: Confirm
}

export interface MirrorResult extends Status {
  readonly schema: string
  /** The number of records that this run has archived. */
  readonly archived: number
  readonly erasure?: Erasure | undefined
}

/**
 * Keeps the copy current. With `once`, it returns when the copy is current, and throws on any failure. Otherwise it
 * throws only for a mistake in its settings, that is, if access is denied or the first attempt fails permanently, and
 * for a `Refusal`.
 */
export async function mirror(options: MirrorOptions): Promise<MirrorResult> {
  const reporter = { ...options, problem: problemLog(options.log) }
  const failures = failureLog(options.log)
  let retryMs = RETRY_MS
  const run: Run = {
    isStarting: true,
    usesSavepoints: false,
    archived: 0,
    committed() {
      run.isStarting = false
      retryMs = RETRY_MS
      failures.succeeded()
    },
  }
  for (;;) {
    const beganMs = performance.now()
    try {
      return await connectAndFollow(options, reporter, run)
    } catch (error) {
      run.usesSavepoints ||= error instanceof SavepointsNeeded
      if (error instanceof SavepointsNeeded) continue
      const { code, cause } = DecreeError.from(error)
      const isTemporary = TEMPORARY.includes(code)
      const isFatal = code === 'not_allowed' || error instanceof Refusal
      if (options.once || isFatal || (run.isStarting && !isTemporary)) throw error
      run.isStarting = false
      const longerMs = Math.min(2 * retryMs, RETRY_FACTOR_MAX * (performance.now() - beganMs), RETRY_MS_MAX)
      retryMs = isTemporary || sqlStateOf(cause) === null ? RETRY_MS : Math.max(RETRY_MS, longerMs)
      failures.failed(error)
    }
    await pause(retryMs)
  }
}

/** What outlasts a connection. */
interface Run {
  isStarting: boolean
  usesSavepoints: boolean
  archived: number
  committed(): void
}

/** Connects to the schema of the source's module. */
export async function openTarget(source: Source, { url, schema }: Pick<MirrorOptions, 'url' | 'schema'>) {
  await source.loadModule()
  const inUrl = URL.canParse(url) ? new URL(url).searchParams.get('schema') : null
  return Target.open(url, schema ?? inUrl ?? snakeCase(source.module.name))
}

async function connectAndFollow(options: MirrorOptions, reporter: Reporter, run: Run): Promise<MirrorResult> {
  const { once, log } = options
  const source = await Source.connect(options.source)
  const stop = new AbortController()
  let target: Target | undefined
  /** The watch outlasts an outage silently, so these calls report it. Without a valid module, the copy must not continue. */
  const repeat = async (intervalMs: number, subject: string, act: () => Promise<unknown>): Promise<never> => {
    for (const failures = failureLog((line) => log(`${subject}: ${line}`)); ; ) {
      await pause(intervalMs, undefined, stop)
      await act().then(failures.succeeded, (error) => {
        const isTemporary = TEMPORARY.includes(DecreeError.from(error).code)
        if (once || stop.signal.aborted || source.omitsServers || !isTemporary) throw error
        failures.failed(error)
      })
    }
  }
  try {
    target = await openTarget(source, options)
    return await Promise.race([
      claimAndFollow(source, target, options, reporter, run),
      repeat(SAMPLE_INTERVAL_MS, 'contacting the cluster', () => source.sampleRevision()),
      repeat(MODULE_INTERVAL_MS, `looking for a new version of ${options.source.module}`, () => source.loadModule()),
    ])
  } finally {
    stop.abort()
    await Promise.all([source.close(), target?.close()])
  }
}

async function claimAndFollow(
  source: Source,
  target: Target,
  options: MirrorOptions,
  reporter: Reporter,
  run: Run,
): Promise<MirrorResult> {
  const { reload, keys, accepted } = options
  const { name } = source.module
  const isLocked = await target.lock()
  const format = await enterSchema(target, name)
  if (format === 0 && (reload || options.erase))
    throw invalid(`${target.subject} is missing; run mirror without this option first`)
  const history = new History(source, target, options.confirm)
  if (!isLocked) {
    if (format > 0) await history.load(reload !== undefined)
    // The running mirror can reload, but it must not act on this user's consent, and does not know this user's rules.
    const needsConsent = history.isReplaced || accepted.length > 0 || keys !== undefined
    if (reload === undefined || needsConsent || options.archive.rules.length > 0 || format !== FORMAT)
      throw target.inUse()
    await requestReload(target, reload === 'rebuild')
    for (await target.commit(); !(await target.lock()); await pause(RETRY_MS)) {
      const status = await readStatus(target)
      if (status.position !== '0') return { ...status, schema: target.schema, archived: 0 }
      await target.commit()
    }
  }
  if (format > 0) await history.load(reload !== undefined, reporter.progress)
  await prepareSchema(target, name, format)
  // A schema that has lost its archive must stay absent, so that its dump can be restored.
  const isOwn = ({ module, copy }: ArchiveRecord) => module === name && copy === target.schema
  if (format > 0 || !(await source.readArchives()).archives.some(isOwn)) await target.commitDurably()
  if (reload !== undefined) await requestReload(target, reload === 'rebuild')
  if (keys !== undefined) await selectKeys(source, target, keys, options.confirm)
  return followVersions(source, target, history, options, reporter, run)
}

async function selectKeys({ module }: Source, target: Target, keys: readonly string[] | null, confirm: Confirm) {
  const omitted = module.keys.flatMap(({ name }) => (keys?.includes(name) === false ? name : []))
  const { relations } = await readSchema(target)
  const emptied = relations.flatMap(({ name, declared, isRetired }) =>
    !isRetired && omitted.includes(declared) ? name : [],
  )
  if (emptied.length > 0)
    await confirm(`--keys would empty these views, also for later runs: ${emptied.join(', ')}.`, 'empty them')
  await target.query('UPDATE _decree_mirror SET keys = $1', [keys])
}

async function followVersions(
  source: Source,
  target: Target,
  history: History,
  { once, archive, accepted, erase, confirm }: MirrorOptions,
  reporter: Reporter,
  run: Run,
): Promise<MirrorResult> {
  const { schema } = target
  const { log } = reporter
  for (;;) {
    const { module, deployed } = source
    const beganMs = performance.now()
    await source.sampleRevision()
    const { rules, problems } = await selectRules(source, module, archive)
    if (run.isStarting || once) for (const problem of problems.values()) throw invalid(problem)
    for (const problem of problems.values()) reporter.log(`archiving is suspended, because ${problem}`)
    const archived = rules.map(({ key }) => key)
    const layout = await Layout.open(target, module.keys, archived, (await source.readArchives()).archives, log)
    layout.changes.push(...findOmissions([...layout.previous.values()], module.keys, deployed))
    if (history.isReplaced) await history.noteRows(layout)
    const copy = await Copy.open(target, layout, run.usesSavepoints)
    const options = { rules, problems, accepted: run.isStarting ? accepted : [], log }
    const archives = await Archives.open(source, target, layout, history, options)
    const archiver = new Archiver(source, module, target, layout, archives, rules, reporter, (records) => {
      run.archived += records
    })
    let hasCaughtUp = false
    let isCurrent = false
    for await (const revision of follow(source, module, copy, archives, history, reporter)) {
      run.committed()
      await archives.announce()
      hasCaughtUp ||= (source.currentAtMs(revision) ?? 0) >= beganMs
      if (!hasCaughtUp) continue
      if (!once && layout.isComplete && !isCurrent)
        reporter.log(`${schema} is current at revision ${revision}, and follows further changes`)
      isCurrent = layout.isComplete
      const isMoving = (!once || !archiver.isDone) && (await archiver.step())
      if (once && !isMoving && layout.isComplete && archiver.isDone) {
        const erasure = erase && (await archives.erase(erase.key, erase.where))
        const records = countText(erasure?.erased ?? 0, 'archived record')
        if (erasure?.erased) await confirm(`This would erase ${records} for good, counting _set_aside.`, 'erase them')
        if (erasure) await copy.commit({ isDurable: true }).then(() => archives.announce())
        return { ...(await readStatus(target)), schema, archived: run.archived, erasure }
      }
    }
  }
}

/** Logs a failure once, however often it repeats, and then its end. */
function failureLog(log: (line: string) => void) {
  let last: string | undefined
  return {
    failed(error: unknown): void {
      const { message } = error instanceof UsageError ? error : DecreeError.from(error)
      const kind = message.replace(/\d+/g, '')
      if (kind !== last) log(`${message.replace(/\.$|\n.*/s, '')}; retrying`)
      last = kind
    },
    succeeded(): void {
      if (last !== undefined) log('a retry has succeeded')
      last = undefined
    },
  }
}

function problemLog(log: (line: string) => void): Reporter['problem'] {
  let count = 0
  let untilMs = 0
  return (key, problem) => {
    if (performance.now() >= untilMs) {
      count = 0
      untilMs = performance.now() + 60_000
    }
    count += 1
    if (count <= PROBLEMS_MAX) log(`warning: ${quoted(key)}: ${problem}`)
    if (count === PROBLEMS_MAX + 1) log('warning: more records have problems; see the view _problems')
  }
}
