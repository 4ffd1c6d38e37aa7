import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { asBuffer } from '../../codec/records.ts'
import { StoreError, WriteError } from '../errors.ts'
import type { LogRange } from '../memory/record-log.ts'
import { type QueuedWrite, type WriteLimits, writeQueue } from '../memory/write-queue.ts'
import type { RowChange } from '../tables.ts'
import type { OnSync } from '../wal/files.ts'
import { type Connection, Unavailable } from './connection.ts'
import { confirmSync } from './instance.ts'
import { WRITE } from './scripts.ts'

/** Retry interval while Redis is unavailable, in ms. */
const RETRY_MS = 100

export interface WriterOptions {
  /** The store's random id. It lets us notice if Redis was wiped and now holds a different store. */
  readonly id: string
  /** The sequence number of the last write applied to Redis. */
  readonly position: number
  readonly log: LogRange
  readonly connection: Connection
  /** Opens a new connection and checks that Redis is still usable. */
  readonly reconnect: () => Promise<Connection>
  /** How long to keep retrying a write that Redis has not acknowledged, in ms. */
  readonly patienceMs: number
  /** Maximum total size of the log records that are queued for Redis. */
  readonly waitingBytesMax: number
  /** Called once, when no more writes are possible. */
  readonly failed: (failure: unknown) => void
  /** Called with the duration of each write. */
  readonly onSync: OnSync
  /** Receives warnings for operators. */
  readonly warn: (message: string) => void
}

/**
 * How long we assume that we still own the store after a confirmed write, in ms. Keep this period shorter than
 * `IDLE_S_MAX` in `ownership.ts`, so that we stop serving reads before another process can take over.
 */
const HELD_MS_MAX = 15_000
/** How long Redis may be unresponsive before operators are warned, in ms. */
const WARNING_DELAY_MS = 1_000
const LIMITS: Omit<WriteLimits, 'waitingBytesMax'> = {
  recordsMax: Number.POSITIVE_INFINITY,
  dropsMax: Number.POSITIVE_INFINITY,
  commitBytes: 256 * 1024,
}

/**
 * Returns a function that reports the elapsed time in ms. It measures with both the monotonic clock and the wall clock,
 * and takes the larger result. Either clock alone could underestimate: the monotonic clock stops while the machine is
 * suspended, and the wall clock can be set back.
 */
function stopwatch(): () => number {
  const monotonicMs = performance.now()
  const wallClockMs = Date.now()
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallClockMs)
}

/**
 * Sends a store's writes to Redis.
 *
 * Writes are numbered. An unacknowledged write is retried, over a new connection if necessary, and Redis applies it at
 * most once.
 */
export function redisWriter(options: WriterOptions) {
  const { id, patienceMs, reconnect, warn } = options
  const { place, token } = options.connection
  let connection: Connection | null = options.connection
  let { position } = options
  /** A check to run before the next write. */
  let check: ((connection: Connection) => Promise<void>) | null = null
  /**
   * The last successful write, which proves that we owned the store at the time. To be conservative, `agoMs` measures
   * from when the write was sent rather than when it was acknowledged.
   */
  let owned: { readonly over: Connection; readonly agoMs: () => number } | null = null

  const write = async (next: QueuedWrite): Promise<void> => {
    const due = check
    check = null
    if (due !== null) await withRetries(due)
    const command = commandOf(next)
    const startedMs = performance.now()
    await withRetries(async (over) => {
      const agoMs = stopwatch()
      // An operator can turn off fsync in Redis at any time, so recheck the settings before treating a write as
      // durable.
      const [response] = await Promise.all([over.call(...command), confirmSync(over)])
      if (String(response) !== 'done') throw toWriteFailure(place, String(response))
      owned = { over, agoMs }
    })
    if (isEmpty(next)) return
    options.onSync(performance.now() - startedMs)
    position += 1
  }

  const limits = { ...LIMITS, waitingBytesMax: options.waitingBytesMax }
  const queue = writeQueue(place, options.log, limits, write, (failure) => {
    connection?.close()
    options.failed(failure)
  })

  /**
   * Builds the Redis command for a write. An empty write is only a health check, so it does not advance the sequence
   * number.
   */
  const commandOf = (next: QueuedWrite): readonly (string | Buffer)[] => {
    const { records, changes, dropped, log } = next
    return [
      ...['EVAL', WRITE, '0', id, token, `${position}`, `${position + (isEmpty(next) ? 0 : 1)}`],
      ...[`${log.first} ${log.next}`, `${dropped}`, `${records.length}`],
      ...records.map(asBuffer),
      ...argumentsOf(changes),
    ]
  }

  /** Retries `act` until Redis answers, reconnecting whenever the connection is lost. */
  const withRetries = async (act: (connection: Connection) => Promise<void>): Promise<void> => {
    const startedMs = performance.now()
    let hasWarned = false
    while (!queue.isOver()) {
      try {
        if (connection === null) {
          connection = await reconnect()
          watch(connection)
        }
        await act(connection)
        if (hasWarned) warn(`${place} confirms writes again`)
        return
      } catch (thrown) {
        if (!(thrown instanceof Unavailable)) throw thrown
        if (thrown.isLost) {
          connection?.close()
          connection = null
        }
        const awayMs = performance.now() - startedMs
        if (awayMs > patienceMs) {
          const message = `${place} has not confirmed a write for ${Math.round(patienceMs / 1_000)} s: ${thrown.message}.`
          throw new WriteError(message, { cause: thrown })
        }
        if (awayMs > WARNING_DELAY_MS && !hasWarned) {
          hasWarned = true
          warn(`${place} is not confirming writes; retrying for ${patienceMs / 1_000} s: ${thrown.message}`)
        }
        await delay(RETRY_MS)
      }
    }
    throw new Error(`${place} is closed`)
  }

  /**
   * When the connection drops, schedules a no-op to force an immediate reconnect. Otherwise reads would be blocked
   * until the next write, because a disconnected node cannot be sure that it still owns the store.
   */
  const watch = (watched: Connection): void => {
    void watched.lost.then(() => scheduleCheck(async () => undefined))
  }

  /**
   * Schedules a health check to run before the next write. An idle node may not write for a long time, so we queue an
   * empty write if necessary. Even an empty write detects whether Redis has lost earlier writes.
   */
  const scheduleCheck = (wanted: (connection: Connection) => Promise<void>): void => {
    check ??= wanted
    queue.touch()
  }

  return {
    queue,
    check: scheduleCheck,
    /**
     * Starts the writer. Call this before any other method. Another process may have taken over while we were loading
     * the store, so we send an empty write to confirm that we still own it.
     */
    begin: async (): Promise<void> => {
      await write({ records: [], changes: [], dropped: 0, log: options.log })
      watch(options.connection)
    },
    /**
     * Whether this node is certain that it still owns the data (see `OpenStorage.isHeld`). After a reconnect, this is
     * false until a write confirms that no other process has taken over.
     */
    isHeld: (): boolean =>
      owned !== null && owned.over === connection && owned.over.isOpen && owned.agoMs() < HELD_MS_MAX,
    /** Tries to delete the obsolete log records, then closes the writer. Nothing is written afterwards. */
    close: async (): Promise<void> => {
      const last = queue.end()
      // Ignore errors. If the obsolete log records are not deleted now, they are deleted at the next startup.
      if (last !== null && !isEmpty(last)) await connection?.call(...commandOf(last)).catch(() => undefined)
      connection?.close()
    },
  }
}

/** Converts a failure result from the `WRITE` script to an error. */
function toWriteFailure(place: string, response: string): StoreError {
  switch (response) {
    case 'gone':
      return new StoreError('corrupt', `the data of this node was deleted from ${place}.`)
    case 'taken':
      return new StoreError('locked', `another node has taken over ${place}; each node needs a dedicated Redis.`)
    default:
      return new StoreError('corrupt', `the data in ${place} cannot be used: ${response}`)
  }
}

function isEmpty({ records, changes, dropped }: QueuedWrite): boolean {
  return records.length + changes.length + dropped === 0
}

/** Converts row changes to arguments for the `WRITE` script. */
function argumentsOf(changes: readonly RowChange[]): readonly (string | Buffer)[] {
  const tables = new Map<string, { readonly set: Buffer[]; readonly deleted: Buffer[] }>()
  for (const { table, key, value } of changes) {
    const { set, deleted } = tables.get(table) ?? { set: [], deleted: [] }
    if (value === null) deleted.push(asBuffer(key))
    else set.push(asBuffer(key), asBuffer(value))
    tables.set(table, { set, deleted })
  }
  return [...tables].flatMap(([table, { set, deleted }]) => [
    table,
    `${set.length}`,
    ...set,
    `${deleted.length}`,
    ...deleted,
  ])
}
