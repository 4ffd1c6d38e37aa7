import { randomBytes } from 'node:crypto'
import type { Tokens } from '../access/index.ts'
import type { CompleteRestore } from '../codec/lineage.ts'
import { isOfKind } from '../codec/session-name.ts'
import { DEFAULT_EXECUTOR_OPTIONS, idleTimeoutMs, type WarmPrograms } from '../exec/shared.ts'
import { moduleReader, readLatestRestore, readTokens } from './administration.ts'
import type { Connection, Row } from './connection.ts'
import type { Connector } from './connector.ts'
import type { Lane } from './lane.ts'
import { lazyConnection } from './lazy-connection.ts'
import { toName } from './rows.ts'
import { RANGE_BYTES, type Statement } from './statements.ts'

/**
 * How often expired keys are deleted. Programs treat a key as missing as soon as it expires, but watches are notified
 * only when it is deleted.
 */
const SWEEP_INTERVAL_MS = 500
/** If the sweeping process stops, another one takes over after this time. */
const CLAIM_MS = 3_000
/** How often idle sessions are dropped. */
const SESSIONS_INTERVAL_MS = 60_000
/** The maximum number of keys, tombstones and sessions per sweep. After a full page, the next sweep starts immediately. */
const ROWS_MAX = 1_000
/** A search for due rows starts this long before the previous search ended, to include slow commits. */
const OVERLAP_MS = 20_000
/** How often the search starts from the beginning, to include even slower commits, and that search's timeout. */
const FULL_SEARCH_INTERVAL_MS = 3_600_000
const FULL_SEARCH_MS_MAX = 120_000

/** How long the result of `usage` is cached. */
const USAGE_CACHE_MS = 1_000

/**
 * Runs periodic maintenance. Twice a second, it reloads the access tokens, and deletes expired keys and old tombstones.
 * About once a minute, it also drops idle sessions.
 *
 * Only one process at a time deletes keys, because its batches would otherwise conflict with those of every other
 * process. Correctness does not depend on that. Errors can be ignored, because a later sweep retries the work.
 */
export type Sweeper = ReturnType<typeof sweeper>

/**
 * Creates a `Sweeper`. It deletes expired keys by queuing a task on `writes`. Each sweep also reloads the access
 * tokens and the latest restore, and passes them to `onReloaded`, because another server may have changed them. It
 * does the same for the modules and `warm`.
 */
export function sweeper(
  connector: Connector,
  writes: Lane,
  warm: WarmPrograms,
  onReloaded: (tokens: Tokens | null, restore: CompleteRestore | undefined) => void,
) {
  const lazy = lazyConnection(connector, false)
  const readModules = moduleReader(warm)
  const processId = randomBytes(8)
  const findExpired = dueRowFinder()
  const findTombstones = dueRowFinder()
  let nextMs = performance.now()
  let nextClaimMs = 0
  /** Shrinks after a failure, because the keys may have too many index entries for one transaction. */
  let keysMax = ROWS_MAX
  // Add jitter, so that the servers sharing this database do not all run the same cleanup at the same time.
  let nextSessionsMs = performance.now() + Math.random() * SESSIONS_INTERVAL_MS
  let lastSession: unknown = Buffer.alloc(0)
  let isBusy = false
  let isDeleting = false
  let isClosed = false
  let usage: ReturnType<typeof readUsage> = Promise.resolve(null)
  let usedMs = Number.NEGATIVE_INFINITY
  let expiryLagMs = 0

  const sweep = async (): Promise<void> => {
    const connection = await lazy.get()
    if (isClosed) return lazy.drop()
    const timeMs = await connection.ordering.sampleHorizon()
    // Read the tokens last, so that they cannot overwrite newer ones that a batch has reported in between.
    const restore = await readLatestRestore(connection)
    onReloaded(await readTokens(connection), restore)
    await readModules(connection)
    if (performance.now() >= nextClaimMs) await deleteDueRows(connection, timeMs)
    if (performance.now() >= nextSessionsMs) await dropSessions(connection, timeMs)
  }

  const deleteDueRows = async (connection: Connection, timeMs: number): Promise<void> => {
    const { run, statements } = connection
    const wasDeleting = isDeleting
    const [expired, tombstones] = await Promise.all([
      wasDeleting ? [] : findExpired(connection, statements.expired, timeMs),
      findTombstones(connection, statements.oldTombstones, timeMs),
    ])
    if (!wasDeleting) expiryLagMs = Math.round(timeMs - Number(expired[0]?.expires ?? timeMs))
    // An idle store is never written to.
    if (expired.length + tombstones.length === 0 && !isDeleting) return
    if ((await run(statements.claimSweep, [processId, timeMs, CLAIM_MS])).length === 0) {
      nextClaimMs = performance.now() + CLAIM_MS / 2
      return
    }
    if (expired.length > 0) deleteKeys(expired)
    if (tombstones.length > 0) await run(statements.dropTombstones, [tombstones.map(({ key }) => key), timeMs])
    if (tombstones.length === ROWS_MAX) nextMs = 0
  }

  const deleteKeys = (expired: readonly Row[]): void => {
    // The batch fetches the values too.
    const keys: string[] = []
    let bytes = 0
    for (const row of expired) {
      if (bytes >= RANGE_BYTES || keys.length === keysMax) break
      keys.push(toName(row.key))
      bytes += Number(row.bytes)
    }
    isDeleting = true
    writes.do({
      keys,
      // A batch deletes all expired keys that it fetches.
      change: () => {},
      deadlineMs: performance.now() + CLAIM_MS,
      committed: () => {
        isDeleting = false
        if (keys.length === keysMax || bytes >= RANGE_BYTES) nextMs = 0
        keysMax = Math.min(ROWS_MAX, Math.ceil(1.1 * keysMax))
      },
      failed: () => {
        isDeleting = false
        keysMax = Math.ceil(keys.length / 8)
        // Give another process the chance to take over.
        nextClaimMs = performance.now() + 2 * CLAIM_MS
      },
    })
  }

  /** Examines one page of sessions. One statement for all of them would conflict with every writer, or time out. */
  const dropSessions = async ({ run, statements }: Connection, timeMs: number): Promise<void> => {
    const rows = await run(statements.sessionTimes, [lastSession, ROWS_MAX])
    const { oneShotIdleMs } = DEFAULT_EXECUTOR_OPTIONS
    const idleMsOf = (id: string) => idleTimeoutMs(id, DEFAULT_EXECUTOR_OPTIONS)
    const idle = rows.filter(({ id, changed }) => {
      return !isOfKind('restore', toName(id)) && Number(changed) < timeMs - idleMsOf(toName(id))
    })
    // A session that has been used since the query has a much later time.
    if (idle.length > 0) await run(statements.dropSessions, [idle.map(({ id }) => id), timeMs - oneShotIdleMs])
    lastSession = rows[ROWS_MAX - 1]?.id ?? Buffer.alloc(0)
    if (rows.length === ROWS_MAX) nextMs = 0
    else nextSessionsMs = performance.now() + SESSIONS_INTERVAL_MS * (0.5 + Math.random())
  }

  return {
    /** Recent usage statistics; null if unknown. */
    usage: () => {
      const connection = lazy.held()
      if (connection !== null && performance.now() - usedMs >= USAGE_CACHE_MS) {
        usedMs = performance.now()
        usage = readUsage(connection).catch(() => null)
      }
      return usage
    },
    /** How long the oldest expired key had been waiting for its deletion at the latest search, in ms. */
    expiryLagMs: (): number => expiryLagMs,
    tick: (): void => {
      if (isBusy || performance.now() < nextMs) return
      isBusy = true
      nextMs = Number.POSITIVE_INFINITY
      sweep()
        .catch(() => lazy.drop())
        .finally(() => {
          isBusy = false
          nextMs = Math.min(nextMs, performance.now() + SWEEP_INTERVAL_MS * (0.5 + Math.random()))
        })
    },
    close: async (): Promise<void> => {
      isClosed = true
      await lazy.close()
    },
  }
}

/**
 * Returns a function that finds the oldest rows that are due at `timeMs`. Each search continues near the previous one,
 * because the start of the index consists of deleted rows, which the database keeps for hours.
 */
function dueRowFinder() {
  let fromMs = 0
  let fullSearchAtMs = 0
  return async ({ run }: Connection, statement: Statement, timeMs: number): Promise<readonly Row[]> => {
    if (performance.now() >= fullSearchAtMs) {
      fromMs = 0
      fullSearchAtMs = performance.now() + FULL_SEARCH_INTERVAL_MS
    }
    const search = fromMs === 0 ? { ...statement, query_timeout: FULL_SEARCH_MS_MAX } : statement
    const rows = await run(search, [fromMs, timeMs, ROWS_MAX])
    fromMs = Math.min(Number(rows[0]?.expires ?? timeMs), timeMs - OVERLAP_MS)
    return rows
  }
}

/** Reads the number of entries, sessions and bytes stored. Returns null if the database engine does not report them. */
async function readUsage(connection: Connection) {
  if (connection.statements.usage === null) return null
  const [row] = await connection.run(connection.statements.usage)
  return { entries: Number(row?.entries), sessions: Number(row?.sessions), bytes: Number(row?.bytes) }
}
