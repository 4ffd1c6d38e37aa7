import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { markRedisDataDamaged, openRedisStore, type Store } from '../../node/store/index.ts'
import { merge } from '../../node/store/testing/conformance.ts'
import { RedisServer } from '../support/redis-server.ts'
import { Relay } from '../support/relay.ts'
import { waitFor } from '../support/wait.ts'

// Tests how a node reacts when Redis may have lost writes. Either Redis restarted without its append-only file, or the
// node never learned the outcome of a write.

const ROLLBACK_MESSAGE = 'Redis reverted to older data while a node was using it.'
const put = (store: Store, slot: number) => store.write([merge(slot, { entries: { [`k${slot}`]: 'x' } })])

const rejectionMessage = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'it did not fail',
    (error: Error) => error.message,
  )

let server: RedisServer
let relay: Relay

beforeEach(async () => {
  server = await RedisServer.start()
  relay = await Relay.open(server)
})
afterEach(async () => {
  await relay.close()
  await server.remove()
})

const waitForAofRewrite = () =>
  waitFor('the append-only file', async () =>
    /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(String(await server.command('INFO', 'persistence'))),
  )

/** The number of scripts that Redis has executed. */
const countScriptCalls = async () =>
  Number(/cmdstat_eval:calls=(\d+)/.exec(String(await server.command('INFO', 'commandstats')))?.[1])

/**
 * Writes once, makes Redis save a snapshot, and writes again. If Redis later restarts without its append-only file, it
 * loses the second write.
 */
async function writeTwice(): Promise<Store> {
  const first = await openRedisStore(server.url)
  await put(first, 1)
  await first.close()
  await server.command('SAVE')
  const second = await openRedisStore(relay.url)
  await put(second, 2)
  return second
}

describe('a Redis that restarts from a snapshot instead of its append-only file', () => {
  it("is rejected by the running node and by later ones, even if the snapshot predates the node's start", async () => {
    const store = await writeTwice()
    await server.kill()
    relay.switchTo({ host: server.host, port: 1 })
    await server.restart({ appendonly: 'no' })
    await server.command('CONFIG', 'SET', 'appendonly', 'yes')
    await waitForAofRewrite()
    relay.switchTo(server)
    expect(await rejectionMessage(put(store, 3))).toContain(ROLLBACK_MESSAGE)
    await store.close()
    expect(await rejectionMessage(openRedisStore(server.url))).toContain(ROLLBACK_MESSAGE)
  })

  it('is still rejected if appendonly is enabled after a node has failed to start', async () => {
    await (await writeTwice()).close()
    await server.kill()
    await server.restart({ appendonly: 'no' })
    expect(await rejectionMessage(openRedisStore(server.url))).toContain('its appendonly is no')
    await server.command('CONFIG', 'SET', 'appendonly', 'yes')
    expect(await rejectionMessage(openRedisStore(server.url))).toContain('cannot be used: ')
  })

  it('is usable again after a restart with the append-only file', async () => {
    await (await writeTwice()).close()
    await server.kill()
    await server.restart({ appendonly: 'no' })
    expect(await rejectionMessage(openRedisStore(server.url))).toContain('its appendonly is no')
    await server.kill()
    await server.restart()
    const store = await openRedisStore(server.url)
    expect(store.view.revision).toBe(2)
    await store.close()
  })

  it('stays usable if appendonly was only disabled temporarily at run time, even after an earlier restart', async () => {
    const store = await openRedisStore(server.url)
    await put(store, 1)
    await server.kill()
    await server.restart()
    await put(store, 2)
    await server.command('CONFIG', 'SET', 'appendonly', 'no')
    await store.close()
    expect(await rejectionMessage(openRedisStore(server.url))).toContain('its appendonly is no')
    await server.command('CONFIG', 'SET', 'appendonly', 'yes')
    const again = await openRedisStore(server.url)
    expect(again.view.revision).toBe(2)
    await again.close()
  })
})

it('data can be marked as unusable even when Redis is out of memory', async () => {
  const store = await openRedisStore(server.url)
  await put(store, 1)
  await store.close()
  await server.command('CONFIG', 'SET', 'maxmemory', '1')
  await markRedisDataDamaged(server.url, 'It is damaged.')
  await server.command('CONFIG', 'SET', 'maxmemory', '0')
  expect(await rejectionMessage(openRedisStore(server.url))).toContain('It is damaged.')
})

describe('a write', () => {
  it('is harmless if it arrives after its own retry and after later writes', async () => {
    const store = await openRedisStore(relay.url, { checkMs: 1_000_000 })
    await put(store, 1)
    const deliver = relay.delay()
    await put(store, 2)
    await put(store, 3)
    const before = await countScriptCalls()
    deliver()
    await waitFor('the late write', async () => (await countScriptCalls()) > before)
    await put(store, 4)
    await store.close()
    const again = await openRedisStore(server.url)
    expect(again.view.revision).toBe(4)
    await again.close()
  })

  it('is not acknowledged if Redis no longer syncs it to disk', async () => {
    const store = await openRedisStore(server.url, { checkMs: 1_000_000 })
    await put(store, 1)
    await server.command('CONFIG', 'SET', 'appendonly', 'no')
    expect(await rejectionMessage(put(store, 2))).toContain('its appendonly is no')
    await store.close()
    // Restart Redis to check that its append-only file contains every acknowledged write.
    await server.kill()
    await server.restart()
    const again = await openRedisStore(server.url)
    expect(again.view.revision).toBe(1)
    await again.close()
  })

  it('is not acknowledged if Redis executed only part of it and the response was lost', async () => {
    await server.command('ACL', 'SETUSER', 'node', 'on', '>secret', '~*', '+@all')
    const url = relay.url.replace('redis://', 'redis://node:secret@')
    const store = await openRedisStore(url, { checkMs: 1_000_000 })
    await put(store, 1)
    const position = await server.command('HGET', 'decree:head', 'position')
    await server.command('ACL', 'SETUSER', 'node', '-rpush')
    relay.isMuted = true
    const writing = rejectionMessage(put(store, 2))
    await waitFor(
      'the partial write',
      async () => (await server.command('HGET', 'decree:head', 'position')) !== position,
    )
    await server.command('ACL', 'SETUSER', 'node', '+rpush')
    relay.isMuted = false
    relay.switchTo(server)
    expect(await writing).toContain('cannot be used: ')
    await store.close()
    expect(await rejectionMessage(openRedisStore(server.url))).toContain('cannot be used: ')
  })
})
