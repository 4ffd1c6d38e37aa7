import { setTimeout as pause } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openRedisStore, replaceRedisData, type Store, wasReplacedInRedis } from '../../node/store/index.ts'
import { merge } from '../../node/store/testing/conformance.ts'
import { DURABLE, RedisServer } from '../support/redis-server.ts'
import { Relay } from '../support/relay.ts'
import { waitFor } from '../support/wait.ts'

let server: RedisServer
let place: string

beforeEach(async () => {
  server = await RedisServer.start({ ...DURABLE, 'repl-diskless-sync-delay': '0' })
  place = `Redis at ${server.host}:${server.port}`
})
afterEach(() => server.remove())

const put = (store: Store, slot: number) => store.write([merge(slot, { entries: { [`k${slot}`]: 'x' } })])

const rejectionMessage = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'it did not fail',
    (error: Error) => error.message,
  )

async function revisionIn(url: string): Promise<number> {
  const store = await openRedisStore(url)
  const { revision } = store.view
  await store.close()
  return revision
}

describe('a Redis that becomes unavailable', () => {
  it('loses no writes, including those in flight, when it is killed or its connections drop', async () => {
    const store = await openRedisStore(server.url)
    const durable: Promise<void>[] = []
    let slot = 0
    const putSome = async () => {
      for (let n = 0; n < 50; n += 1) {
        slot += 1
        durable.push(put(store, slot))
        if (n % 10 === 0) await durable[slot - 3]
      }
    }
    for (let round = 0; round < 3; round += 1) {
      const putting = putSome()
      await server.kill()
      await server.restart()
      await putting
      const more = putSome()
      await server.command('CLIENT', 'KILL', 'TYPE', 'normal')
      await more
    }
    await Promise.all(durable)
    await store.close()
    const again = await openRedisStore(server.url)
    expect(again.view.revision).toBe(slot)
    expect(again.view.rowCounts.entries).toBe(slot)
    await again.close()
  })

  it('executes a write only once if the response was lost', async () => {
    const relay = await Relay.open(server)
    const store = await openRedisStore(relay.url, { checkMs: 1_000_000 })
    const position = async () => Number(await server.command('HGET', 'decree:head', 'position'))
    const before = await position()
    relay.isMuted = true
    const writing = put(store, 1)
    await waitFor('Redis to execute it', async () => (await position()) === before + 1)
    relay.isMuted = false
    relay.switchTo(server)
    await writing
    expect(await position()).toBe(before + 1)
    await put(store, 2)
    await store.close()
    await relay.close()
    expect(await revisionIn(server.url)).toBe(2)
  })

  it('stops the node with a one-sentence error after a timeout', async () => {
    const store = await openRedisStore(server.url, { patienceMs: 300 })
    await server.kill()
    expect(await rejectionMessage(put(store, 1))).toMatch(
      /^Redis at \S+ has not confirmed a write for 0 s: no connection \(connect ECONNREFUSED \S+\)\.$/,
    )
    await store.close()
  })
})

describe('a Redis that hangs', () => {
  it('stops the node before pending writes use too much memory', async () => {
    const store = await openRedisStore(server.url, { waitingBytesMax: 100_000 })
    server.freeze(true)
    const writing = Array.from({ length: 11 }, (_, n) =>
      rejectionMessage(store.write([merge(n + 1, { entries: { a: 'x'.repeat(10_000) } })])),
    )
    const sentence = `${place} is too slow for this cluster: 0 MiB of writes are pending.`
    expect(new Set(await Promise.all(writing))).toEqual(new Set([sentence]))
    await store.close()
    server.freeze(false)
    expect(await revisionIn(server.url)).toBeLessThanOrEqual(11)
  })

  it('works normally once it resumes', async () => {
    const store = await openRedisStore(server.url)
    server.freeze(true)
    const writing = put(store, 1)
    expect(await Promise.race([writing.then(() => 'written'), pause(200)])).toBeUndefined()
    server.freeze(false)
    await writing
    await store.close()
    expect(await revisionIn(server.url)).toBe(1)
  })
})

describe('lost data', () => {
  it('stops the node, which finds Redis empty on restart', async () => {
    const store = await openRedisStore(server.url, { checkMs: 20 })
    await put(store, 1)
    await server.command('FLUSHALL')
    expect(await rejectionMessage(put(store, 2))).toBe(`the data of this node was deleted from ${place}.`)
    await store.close()
    expect(await revisionIn(server.url)).toBe(0)
  })

  it('stops even an idle node', async () => {
    const store = await openRedisStore(server.url, { checkMs: 20 })
    await put(store, 1)
    await server.command('FLUSHALL')
    await waitFor('the loss to be noticed', async () =>
      (await rejectionMessage(store.measure(true))).includes('was deleted from'),
    )
    await store.close()
  })

  it('is replaced on request, and the replacement is recorded', async () => {
    const store = await openRedisStore(server.url)
    await put(store, 1)
    await expect(replaceRedisData(server.url)).rejects.toMatchObject({ code: 'locked' })
    await store.close()
    expect(await wasReplacedInRedis(server.url)).toBe(false)
    await replaceRedisData(server.url)
    expect(await wasReplacedInRedis(server.url)).toBe(true)
    expect(await revisionIn(server.url)).toBe(0)
  })

  it('stops the node if another node has taken over', async () => {
    const store = await openRedisStore(server.url)
    await put(store, 1)
    await server.command('HSET', 'decree:head', 'owner', 'another')
    expect(await rejectionMessage(put(store, 2))).toBe(
      `another node has taken over ${place}; each node needs a dedicated Redis.`,
    )
    await store.close()
  })

  it('is detected by the running node and by later ones if Redis rolls back to an older state', async () => {
    const store = await openRedisStore(server.url)
    await put(store, 1)
    const before = String(await server.command('HGET', 'decree:head', 'position'))
    await put(store, 2)
    await server.command('HSET', 'decree:head', 'position', before)
    const sentence = `the data in ${place} cannot be used: Redis reverted to older data while a node was using it.`
    expect(await rejectionMessage(put(store, 3))).toBe(sentence)
    await store.close()
    expect(await rejectionMessage(openRedisStore(server.url))).toBe(sentence)
  })
})

describe('a promoted replica', () => {
  let replica: RedisServer

  beforeEach(async () => {
    replica = await RedisServer.start()
  })
  afterEach(() => replica.remove())

  /** Makes the second Redis a replica of the first one. */
  async function startReplication(): Promise<void> {
    await replica.command('REPLICAOF', server.host, `${server.port}`)
    await waitFor('the replica to follow', async () =>
      String(await replica.command('INFO', 'replication')).includes('master_link_status:up'),
    )
  }

  /** Waits until the replica has rewritten its append-only file. */
  async function waitForAofRewrite(): Promise<void> {
    await waitFor("the replica's append-only file", async () =>
      /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(String(await replica.command('INFO', 'persistence'))),
    )
  }

  const sentence = () =>
    `the data in Redis at ${replica.host}:${replica.port} cannot be used: it comes from a replica, which may lack writes that were confirmed.`

  it('is rejected immediately, even if it was connected too briefly to be marked as a copy', async () => {
    const store = await openRedisStore(server.url, { checkMs: 1_000_000 })
    await put(store, 1)
    await startReplication()
    await replica.command('REPLICAOF', 'NO', 'ONE')
    expect(await replica.command('HEXISTS', 'decree:head', 'copy')).toBe(0)
    expect(await rejectionMessage(openRedisStore(replica.url))).toBe(sentence())
    await store.close()

    // A restart makes Redis forget that it was a replica. Its data may still be incomplete, so opening the store must
    // still fail.
    await waitForAofRewrite()
    await replica.kill()
    await replica.restart()
    expect(await rejectionMessage(openRedisStore(replica.url))).toBe(sentence())
  })

  it('is rejected after a restart, because the node has marked it as a copy', async () => {
    const warnings: string[] = []
    const store = await openRedisStore(server.url, { checkMs: 20, warn: (message) => warnings.push(message) })
    await put(store, 1)
    await startReplication()
    await waitFor('the mark', async () => (await replica.command('HEXISTS', 'decree:head', 'copy')) === 1)
    await waitForAofRewrite()
    expect(warnings).toEqual([
      `${place} has a replica, which the node cannot use: after a failover to it, the data is lost`,
    ])
    await replica.command('REPLICAOF', 'NO', 'ONE')
    await replica.kill()
    await replica.restart()
    expect(await rejectionMessage(openRedisStore(replica.url))).toBe(sentence())
    // The original server must remain usable, even after a restart.
    await put(store, 2)
    await store.close()
    await server.kill()
    await server.restart()
    expect(await revisionIn(server.url)).toBe(2)
  })

  it('makes the original server unusable if the original replicates from it and is then promoted again', async () => {
    const store = await openRedisStore(server.url, { checkMs: 1_000_000 })
    await put(store, 1)
    await startReplication()
    await replica.command('REPLICAOF', 'NO', 'ONE')
    await put(store, 2)
    await server.command('REPLICAOF', replica.host, `${replica.port}`)
    await waitFor('the original to follow', async () =>
      String(await server.command('INFO', 'replication')).includes('master_link_status:up'),
    )
    await server.command('REPLICAOF', 'NO', 'ONE')
    const older = `the data in ${place} cannot be used: Redis reverted to older data while a node was using it.`
    expect(await rejectionMessage(put(store, 3))).toBe(older)
    await store.close()
    expect(await rejectionMessage(openRedisStore(server.url))).toBe(older)
  })

  it('stops a node that connects to it after a failover', async () => {
    const relay = await Relay.open(server)
    const store = await openRedisStore(relay.url)
    await put(store, 1)
    await startReplication()
    await replica.command('REPLICAOF', 'NO', 'ONE')
    relay.switchTo(replica)
    expect(await rejectionMessage(put(store, 2))).toBe(
      `the data in Redis at ${relay.url.slice('redis://'.length)} cannot be used: it comes from a replica, which may lack writes that were confirmed.`,
    )
    await store.close()
    await relay.close()
  })
})
