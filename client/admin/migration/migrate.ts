import { limits } from '../../../lang/limits.ts'
import { withOptionalFile, withPosition } from '../../../lang/source.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { CALL_OPTIONS, checkFlag, checkOptions, invalid, type OptionNames } from '../../arguments.ts'
import { DecreeError, isCompileError, type LogLine, type PartialChange } from '../../errors.ts'
import { countKeys } from '../../history/entries.ts'
import { formatValue } from '../../json/value.ts'
import { isProgramFailure, withinLimits } from '../../program/batches.ts'
import { type DryRunWrite, decodeWrite, requestText, writesIn } from '../../program/dry-run.ts'
import { encodeProgram, mayWrite, type Parameters } from '../../program/program.ts'
import { createRequester, type Request } from '../../program/requests.ts'
import { checkRange } from '../../program/scan.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { decodeValue, type Value } from '../../value.ts'
import { BulkDriver, leaderCallCounter, type WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { AdminRejection } from '../leader-client.ts'
import type { AdminModules } from '../modules/modules.ts'
import { type ReportOnExit, trackChange } from '../partial-change.ts'
import {
  type BatchProgram,
  chunkKey,
  compileBatch,
  type MigrationState,
  PERMANENT,
  PROGRESS_PREFIX,
} from './batch-program.ts'
import { findArchives, rejectArchivedKey, rejectArchivedRange } from './missed-archives.ts'
import { describeUnreadableWrites, fetchReaders, findUnreadable, type UnreadableWrite } from './readability.ts'

/** Options of `migrate`. `timeoutMs` (default 60,000) applies to each transaction. */
export interface MigrateOptions extends CallOptions {
  /** Runs the program for the remaining keys without committing. Default false. */
  readonly dryRun?: boolean | undefined
  /** The key that records the progress. Default: `migration/` followed by the module's name. */
  readonly progressKey?: string | undefined
  /** The source of a module whose types, keys and indexes the migration can use without declaring them. */
  readonly module?: string | undefined
  /** Accepts writes that remove a key's expiry time or owner. Default false. */
  readonly allowPermanent?: boolean | undefined
  /** Accepts that the migration misses archived records. Default false. */
  readonly allowPartial?: boolean | undefined
  /**
   * Accepts records that a deployed module cannot read. A token that may not list the modules needs this option, because
   * the records cannot be checked. Default false.
   */
  readonly allowUnreadable?: boolean | undefined
  /**
   * Decides about such records before the first write: return to accept them, or throw to stop the migration. By
   * default, `allowUnreadable` decides.
   */
  readonly onUnreadable?: ((examples: readonly UnreadableWrite[]) => void | Promise<void>) | undefined
  /** Called before the first batch and after each batch. */
  readonly onProgress?: ((progress: Migration) => void) | undefined
}

const MIGRATE_OPTIONS: OptionNames<MigrateOptions> = {
  ...CALL_OPTIONS,
  dryRun: true,
  progressKey: true,
  module: true,
  allowPermanent: true,
  allowPartial: true,
  allowUnreadable: true,
  onUnreadable: true,
  onProgress: true,
}

/** What a migration has done. The numbers of keys include earlier and concurrent runs. */
export interface Migration {
  /** The number of keys for which the program was called. */
  readonly keys: number
  /** The number of keys that were skipped, because they were created after the migration started. */
  readonly skipped: number
  /** The number of keys from which the program removed an expiry time or owner. */
  readonly madePermanent: number
  /** Present if the program has visited keys, but has not written anything. Absent for a dry run. */
  readonly wroteNothing?: true
  /** Whether the migration had finished before this call, which therefore changed nothing. */
  readonly wasFinished: boolean
  /** Whether an earlier run used a different program text. */
  readonly hasProgramChanged: boolean
  /** The revision before the migration's first write. Absent for a dry run or a program that only reads. */
  readonly revisionBefore?: number
  /** For a dry run, the number of writes and the first 20 of them. */
  readonly writes?: { readonly count: number; readonly first: readonly DryRunWrite[] }
  /** For a dry run, the first 100 lines that the program printed with `log`. Absent if there are none. */
  readonly logs?: readonly LogLine[]
  /** Up to 10 of the records that become unreadable for a deployed module. Absent if none were found. */
  readonly unreadable?: readonly UnreadableWrite[]
}

export interface Migrator {
  /**
   * Calls the exported program of the module `source` exactly once for each key under `prefix`, while the store stays
   * in use. Repeat an interrupted call to resume it. If the program fails or aborts, the `DecreeError` has the key as
   * its `subject`, and all earlier keys are migrated. After any failure, `partial` reports what has changed.
   */
  migrate(prefix: string, source: string, options?: MigrateOptions): Promise<Migration>
}

/** What the command needs in addition. */
interface Hooks {
  /** Receives the expected total of visited and skipped keys. Counting takes time, so it is done only on request. */
  readonly onCounted?: ((all: number) => void) | undefined
  /** Receives the progress of the dry run that precedes the first write. */
  readonly onTried?: (progress: Migration) => void
  /** Receives the first writes of a dry run, in an encoding that distinguishes floats from ints. */
  readonly onWrite?: (change: KeyChange) => void
  readonly reportOnExit?: ReportOnExit
}

/** Lets a dry run check its writes. */
interface Inspection {
  readonly inspect: (change: KeyChange) => void
  /** Called before each batch. It throws to fail, or returns true to end early. `madePermanent` counts only the keys of this run. */
  readonly check: (progress: Migration, madePermanent: number) => unknown
}

const ACCEPT = 'To migrate anyway, use migrate --yes, or the option allowUnreadable.'
const UNCHECKED = 'the records cannot be checked against the deployed modules, and archived records may stay unmigrated'
const UNREADABLE_EXAMPLES_MAX = 10
const TIMEOUT_MS = 60_000
const SHOWN_WRITES_MAX = 20
/** All passes except `visit` only list or count keys, so their batches can be larger. */
const READING_BOUNDS = { keysUsualMin: 256 }

/** Stores the first state, unless another copy was faster. The first `put` reveals the transaction's revision. */
const START = `
if get $at == $found { put $at 0; put $at set($state, "start", revision $at); }
return get $at;`
const REPLACE_STATE = 'if get $at == $state { put $at $next; } return get $at;'
const NEXT_KEY = 'for pair in scan $prefix after $after limit 1 { return pair[0]; }'

/** Implements `Migrator`. */
export function createMigrator(
  withSession: WithSession,
  modules: AdminModules,
  hooks: Hooks = {},
): Migrator['migrate'] {
  return async (prefix, source, options = {}) => {
    checkOptions(options, MIGRATE_OPTIONS)
    const { dryRun = false, allowPermanent, allowUnreadable, onUnreadable, timeoutMs, signal } = options
    for (const name of ['dryRun', 'allowPermanent', 'allowPartial', 'allowUnreadable'] as const)
      checkFlag(options[name], name)
    checkRange(prefix, {})
    const program = await compileBatch(source, dryRun, options)
    const isGuarded = program.isStored && !allowUnreadable
    const run = (record: (change: PartialChange) => void) => {
      const onProgress = (progress: Migration): void => {
        if (program.isStored) record({ changed: progress.keys, revisionBefore: progress.revisionBefore })
        options.onProgress?.(progress)
      }
      return cancellable({ timeoutMs, signal }, () =>
        withSession({ timeoutMs, signal }, async (session, cluster) => {
          const driver = new BulkDriver(cluster && leaderCallCounter(cluster))
          const waiting = { timeoutMs: timeoutMs ?? TIMEOUT_MS, signal }
          const readers = await fetchReaders(modules, waiting)
          if (readers instanceof DecreeError && isGuarded) throw invalid(`${UNCHECKED}: ${readers.message}\n${ACCEPT}`)
          const request: Request = (each) => createRequester(session)(each, waiting)
          const readArchives = async () =>
            program.canWrite && !options.allowPartial
              ? findArchives(request, readers instanceof DecreeError ? undefined : readers)
              : []
          const archives = await readArchives()
          const unreadable: UnreadableWrite[] = []
          const inspect = (change: KeyChange): void => {
            if (change.previous?.value !== undefined) rejectArchivedKey(archives, change.key)
            const room = UNREADABLE_EXAMPLES_MAX - unreadable.length
            if (room > 0 && !(readers instanceof DecreeError))
              unreadable.push(...findUnreadable(readers, change).slice(0, room))
          }
          const rejectMisses = ({ wasFinished }: Migration, found = archives): void => {
            if (!wasFinished) rejectArchivedRange(found, prefix, program.strings)
          }
          const checks = { inspect, check: (progress: Migration) => rejectMisses(progress) }
          const runAll = () =>
            migrate(session, driver, prefix, program, { ...options, ...hooks, onProgress, ...checks })
          const tried = dryRun ? await runAll() : undefined
          if (program.isStored) {
            const check = (progress: Migration, madePermanent: number) => {
              rejectMisses(progress)
              if (madePermanent > 0 && !allowPermanent) throw new AdminRejection(PERMANENT)
              return unreadable.length > 0 && archives.length === 0
            }
            const trial = { ...options, dryRun: true, onProgress: hooks.onTried, inspect, check }
            await migrate(session, driver, prefix, await compileBatch(source, true, options), trial).catch(
              (error: unknown) => {
                if (error instanceof AdminRejection || !isCausedByKeys(error)) throw error
                // A dry run has tighter limits, so the real run could pass this key, and write the rest unchecked.
                if (error.code === 'limit_exceeded' && isGuarded && readers instanceof Map && readers.size > 0)
                  throw new DecreeError(error.code, `in the dry run, ${error.message}\n${ACCEPT}`, { ...error })
                // Otherwise the real run migrates the keys before the one that fails, and then reports the failure.
              },
            )
          }
          if (unreadable.length > 0 && onUnreadable !== undefined) await onUnreadable(unreadable)
          else if (unreadable.length > 0 && isGuarded)
            throw invalid(`${describeUnreadableWrites(unreadable)}\n${ACCEPT}`)
          const done = tried ?? (await runAll())
          // An archive may have begun meanwhile.
          rejectMisses(done, await readArchives())
          return { ...done, ...(unreadable.length > 0 && { unreadable }) }
        }),
      )
    }
    return trackChange('migrated', run, hooks.reportOnExit)
  }
}

async function migrate(
  connection: Pick<Session, 'execute'>,
  driver: BulkDriver,
  prefix: string,
  program: BatchProgram,
  options: MigrateOptions & Hooks & Inspection,
): Promise<Migration> {
  const { dryRun, timeoutMs = TIMEOUT_MS, signal, progressKey: at = PROGRESS_PREFIX + program.module } = options
  const session = driver.throttle(connection)
  const waiting = { timeoutMs, signal }
  const evaluate = async (text: string, parameters: Parameters) =>
    resultOf(await createRequester(session)(encodeProgram(text, parameters, true), waiting))
  const readState = (): Promise<Value> => evaluate('return get $at;', { at })
  // Only a write can lose its result in a retry, and every write here returns the stored state.
  const resultOf = async (response: ProgramResult) =>
    response.$case === 'committed' && !response.value.complete ? readState() : decodeValue(response.value.value)

  const { hash } = program
  const first = { prefix, hash, start: null, after: null, finished: false, keys: 0, skipped: 0, madePermanent: 0 }
  // Check the prefix and the token before anything is written.
  await evaluate(NEXT_KEY, { prefix, after: null })
  let found = program.canWrite ? await readState() : null
  // A run with a mistyped prefix has visited no keys, and must not block the corrected command.
  if (found === null || (isState(found) && found.keys === 0 && found.prefix !== prefix))
    found = program.isStored
      ? await evaluate(START, { at, found, state: { ...first, pass: 'list', unwritten: 0 } })
      : first
  let state = checkState(found, prefix, at)
  if (state.finished && state.hash !== hash)
    throw new AdminRejection(
      `a different program has already finished under the progress key ${JSON.stringify(at)}; to run this one on all keys, delete that key, or choose another with --progress-key or the option progressKey`,
    )

  const writes = { count: 0, first: [] as DryRunWrite[] }
  const logs: LogLine[] = []
  const permanentBefore = state.madePermanent
  const before = {
    wasFinished: state.finished,
    hasProgramChanged: state.hash !== hash,
    ...(dryRun && { writes }),
    ...(program.isStored && { revisionBefore: Number(state.start) - 1 }),
  }
  if (options.onCounted !== undefined && !state.finished) {
    const left = await countKeys(session, prefix, { ...waiting, after: state.after ?? undefined })
    options.onCounted(state.keys + state.skipped + left)
  }
  const text = requestText(program.text, dryRun)
  const runBatch = async (size: number) => {
    const send = async (request: string) => {
      const encoded = encodeProgram(request, { at, state, hash, size, chunkAt: chunkKey(at, state) })
      const result = await session.execute(encoded, mayWrite(request), waiting)
      if (result.$case === 'committed') return result
      const message = `the program aborted with ${formatValue(result.value.value, 'spaced')}`
      const position = result.value.usage?.abortedAt
      throw new DecreeError('invalid_argument', position ? withPosition(message, position) : message, {
        position,
        logs: result.value.logs?.lines,
      })
    }
    if (!program.isStored || state.pass !== 'visit' || state.unwritten !== state.keys) return send(text)
    // Only a dry run reveals whether the program writes. If it does not, the dry run counts as the visit.
    const tried = await send(requestText(program.text, true)).catch((error: unknown) => {
      // A token may write keys that it cannot read, but not in a dry run.
      if (isCausedByKeys(error)) return error
      throw error
    })
    if (tried instanceof DecreeError || writesIn(tried)?.length !== 1) return send(text)
    const next = checkState(await resultOf(tried), prefix, at)
    const parameters = { at, state, next: { ...next, unwritten: next.keys } }
    return session.execute(encodeProgram(REPLACE_STATE, parameters), true, waiting)
  }
  // Shrinking finds both a size that fits the limits and a key for which the program fails.
  const runLargestBatch = async (keys: number) => {
    const [response, count] = await withinLimits(keys, runBatch, isCausedByKeys).catch(async (error: unknown) => {
      if (!isCausedByKeys(error)) throw error
      throw program.failureAt(String((await evaluate(NEXT_KEY, { prefix, after: state.after })) ?? at), error)
    })
    return { response, count, isShrunk: count < keys }
  }
  const beginPass = () => driver.createStep(state.pass === 'visit' ? {} : READING_BOUNDS)
  for (let step = beginPass(); ; ) {
    const { keys, skipped, madePermanent, finished, pass } = state
    const wroteNothing = !dryRun && keys > 0 && (!program.canWrite || state.unwritten === keys)
    const progress = { keys, skipped, madePermanent, ...before, ...(wroteNothing && { wroteNothing }) }
    const hasSeenEnough = options.check(progress, madePermanent - permanentBefore)
    options.onProgress?.(progress)
    if (hasSeenEnough || finished) return { ...progress, ...(logs.length > 0 && { logs: logs.map(withOptionalFile) }) }
    const { response } = await step(runLargestBatch)
    state = checkState(await resultOf(response), prefix, at)
    if (state.pass !== pass) step = beginPass()
    const changes = writesIn(response) ?? []
    writes.count += changes.length
    for (const change of changes) options.inspect(change)
    if (dryRun) logs.push(...(response.value.logs?.lines.slice(0, limits.logLinesMax - logs.length) ?? []))
    for (const change of changes.slice(0, SHOWN_WRITES_MAX - writes.first.length)) {
      writes.first.push(decodeWrite(change))
      options.onWrite?.(change)
    }
  }
}

/** Whether a batch aborted or failed because of its keys. */
function isCausedByKeys(error: unknown): error is DecreeError {
  return isProgramFailure(error) && !isCompileError(error.code)
}

function isState(value: unknown): value is MigrationState {
  return typeof value === 'object' && value !== null && 'finished' in value && 'madePermanent' in value
}

function checkState(value: Value, prefix: string, at: string): MigrationState {
  const name = JSON.stringify(at)
  if (value === null) throw invalid(`the key ${name} was deleted while the migration was using it`)
  if (isState(value) && value.prefix === prefix) return value
  const content = isState(value) ? `the progress for the prefix ${JSON.stringify(value.prefix)}` : 'other data'
  throw invalid(
    `the key ${name} contains ${content}; choose another key with --progress-key, or the option progressKey`,
  )
}
