import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { createCache } from 'cache-manager'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'
import type { Database } from './database.ts'
import { KeyvDecree } from './keyv.ts'
import { openLocal, startCluster } from './local.ts'
import { closeAll, join, serve } from './testing/connections.ts'
import { Store } from './testing/store.ts'

const { afterAll, beforeAll, describe, expect, test } = vitest
let db: Database

beforeAll(async () => {
  db = await openLocal()
})

afterAll(() => db.close())
afterAll(closeAll)

const store = () => new KeyvDecree(db)

describe("Keyv's adapter test suite", () => {
  keyvTestSuite(vitest, Keyv, store)
  keyvIteratorTests(vitest, Keyv, store)
})

describe('a Keyv backed by Decree', () => {
  const open = (namespace: string) => new Keyv({ store: store(), namespace })

  test('reads, writes and deletes many entries, and clears only its own namespace', async () => {
    const many = open('many')
    const other = open('many/other')
    await other.set('kept', 1)
    // Together, these entries exceed what one transaction can write.
    const value = 'x'.repeat(10_000)
    const keys = Array.from({ length: 1_200 }, (_, n) => `k${n}`)
    await many.setMany(keys.map((key) => ({ key, value })))
    expect(await many.getMany([...keys, 'absent'])).toEqual([...keys.map(() => value), undefined])
    expect(await many.has('k7')).toBe(true)
    await many.deleteMany(['k7', 'k8'])
    expect(await many.has('k7')).toBe(false)
    await many.clear()
    expect(await many.getMany(keys)).toEqual(keys.map(() => undefined))
    expect(await other.get('kept')).toBe(1)
  })

  test('replaces an entry even if the TTL is out of range', async () => {
    const cache = new Keyv({ store: store(), namespace: 'ttl', throwOnErrors: true })
    for (const ttl of [Infinity, Number.MAX_SAFE_INTEGER, 30 * 365 * 86_400_000, Number.NaN, -1]) {
      await cache.set('k', 'old')
      await cache.set('k', 'new', ttl)
      expect([ttl, await cache.has('k'), await cache.get('k')]).toEqual(
        ttl < 0 ? [ttl, false, undefined] : [ttl, true, 'new'],
      )
    }
  })

  test('accepts keys that are invalid in Decree, without collisions', async () => {
    const cache = new Keyv({ store: store(), namespace: 'odd', useKeyPrefix: false, throwOnErrors: true })
    const long = 'é'.repeat(600)
    await cache.set(long, 0)
    const { value: first } = await db.scan('keyv/odd/').next()
    const keys = [long, `${long}!`, '\ud800', '\ud801', String(first?.key.slice('keyv/odd/'.length))]
    await cache.setMany(keys.map((key, value) => ({ key, value })))
    expect(await cache.getMany(keys)).toEqual([0, 1, 2, 3, 4])
    const found = new Map()
    for await (const [key, value] of cache.iterator?.(undefined) ?? []) found.set(key, value)
    expect(found).toEqual(new Map(keys.map((key, value) => [key, value])))
    expect([await cache.has(long), await cache.delete(long), await cache.has(long)]).toEqual([true, true, false])
    await cache.clear()
    expect((await db.scan('keyv/odd/').next()).done).toBe(true)
  })

  test("applies each entry's TTL", async () => {
    const brief = open('brief')
    await brief.set('long', 1, 60_000.5)
    await brief.setMany([
      { key: 'short', value: 2, ttl: 1 },
      { key: 'lasting', value: 3 },
    ])
    await vitest.vi.waitUntil(async () => !(await db.has('keyv/brief/brief:short')))
    const count = 'n = 0; for key, value in scan $start { if expires key != null { n = n + 1; } } return n;'
    expect(await db.run(count, { start: 'keyv/brief/' })).toMatchObject({ value: 1 })
    const found = []
    for await (const [key, entry] of brief.iterator?.(undefined) ?? []) found.push([key, entry])
    expect(found).toEqual([
      ['lasting', 3],
      ['long', 1],
    ])
  })
})

test('has is false for an entry that has expired, even before the cluster deletes it', async () => {
  const stored = new Store()
  stored.entries.set('keyv/k', { value: 'old', version: 0, revision: 1, expiresMs: 1_000 })
  const adapter = new KeyvDecree(await join(await serve(stored.handle)))
  stored.clock = () => 1_000
  expect(await adapter.has('k')).toBe(true)
  stored.clock = () => 1_001
  expect(await adapter.has('k')).toBe(false)
})

test('a cache keeps working through a leader failure', async () => {
  await using cluster = await startCluster({ rotateMs: 0 })
  const connection = await cluster.connect()
  const cache = new Keyv({ store: new KeyvDecree(connection), throwOnErrors: true })
  const keys = Array.from({ length: 50 }, (_, n) => `k${n}`)
  const writing = keys.map((key, n) => cache.set(key, n, 60_000))
  await (await cluster.leader()).kill()
  await Promise.all(writing)
  expect(await cache.getMany(keys)).toEqual(keys.map((_, n) => n))
  expect(await cache.delete('k0')).toBe(true)
})

test('the adapter works with cache-manager', async () => {
  const cache = createCache({ stores: [new Keyv({ store: store(), namespace: 'cache' })] })
  let computed = 0
  const get = () => cache.wrap('answer', async () => ++computed, 60_000)
  expect([await get(), await get()]).toEqual([1, 1])
  await cache.clear()
  expect(await get()).toBe(2)
})
