import { LEVEL } from '../../proto/wire/features.ts'
import { MODULE_LIMITS, type ModuleRequest } from '../../proto/wire/modules.ts'
import { ACCESS_KEY, type Caller, Tokens } from '../access/index.ts'
import { type CompleteRestore, latestCompleteRestore } from '../codec/lineage.ts'
import { FULL_MODULE_PREFIX, SUMMARY_PREFIX } from '../codec/modules.ts'
import {
  changeTokens,
  DEFAULT_EXECUTOR_OPTIONS,
  failed,
  type LeaderState,
  manageModules,
  RESTORED_ACCESS_KEY,
  type Respond,
  type RestoreChunk,
  restoreChunk,
  sessionOfChange,
  type TokenRequest,
  undoRestore,
  type WarmPrograms,
} from '../exec/shared.ts'
import { prefixUpperBound } from '../shared/sorted-keys.ts'
import { decodePatch } from '../store/index.ts'
import type { Task } from './batch.ts'
import type { Connection } from './connection.ts'
import { entryOf, toBytes, toName } from './rows.ts'
import { decodeSessionRow } from './session-rows.ts'

/** The timeout for a token change, a module change or a restore step, in ms. */
const TASK_TIMEOUT_MS = 5_000

/** Reads the current access tokens. Returns null if there are none. */
export async function readTokens(connection: Connection): Promise<Tokens | null> {
  const [row] = await connection.run(connection.statements.entries, [[toBytes(ACCESS_KEY)]])
  const value = row === undefined ? null : entryOf(row).value
  return value === null ? null : Tokens.decode(value)
}

/** Reads the store's latest complete restore. */
export async function readLatestRestore({ run, statements }: Connection): Promise<CompleteRestore | undefined> {
  return latestCompleteRestore((await run(statements.sources)).map(decodeSessionRow))
}

/** Returns a function that reports the deployed modules to `warm`, and fetches those that it needs next. */
export function moduleReader(warm: WarmPrograms): (connection: Connection) => Promise<void> {
  const bounds = [toBytes(SUMMARY_PREFIX), prefixUpperBound(toBytes(SUMMARY_PREFIX))]
  let summaries: (readonly [string, ReturnType<typeof entryOf>])[] = []
  return async ({ run, statements }) => {
    const revisions = (await run(statements.rangeRevisions, bounds)).map(({ revision }) => revision)
    if (revisions.join() !== summaries.map(([, { revision }]) => revision).join()) {
      const rows = await run(statements.range, [...bounds, MODULE_LIMITS.modulesMax])
      summaries = rows.map((row) => [toName(row.key), entryOf(row)])
    }
    warm.update(summaries, performance.now())
    for (const name of warm.unread) {
      const [row] = await run(statements.entries, [[toBytes(FULL_MODULE_PREFIX + name)]])
      warm.load(name, row === undefined ? null : entryOf(row).value)
    }
  }
}

/** Creates a task that lists or changes the access tokens by calling the executor's `changeTokens`. */
export function tokensTask(request: TokenRequest, caller: Caller, respond: Respond): Task {
  return {
    // There is nothing to prefetch, because every batch already fetches the access tokens.
    keys: [],
    change: (leaderState) => changeTokens(leaderState, request, caller, respond, contextOf(leaderState)),
    deadlineMs: performance.now() + TASK_TIMEOUT_MS,
    failed: (why) => respond(failed('internal', `database error: ${why}.`, 'unknown')),
  }
}

function levelOf(request: ModuleRequest): number | undefined {
  if (request.type === 'deploy') return request.leveledModule?.level
  return request.type === 'index' && request.action === 'add' && request.definition.includes('"defaults":')
    ? LEVEL
    : undefined
}

/** Creates a task that lists, reads or changes stored modules by calling the executor's `manageModules`. */
export function modulesTask(
  request: ModuleRequest,
  caller: Caller | undefined,
  respond: Respond,
  warm: WarmPrograms,
): Task {
  return {
    keys: [],
    session: sessionOfChange(request),
    // A scan looks one row ahead.
    pageRows: request.type === 'index' && request.limit > 0 ? request.limit + 1 : undefined,
    level: levelOf(request),
    change: (leaderState, outdated) =>
      manageModules(leaderState, request, caller, respond, {
        ...contextOf(leaderState, outdated),
        stage: (module) => warm.stage(module, performance.now()),
      }),
    deadlineMs: performance.now() + TASK_TIMEOUT_MS,
    failed: (why) => respond(failed('overloaded', `database error: ${why}.`, 'unknown')),
  }
}

/**
 * Creates a task that restores a backup chunk by calling the executor's `restoreChunk`. With `undo`, the task
 * undoes an unfinished restore instead.
 */
export function restoreTask(chunk: RestoreChunk & { readonly undo: boolean }, respond: Respond): Task {
  const keys = chunk.undo ? [] : keysIn(chunk)
  return {
    // Always prefetch the backup's access tokens, which the task reads after modifying the batch. Reading a key that
    // has not been fetched restarts the task, and a restart is unsafe at that point.
    keys: [...keys, RESTORED_ACCESS_KEY],
    restores: true,
    change: (leaderState) => {
      if (chunk.undo) undoRestore(leaderState, chunk, respond, contextOf(leaderState))
      else restoreChunk(leaderState, chunk, respond, contextOf(leaderState))
    },
    deadlineMs: performance.now() + TASK_TIMEOUT_MS,
    failed: (why) => respond(failed('overloaded', `database error: ${why}.`, 'unknown')),
  }
}

function contextOf({ layers }: LeaderState, outdated?: string) {
  const { batchBytesMax } = DEFAULT_EXECUTOR_OPTIONS
  const timeMs = (): number => layers.building.timeMs
  const memberBelow = () => (outdated === undefined ? null : { address: outdated, isOutdated: true })
  return { batchBytesMax, shortage: null, storesOwners: false, memberBelow, timeMs, isLocalAdmin: () => false }
}

function keysIn({ patch }: RestoreChunk): readonly string[] {
  try {
    return [...decodePatch(patch).entries.keys()]
  } catch {
    // Ignore a malformed patch here, because `restoreChunk` will report it.
    return []
  }
}
