import { StoreError } from '../errors.ts'
import { type Connection, Refused, type Reply } from './connection.ts'

/** The status and configuration of the node's Redis instance. */
export interface Instance {
  /** The name that identifies the instance in error messages. */
  readonly place: string
  /** The fields of `INFO`. */
  readonly info: ReadonlyMap<string, string>
  /** The Redis settings that affect durability and eviction (see `SETTINGS`). */
  readonly settings: ReadonlyMap<string, string>
}

/** The settings that make Redis sync writes before acknowledging them. */
const REQUIRED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ['appendonly', 'yes'],
  ['appendfsync', 'always'],
  ['no-appendfsync-on-rewrite', 'no'],
])
const SETTINGS = [...REQUIRED_SETTINGS.keys(), 'maxmemory', 'maxmemory-policy']

/**
 * The oldest supported major version of Redis. Older versions lack features that the store uses, such as `INFO` and
 * `CONFIG GET` with multiple arguments.
 */
const MAJOR_MIN = 7

/** Queries the instance's status and settings. Rejects with a StoreError if Redis does not provide them. */
export async function inspectInstance(connection: Connection): Promise<Instance> {
  const { place } = connection
  try {
    const info = parseInfo(await connection.call('INFO'))
    const version = info.get('redis_version') ?? ''
    if (Number.parseInt(version, 10) < MAJOR_MIN) {
      throw unusable(`${place} is version ${version}; the store needs version ${MAJOR_MIN} or newer`)
    }
    return { place, info, settings: pairsOf(await connection.call('CONFIG', 'GET', ...SETTINGS)) }
  } catch (thrown) {
    if (!(thrown instanceof Refused)) throw thrown
    const needs = 'a node needs INFO, CONFIG GET and CLIENT LIST to check that its data is safe there'
    throw new StoreError('unusable', `${place} does not let this user query its state; ${needs}.`, thrown)
  }
}

/**
 * Throws an `unusable` StoreError if Redis could lose acknowledged writes.
 *
 * With `appendfsync always`, Redis syncs its append-only file before it replies to a command, and exits if the sync
 * fails. `no-appendfsync-on-rewrite` must be off, because it makes Redis skip that sync while the file is being
 * rewritten. See `beforeSleep` and `flushAppendOnlyFile` in the Redis source.
 */
export function throwIfUnsafe({ place, info, settings }: Instance): void {
  // Check `cluster_enabled` rather than the server mode field, which has different names in Valkey and Redis.
  if (info.get('cluster_enabled') === '1')
    throw unusable(`${place} is part of a Redis cluster; use a standalone server`)
  if (info.get('role') !== 'master') {
    throw unusable(`${place} is a replica, which does not accept writes; use a dedicated Redis for each node`)
  }
  checkSyncSettings(settings, place)
  const policy = settings.get('maxmemory-policy')
  if (Number(settings.get('maxmemory')) > 0 && policy !== 'noeviction') {
    throw unusable(`${place} deletes data when its memory is full; set "maxmemory-policy noeviction", not ${policy}`)
  }
}

function checkSyncSettings(settings: ReadonlyMap<string, string>, place: string): void {
  for (const [name, wanted] of REQUIRED_SETTINGS) {
    const value = settings.get(name)
    if (value === wanted) continue
    // When Redis starts with `appendonly` off, it ignores its append-only file and loads a snapshot that may be stale.
    // Enabling `appendonly` with CONFIG SET would then overwrite the append-only file with the stale data. So recommend
    // a restart instead.
    const how = name === 'appendonly' ? 'and restart Redis' : 'or by CONFIG SET and CONFIG REWRITE'
    const remedy = `set "${name} ${wanted}" in redis.conf, ${how}`
    throw unusable(`${place} could lose writes that it has confirmed, because its ${name} is ${value}; ${remedy}`)
  }
}

/**
 * Checks that Redis is still configured to sync writes before acknowledging them. If it is not, rejects with an
 * `unusable` StoreError.
 */
export async function confirmSync(connection: Connection): Promise<void> {
  checkSyncSettings(pairsOf(await connection.call('CONFIG', 'GET', ...REQUIRED_SETTINGS.keys())), connection.place)
}

/**
 * Whether Redis is still loading its data or rewriting its append-only file. A newly enabled append-only file is
 * incomplete until the rewrite finishes.
 */
export function isPreparing({ info }: Instance): boolean {
  return ['loading', 'aof_rewrite_in_progress', 'aof_rewrite_scheduled'].some((field) => info.get(field) === '1')
}

/** Number of keys in all databases of the instance. */
export function keyCount({ info }: Instance): number {
  let count = 0
  for (const [field, value] of info) {
    if (/^db\d+$/.test(field)) count += Number(/keys=(\d+)/.exec(value)?.[1] ?? 0)
  }
  return count
}

function unusable(message: string): StoreError {
  return new StoreError('unusable', `${message}.`)
}

/** Parses the `name:value` lines of a reply. */
function parseInfo(reply: Reply): ReadonlyMap<string, string> {
  const lines = String(reply).split('\r\n')
  return new Map(
    lines.flatMap((line) => {
      const colon = line.indexOf(':')
      return colon < 0 ? [] : [[line.slice(0, colon), line.slice(colon + 1)]]
    }),
  )
}

/** Parses a reply of alternating names and values. */
export function pairsOf(reply: Reply): ReadonlyMap<string, string> {
  const parts = Array.isArray(reply) ? reply.map(String) : []
  return new Map(parts.flatMap((name, index) => (index % 2 === 0 ? [[name, parts[index + 1] ?? '']] : [])))
}
