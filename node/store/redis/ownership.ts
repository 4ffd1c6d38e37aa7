import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { StoreError } from '../errors.ts'
import { CLIENT_NAME_PREFIX, type Connection } from './connection.ts'
import { type Instance, keyCount, pairsOf } from './instance.ts'
import { HEAD, KEYS, MARK_DAMAGED, REDIS_FORMAT, REPLACED, RESUME_OWNERSHIP, TAKE_OWNERSHIP } from './scripts.ts'

/**
 * How many seconds a node's connection may be idle before another process can take over the store. A healthy node polls
 * Redis regularly, so an idle node is presumed dead.
 *
 * The idle node may in fact be only frozen or disconnected. Even then it cannot return stale data, because it stops
 * serving reads after a shorter timeout (`HELD_MS_MAX` in `writer.ts`).
 */
const IDLE_S_MAX = 20
/** How long a starting node waits for another node's connection to close, in ms. */
const DISCONNECT_WAIT_MS_MAX = 1_000
/**
 * How long the store's new owner waits for the previous owner to disconnect, in ms. The previous owner detects the
 * takeover at its next periodic check and shuts down.
 */
const TAKEOVER_WAIT_MS_MAX = 5_000
const REPLICA_MESSAGE = 'it comes from a replica, which may lack writes that were confirmed.'
const STALE_SNAPSHOT_MESSAGE =
  'Redis was started without its append-only file, and may lack writes that were confirmed.'

/** The store's metadata, such as its owner and format, from the Redis hash `decree:head`. Empty for a new store. */
export type Head = ReadonlyMap<string, string>

/**
 * Makes this node the owner of the data in Redis, and returns the metadata in `decree:head`. Rejects with a StoreError
 * if another node is using the data or the data is unusable.
 */
export async function takeOver(connection: Connection, instance: Instance): Promise<Head> {
  const { place, token } = connection
  await waitForExclusiveUse(connection)
  const head = await headOf(connection)
  if (head.size === 0) await throwIfNotEmpty(connection, instance)
  await throwIfUnusable(connection, head, instance)
  const replid = instance.info.get('master_replid') ?? ''
  const taken = await connection.call(
    'EVAL',
    TAKE_OWNERSHIP,
    '0',
    token,
    head.get('owner') ?? '',
    replid,
    `${REDIS_FORMAT}`,
  )
  if (taken !== 1) throw lockedBy(place, 'another node')
  // The previous owner may have reconnected since our first check. Give it time to notice the takeover and disconnect.
  await waitForExclusiveUse(connection, TAKEOVER_WAIT_MS_MAX)
  // The previous owner may have woken up and written just before we took over, so read the metadata again.
  return headOf(connection)
}

/**
 * Resumes ownership of the data after this node has reconnected to Redis. Rejects with a StoreError if the data is
 * unusable.
 */
export async function resumeOwnership(connection: Connection, instance: Instance): Promise<void> {
  await throwIfUnusable(connection, await headOf(connection), instance)
  await connection.call('EVAL', RESUME_OWNERSHIP, '0', connection.token, instance.info.get('master_replid') ?? '')
}

/**
 * Marks the data as unusable if Redis was restarted with `appendonly` off. In that mode, Redis loads its last snapshot,
 * which may be missing recent writes. Turning `appendonly` back on does not recover them.
 */
export async function invalidateIfStale(connection: Connection, { info, settings }: Instance): Promise<void> {
  if (settings.get('appendonly') === 'yes' || info.get('role') !== 'master') return
  const replid = (await headOf(connection)).get('replid')
  if (replid === undefined || replid === info.get('master_replid')) return
  await connection.call('EVAL', MARK_DAMAGED, '0', STALE_SNAPSHOT_MESSAGE)
}

export async function headOf(connection: Connection): Promise<Head> {
  return pairsOf(await connection.call('HGETALL', HEAD))
}

/**
 * Waits up to `waitMsMax` for other nodes to disconnect, because Redis may take a moment to notice that a node was
 * killed. Rejects with a StoreError (code `locked`) if another node is still connected to any database on the Redis
 * instance.
 */
export async function waitForExclusiveUse(connection: Connection, waitMsMax = DISCONNECT_WAIT_MS_MAX): Promise<void> {
  const startedMs = performance.now()
  for (;;) {
    const other = await addressOfOther(connection)
    if (other === null) return
    if (performance.now() - startedMs > waitMsMax) {
      throw lockedBy(connection.place, `another node, which is connected from ${other}`)
    }
    await delay(50)
  }
}

/** Returns the address of another node that is connected to this Redis instance, or null if there is none. */
async function addressOfOther({ token, call }: Connection): Promise<string | null> {
  for (const line of String(await call('CLIENT', 'LIST')).split('\n')) {
    const fields = new Map(line.split(' ').map((field) => [field.replace(/=.*/, ''), field.replace(/^[^=]*=/, '')]))
    const name = fields.get('name') ?? ''
    if (
      !name.startsWith(CLIENT_NAME_PREFIX) ||
      name === `${CLIENT_NAME_PREFIX}${token}` ||
      Number(fields.get('idle')) > IDLE_S_MAX
    )
      continue
    return fields.get('addr') ?? ''
  }
  return null
}

export function lockedBy(place: string, whom: string): StoreError {
  return new StoreError('locked', `${place} is in use by ${whom}; each node needs a dedicated Redis.`)
}

/** Refuses to create a store in an instance that is not empty. */
async function throwIfNotEmpty(connection: Connection, instance: Instance): Promise<void> {
  const { place } = instance
  const own = Number(await connection.call('EXISTS', ...KEYS))
  const count = keyCount(instance)
  const replaced = Number(await connection.call('EXISTS', REPLACED))
  if (own > replaced) throw new StoreError('corrupt', `the data in ${place} is incomplete: ${HEAD} is missing.`)
  if (count === own) return
  const what = `${place} holds other data, ${count - own} keys`
  throw new StoreError('unusable', `${what}; each node needs an empty, dedicated Redis, not just a database number.`)
}

/**
 * Rejects with a StoreError if the data has a newer format, is damaged, or comes from a promoted replica. Such a
 * replica may be missing writes that its master acknowledged.
 *
 * The `MARK_REPLICAS` script flags replicas, but can miss one that was connected only briefly. We therefore also check
 * `master_replid2`, which Redis sets on promotion. That id does not survive a Redis restart, so when we detect a
 * replica, we permanently record its data as damaged.
 */
async function throwIfUnusable(connection: Connection, head: Head, { place, info }: Instance): Promise<void> {
  if (head.size === 0) return
  const format = Number(head.get('format'))
  if (format > REDIS_FORMAT) {
    const known = `this node reads formats up to ${REDIS_FORMAT}`
    throw new StoreError('newer_format', `${place} was written by a newer release, in format ${format}; ${known}.`)
  }
  const damage = head.get('damage')
  if (damage !== undefined) throw new StoreError('corrupt', `the data in ${place} cannot be used: ${damage}`)
  const wasPromoted = !/^0*$/.test(info.get('master_replid2') ?? '') && info.get('master_replid') !== head.get('replid')
  if (!head.has('copy') && !wasPromoted) return
  await connection.call('EVAL', MARK_DAMAGED, '0', REPLICA_MESSAGE)
  throw new StoreError('corrupt', `the data in ${place} cannot be used: ${REPLICA_MESSAGE}`)
}
