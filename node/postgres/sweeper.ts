import type { Tokens } from '../access/index.ts'
import { DEFAULT_EXECUTOR_OPTIONS } from '../exec/index.ts'
import { readTokens } from './administration.ts'
import type { Connection } from './connection.ts'
import type { Connector } from './connector.ts'
import type { Lane } from './lane.ts'
import { lazyConnection } from './lazy-connection.ts'
import { toName } from './rows.ts'

/**
 * How often expired keys are deleted. Programs treat a key as missing as soon as it expires, but watches are notified
 * only when it is deleted.
 */
const SWEEP_INTERVAL_MS = 500
/** How often old tombstones and idle sessions are dropped. */
const CLEANUP_INTERVAL_MS = 60_000
/** Maximum number of expired keys deleted per sweep. */
const EXPIRED_MAX = 500
/**
 * Maximum number of tombstones dropped per SQL statement. Without a limit, the statement could time out after a mass
 * deletion.
 */
const TOMBSTONES_MAX = 10_000

/** How long the result of `usage` is cached. */
const USAGE_CACHE_MS = 1_000

/**
 * Runs periodic maintenance. Twice a second, it reloads the access tokens and deletes expired keys. About once a
 * minute, it also drops old tombstones and idle sessions.
 *
 * Every Decree server that shares the database sweeps the whole store. Errors can be ignored, because a later sweep
 * retries the work.
 */
export type Sweeper = ReturnType<typeof sweeper>

/**
 * Creates a `Sweeper`. It deletes expired keys by queuing a request on `writes`. Each sweep also reloads the access
 * tokens and passes them to `onTokens`, because another server may have changed them.
 */
export function sweeper(connector: Connector, writes: Lane, onTokens: (tokens: Tokens | null) => void) {
  const lazy = lazyConnection(connector, false)
  let nextMs = performance.now()
  // Add jitter, so that the servers sharing this database do not all run the same cleanup at the same time.
  let nextRecordsMs = performance.now() + Math.random() * CLEANUP_INTERVAL_MS
  let isBusy = false
  let usage: ReturnType<typeof readUsage> = Promise.resolve(null)
  let usedMs = Number.NEGATIVE_INFINITY
  let isClosed = false

  const sweep = async (): Promise<void> => {
    const connection = await lazy.get()
    if (isClosed) return lazy.drop()
    const { statements } = connection
    await connection.ordering.sampleHorizon()
    onTokens(await readTokens(connection))
    const rows = await connection.run(statements.expired, [EXPIRED_MAX])
    if (rows.length > 0) {
      const keys = rows.map(({ key }) => toName(key))
      // `change` can be a no-op, because a transaction automatically deletes any expired keys that it loads.
      writes.do({ keys, change: () => {}, deadlineMs: performance.now() + SWEEP_INTERVAL_MS, failed: () => {} })
    }
    if (performance.now() < nextRecordsMs) return
    nextRecordsMs = performance.now() + CLEANUP_INTERVAL_MS * (0.5 + Math.random())
    const [row] = await connection.run(statements.dropTombstones, [TOMBSTONES_MAX])
    if (Number(row?.dropped) === TOMBSTONES_MAX) {
      // More tombstones may remain, so continue in the next sweep.
      nextRecordsMs = 0
      return
    }
    const { sessionIdleMs, oneShotIdleMs } = DEFAULT_EXECUTOR_OPTIONS
    await connection.run(statements.dropSessions, [sessionIdleMs, oneShotIdleMs])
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
    tick: (): void => {
      if (isBusy || performance.now() < nextMs) return
      isBusy = true
      sweep()
        .catch(() => lazy.drop())
        .finally(() => {
          isBusy = false
          nextMs = performance.now() + SWEEP_INTERVAL_MS * (0.5 + Math.random())
        })
    },
    close: async (): Promise<void> => {
      isClosed = true
      await lazy.close()
    },
  }
}

/** Reads the number of entries, sessions and bytes stored. Returns null if the database engine does not report them. */
async function readUsage(connection: Connection) {
  if (connection.statements.usage === null) return null
  const [row] = await connection.run(connection.statements.usage)
  return { entries: Number(row?.entries), sessions: Number(row?.sessions), bytes: Number(row?.bytes) }
}
