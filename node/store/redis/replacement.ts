import { type Connection, connect, newToken, placeOf, toStoreError } from './connection.ts'
import { inspectInstance, throwIfUnsafe } from './instance.ts'
import { headOf, lockedBy, waitForExclusiveUse } from './ownership.ts'
import { MARK_DAMAGED, REPLACE, REPLACED } from './scripts.ts'

/**
 * Marks the data in Redis as damaged, so that future startups fail with `message`. Does nothing if there is no data.
 */
export async function markRedisDataDamaged(url: string, message: string): Promise<void> {
  await withRedis(url, (connection) => connection.call('EVAL', MARK_DAMAGED, '0', message))
}

/**
 * Deletes damaged data, so that a new store can be opened. Rejects with a StoreError: `locked` if another node is using
 * the data, or `unusable` if Redis cannot be used.
 */
export async function replaceRedisData(url: string): Promise<void> {
  await withRedis(url, async (connection) => {
    throwIfUnsafe(await inspectInstance(connection))
    await waitForExclusiveUse(connection)
    const owner = (await headOf(connection)).get('owner') ?? ''
    if ((await connection.call('EVAL', REPLACE, '0', owner)) !== 1) throw lockedBy(connection.place, 'another node')
  })
}

/** Whether this Redis instance has been reset by `replaceRedisData` after its data was lost or damaged. */
export function wasReplacedInRedis(url: string): Promise<boolean> {
  return withRedis(url, async (connection) => (await connection.call('EXISTS', REPLACED)) === 1)
}

/** Calls `use` with a dedicated connection. Rejects with a StoreError if Redis cannot be used. */
async function withRedis<T>(url: string, use: (connection: Connection) => Promise<T>): Promise<T> {
  try {
    const connection = await connect(url, newToken())
    try {
      return await use(connection)
    } finally {
      connection.close()
    }
  } catch (thrown) {
    throw toStoreError(placeOf(url), thrown)
  }
}
