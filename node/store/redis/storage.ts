import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { type DurableStore, type DurableStoreOptions, openStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { recordLog } from '../memory/record-log.ts'
import { type OpenStorage, type Storage, type StorageUsage, UNMEASURED } from '../storage.ts'
import { type Connection, connect, newToken, placeOf, toStoreError, Unavailable } from './connection.ts'
import { readData } from './data.ts'
import { type Instance, inspectInstance, isPreparing, throwIfUnsafe } from './instance.ts'
import { invalidateIfStale, resumeOwnership, takeOver } from './ownership.ts'
import { MARK_REPLICAS } from './scripts.ts'
import { redisWriter, type WriterOptions } from './writer.ts'

/**
 * Options for Redis storage. By default, the node gives up on Redis after a 30 s outage, or when the write queue
 * reaches 256 MiB.
 */
export interface RedisOptions extends Pick<WriterOptions, 'onSync' | 'warn' | 'patienceMs' | 'waitingBytesMax'> {
  /** Interval between health checks of the Redis instance, in ms. Default 2 s. */
  readonly checkMs: number
}

const DEFAULTS: RedisOptions = {
  onSync: () => undefined,
  warn: () => undefined,
  patienceMs: 30_000,
  waitingBytesMax: 256 * 2 ** 20,
  checkMs: 2_000,
}

/** How long a node waits at startup for Redis to rewrite its append-only file, in ms. */
const REWRITE_MS_MAX = 60_000

/** Opens a store in a dedicated Redis instance. `url` starts with `redis://` or `rediss://`. */
export function openRedisStore(
  url: string,
  options: Partial<RedisOptions & DurableStoreOptions> = {},
): Promise<DurableStore> {
  return openStore(redisStorage(url, options), options)
}

/**
 * Creates a Redis-backed `Storage`. Reads are served from an in-memory copy of all rows, which is loaded at startup.
 */
export function redisStorage(url: string, options: Partial<RedisOptions> = {}): Storage {
  return { open: (failed) => open(url, { ...DEFAULTS, ...options }, failed) }
}

async function open(url: string, options: RedisOptions, failed: (failure: unknown) => void): Promise<OpenStorage> {
  let connection: Connection | null = null
  try {
    connection = await connect(url, newToken())
    const { place, token } = connection
    const instance = await waitUntilReady(connection)
    await invalidateIfStale(connection, instance)
    throwIfUnsafe(instance)
    const head = await takeOver(connection, instance)
    const [first = 1, next = 1] = (head.get('log') ?? '').split(' ').map(Number)
    const log = { first, next }
    const data = await readData(connection, head, log)
    const monitor = instanceMonitor(options.warn)
    await monitor.see(connection, instance)
    const writer = redisWriter({
      ...options,
      id: head.get('id') ?? '',
      position: Number(head.get('position')),
      log,
      connection,
      reconnect: () => reconnect(url, token),
      failed,
    })
    await writer.begin()
    const checking = setInterval(() => writer.check((connection) => monitor.look(connection)), options.checkMs)
    return {
      tables: data.tables.committedBy(writer.queue.commit),
      log: recordLog(place, writer.queue, log, data.records),
      isHeld: writer.isHeld,
      measure: monitor.usage,
      close: () => {
        clearInterval(checking)
        return writer.close()
      },
    }
  } catch (thrown) {
    connection?.close()
    throw toStoreError(placeOf(url), thrown)
  }
}

/** Monitors the Redis instance's memory usage, durability settings and replicas while the node is running. */
function instanceMonitor(warn: (message: string) => void) {
  let usage: StorageUsage = UNMEASURED
  let hasWarned = false
  const see = async (connection: Connection, { place, info, settings }: Instance): Promise<void> => {
    const maxBytes = Number(settings.get('maxmemory')) || Number.POSITIVE_INFINITY
    usage = {
      // The append-only file keeps overwritten values until Redis rewrites it. Its size would overstate the amount of
      // data, so report 0.
      fileBytes: 0,
      freeBytes: Math.max(0, maxBytes - Number(info.get('used_memory') ?? 0)),
      diskBytes: maxBytes,
      limitedBy: 'its Redis',
    }
    if (info.get('connected_slaves') === '0') return
    await connection.call('EVAL', MARK_REPLICAS, '0')
    if (hasWarned) return
    hasWarned = true
    warn(`${place} has a replica, which the node cannot use: after a failover to it, the data is lost`)
  }
  return {
    usage: (): StorageUsage => usage,
    see,
    /** Checks the instance again. Rejects with a StoreError if Redis could now lose acknowledged writes. */
    look: async (connection: Connection): Promise<void> => {
      const instance = await inspectInstance(connection)
      throwIfUnsafe(instance)
      await see(connection, instance)
    },
  }
}

/** Reconnects a running node to Redis, and verifies that the instance and its data are still usable. */
async function reconnect(url: string, token: string): Promise<Connection> {
  const connection = await connect(url, token)
  try {
    const instance = await inspectInstance(connection)
    if (instance.info.get('loading') === '1') throw new Unavailable('it is reading its files', true)
    await invalidateIfStale(connection, instance)
    throwIfUnsafe(instance)
    await resumeOwnership(connection, instance)
    return connection
  } catch (thrown) {
    connection.close()
    throw thrown
  }
}

/** Waits until Redis has finished loading its data and rewriting its append-only file. */
async function waitUntilReady(connection: Connection): Promise<Instance> {
  const startedMs = performance.now()
  for (;;) {
    const instance = await inspectInstance(connection)
    if (!isPreparing(instance)) return instance
    const isLoading = instance.info.get('loading') === '1'
    if (!isLoading && performance.now() - startedMs > REWRITE_MS_MAX) {
      const { place } = connection
      throw new StoreError('unusable', `${place} has not finished rewriting its append-only file; see its log.`)
    }
    await delay(100)
  }
}
