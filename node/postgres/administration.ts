import type { ModuleRequest } from '../../proto/wire/modules.ts'
import { ACCESS_KEY, type Caller, Tokens } from '../access/index.ts'
import {
  changeTokens,
  DEFAULT_EXECUTOR_OPTIONS,
  failed,
  manageModules,
  RESTORED_ACCESS_KEY,
  type Respond,
  type RestoreChunk,
  restoreChunk,
  type Term,
  type TokenRequest,
  undoRestore,
} from '../exec/index.ts'
import { decodePatch } from '../store/index.ts'
import type { Task } from './batch.ts'
import type { Connection } from './connection.ts'
import { memberBelow } from './fetched-view.ts'
import { entryOf, toBytes } from './rows.ts'

/** How long a change of the tokens or modules may take, ms. */
const CHANGE_MS = 5_000

/** Reads the current access tokens; null if there are none. */
export async function readTokens(connection: Connection): Promise<Tokens | null> {
  const [row] = await connection.run(connection.statements.entries, [[toBytes(ACCESS_KEY)]])
  const value = row === undefined ? null : entryOf(row).value
  return value === null ? null : Tokens.decode(value)
}

/** Lists or changes the access tokens, as `changeTokens` of the executor does. */
export function tokensTask(request: TokenRequest, caller: Caller, respond: Respond): Task {
  return {
    // Every batch reads the tokens.
    keys: [],
    change: (term) => changeTokens(term, request, caller, respond, contextOf(term)),
    deadlineMs: performance.now() + CHANGE_MS,
    failed: (why) => respond(failed('internal', `Database error: ${why}.`, 'unknown')),
  }
}

/** Lists, returns or changes stored modules, as `manageModules` of the executor does. */
export function modulesTask(request: ModuleRequest, caller: Caller | undefined, respond: Respond): Task {
  return {
    keys: [],
    change: (term) => manageModules(term, request, caller, respond, contextOf(term)),
    deadlineMs: performance.now() + CHANGE_MS,
    failed: (why) => respond(failed('overloaded', `Database error: ${why}.`, 'unknown')),
  }
}

/** Restores some entries of a backup, as `restoreChunk` of the executor does; null undoes an unfinished restore. */
export function restoreTask(piece: RestoreChunk | null, respond: Respond): Task {
  return {
    // Prefetch `RESTORED_ACCESS_KEY`, because it is read after the first changes have been made.
    keys: [...(piece === null ? [] : keysIn(piece)), RESTORED_ACCESS_KEY],
    restores: true,
    change: (term) => {
      if (piece === null) undoRestore(term, respond, contextOf(term))
      else restoreChunk(term, piece, respond, contextOf(term))
    },
    deadlineMs: performance.now() + CHANGE_MS,
    failed: (why) => respond(failed('overloaded', `Database error: ${why}.`, 'unknown')),
  }
}

function contextOf({ layers }: Term) {
  const { batchBytesMax } = DEFAULT_EXECUTOR_OPTIONS
  const timeMs = (): number => layers.building.timeMs
  return { batchBytesMax, shortage: null, memberBelow, timeMs, isLocalAdmin: () => false }
}

function keysIn({ patch }: RestoreChunk): readonly string[] {
  try {
    return [...decodePatch(patch).entries.keys()]
  } catch {
    // `restoreChunk` reports the error.
    return []
  }
}
