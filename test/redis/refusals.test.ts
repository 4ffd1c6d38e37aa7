import { readFileSync } from 'node:fs'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { markRedisDataDamaged, openRedisStore, replaceRedisData, type Store } from '../../node/store/index.ts'
import { merge } from '../../node/store/testing/conformance.ts'
import { DURABLE, RedisServer } from '../support/redis-server.ts'
import { waitFor } from '../support/wait.ts'

/** Tries to open the store. Returns the error message, or an empty string on success. */
async function tryOpen(url: string): Promise<string> {
  try {
    await (await openRedisStore(url)).close()
    return ''
  } catch (error) {
    return (error as Error).message
  }
}

describe('a Redis that could lose data', () => {
  let server: RedisServer
  let place: string

  beforeAll(async () => {
    server = await RedisServer.start({ ...DURABLE, databases: '4' })
    place = `Redis at ${server.host}:${server.port}`
  })
  afterAll(() => server.remove())

  it.each([
    ['appendfsync', 'everysec', 'always', 'or by CONFIG SET and CONFIG REWRITE'],
    ['appendonly', 'no', 'yes', 'and restart Redis'],
    ['no-appendfsync-on-rewrite', 'yes', 'no', 'or by CONFIG SET and CONFIG REWRITE'],
  ])('is rejected both at startup and at run time: %s %s', async (name, value, wanted, how) => {
    const sentence = `${place} could lose writes that it has confirmed, because its ${name} is ${value}; set "${name} ${wanted}" in redis.conf, ${how}.`
    const store = await openRedisStore(server.url, { checkMs: 20 })
    await server.command('CONFIG', 'SET', name, value)
    try {
      await expect(writeUntilFailure(store)).resolves.toBe(sentence)
      await store.close()
      expect(await tryOpen(server.url)).toBe(sentence)
    } finally {
      await server.command('CONFIG', 'SET', name, wanted)
    }
    expect(await tryOpen(server.url)).toBe('')
  })

  it('is rejected if it may evict keys', async () => {
    await server.command('CONFIG', 'SET', 'maxmemory', '1gb')
    expect(await tryOpen(server.url)).toBe('')
    await server.command('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru')
    expect(await tryOpen(server.url)).toBe(
      `${place} deletes data when its memory is full; set "maxmemory-policy noeviction", not allkeys-lru.`,
    )
    await server.command('CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'maxmemory', '0')
  })

  it('reports the free space under maxmemory, and is rejected when none is left', async () => {
    const store = await openRedisStore(server.url, { checkMs: 20 })
    expect((await store.measure(false)).freeBytes).toBe(Number.POSITIVE_INFINITY)
    await server.command('CONFIG', 'SET', 'maxmemory', '100mb')
    const usage = await waitFor('the new memory limit', async () => {
      const now = await store.measure(false)
      return now.diskBytes === 100 * 2 ** 20 && now
    })
    expect(usage.freeBytes).toBeGreaterThan(50 * 2 ** 20)
    expect(usage.freeBytes).toBeLessThan(usage.diskBytes)
    await store.close()
    await server.command('CONFIG', 'SET', 'maxmemory', '1')
    expect(await tryOpen(server.url)).toMatch(/^Redis at \S+ cannot be used: OOM command not allowed/)
    await server.command('CONFIG', 'SET', 'maxmemory', '0')
  })

  it('is rejected if it is a replica', async () => {
    const replica = await RedisServer.start({ ...DURABLE, replicaof: `${server.host} ${server.port}` })
    try {
      expect(await tryOpen(replica.url)).toBe(
        `Redis at ${replica.host}:${replica.port} is a replica, which does not accept writes; use a dedicated Redis for each node.`,
      )
    } finally {
      await replica.remove()
    }
  })
})

describe('a Redis that is unsuitable for this node', () => {
  let server: RedisServer
  let place: string

  beforeEach(async () => {
    server = await RedisServer.start()
    place = `Redis at ${server.host}:${server.port}`
  })
  afterEach(() => server.remove())

  it('is rejected if any of its databases contains other data', async () => {
    await server.command('SET', 'a', '1')
    const sentence = `${place} holds other data, 1 keys; each node needs an empty, dedicated Redis, not just a database number.`
    expect(await tryOpen(server.url)).toBe(sentence)
    expect(await tryOpen(`${server.url}/3`)).toBe(sentence)
    await server.command('FLUSHALL')
    expect(await tryOpen(`${server.url}/3`)).toBe('')
  })

  it('is rejected while another node uses any of its databases', async () => {
    const store = await openRedisStore(server.url)
    for (const url of [server.url, `${server.url}/1`]) {
      expect(await tryOpen(url)).toMatch(
        /^Redis at \S+ is in use by another node, which is connected from [\d.:]+; each node needs a dedicated Redis\.$/,
      )
    }
    await store.close()
    expect(await tryOpen(server.url)).toBe('')
  })

  it('is rejected if the node is not permitted to read its settings', async () => {
    await server.command('ACL', 'SETUSER', 'node', 'on', '>secret', '~*', '+@all', '-config')
    expect(await tryOpen(server.url.replace('redis://', 'redis://node:secret@'))).toBe(
      `${place} does not let this user query its state; a node needs INFO, CONFIG GET and CLIENT LIST to check that its data is safe there.`,
    )
  })

  it('needs only the permissions listed in the manual', async () => {
    const page = readFileSync(new URL('../../docs/operating/redis.md', import.meta.url), 'utf8')
    const rule = /ACL SETUSER decree (.*)/.exec(page)?.[1] ?? ''
    await server.command('ACL', 'SETUSER', 'decree', ...rule.replace('PASSWORD', 'secret').split(' '))
    const url = server.url.replace('redis://', 'redis://decree:secret@')
    const store = await openRedisStore(url, { checkMs: 20 })
    await store.write([merge(1, { entries: { a: 'x' } })])
    await store.measure(true)
    await store.write([merge(2, { entries: { a: null } })])
    await store.close()
    await markRedisDataDamaged(url, 'It is damaged.')
    expect(await tryOpen(url)).toBe(`the data in ${place} cannot be used: It is damaged.`)
    await replaceRedisData(url)
    expect(await tryOpen(url)).toBe('')
  })

  it('is rejected if the password is wrong, and the error does not reveal the password', async () => {
    vi.stubEnv('REDISCLI_AUTH', 'right')
    // The server does not require a password yet. Connecting must work even though `REDISCLI_AUTH` is set, because the
    // variable may be meant for another server.
    expect(await tryOpen(server.url)).toBe('')
    await server.command('CONFIG', 'SET', 'requirepass', 'right')
    expect(await tryOpen(server.url)).toBe('')
    expect(await tryOpen(server.url.replace('redis://', 'redis://:wrong@'))).toMatch(/WRONGPASS/)
    vi.unstubAllEnvs()
    const said = await tryOpen(server.url.replace('redis://', 'redis://:wrong@'))
    expect(said).toMatch(/^Redis at \S+ refuses the connection: WRONGPASS [^.]*\.$/)
    expect(said).not.toContain('wrong@')
    expect(await tryOpen(server.url)).toMatch(/NOAUTH/)
    expect(await tryOpen(server.url.replace('redis://', 'redis://:right@'))).toBe('')
  })

  it('is rejected if it is unreachable', async () => {
    await server.stop()
    expect(await tryOpen(server.url)).toMatch(
      /^Redis at \S+ cannot be used: no connection \(connect ECONNREFUSED \S+\)\.$/,
    )
  })

  it('is rejected if it accepts connections but does not respond', async () => {
    server.freeze(true)
    expect(await tryOpen(server.url)).toMatch(/^Redis at \S+ cannot be used: no connection \(it is not responding\)\.$/)
    server.freeze(false)
    expect(await tryOpen(server.url)).toBe('')
  })

  it('is rejected if its data is in a newer format', async () => {
    expect(await tryOpen(server.url)).toBe('')
    await server.command('HSET', 'decree:head', 'format', '2')
    expect(await tryOpen(server.url)).toBe(
      `${place} was written by a newer release, in format 2; this node reads formats up to 1.`,
    )
  })

  it.each([
    ['DEL', 'decree:head'],
    ['DEL', 'decree:entries'],
    ['DEL', 'decree:log'],
    ['HDEL', 'decree:entries', 'a'],
    ['LPOP', 'decree:log'],
  ])('is rejected if part of the data was deleted: %s %s', async (...command) => {
    const store = await openRedisStore(server.url, { checkpointsOnClose: false })
    await store.write([merge(1, { entries: { a: 'x', b: 'x' } })])
    await store.measure(true)
    await store.write([merge(2, { entries: { a: 'y' } })])
    await store.close()
    expect(await server.command(...command)).toBeTruthy()
    expect(await tryOpen(server.url)).toMatch(/^the data in Redis at \S+ is incomplete: /)
  })
})

/** Writes to the store until a write fails, and returns the error message. */
async function writeUntilFailure(store: Store): Promise<string> {
  for (let slot = 1; ; slot += 1) {
    try {
      await store.write([merge(slot, { entries: { a: 'x' } })])
    } catch (error) {
      return (error as Error).message
    }
  }
}
