import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openRedisStore } from '../../node/store/index.ts'
import { TABLES } from '../../node/store/tables.ts'
import { merge, type StoreFixture, withKind } from '../../node/store/testing/conformance.ts'
import { RedisServer } from '../support/redis-server.ts'
import { rounds } from '../support/rounds.ts'

const STORE = new URL('../../node/store/', import.meta.url)

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

/** Deletes all data in Redis, and returns a fixture that lets a test open and reopen the same Redis-backed store. */
async function emptyRedis(options: Parameters<typeof openRedisStore>[1] = {}): Promise<StoreFixture> {
  await server.command('FLUSHALL')
  return { open: () => openRedisStore(server.url, options), remove: () => undefined }
}

/**
 * Loads the test files that every store must pass. They may already have been imported, so `name` is appended as a
 * query string to bypass the module cache.
 */
async function loadTests(name: string): Promise<void> {
  for (const file of readdirSync(STORE).filter((file) => /^store-.*\.test\.ts$/.test(file))) {
    await import(/* @vite-ignore */ `${new URL(file, STORE).pathname}?${name}`)
  }
}

const KINDS = [
  ['redis', {}],
  ['redis, recovered from its log', { checkpointsOnClose: false }],
] as const

for (const [index, [name, options]] of KINDS.slice(0, rounds(2, 1)).entries()) {
  await withKind([name, () => emptyRedis(options)], () => loadTests(`redis-${index}`))
}

it('reads large values in small batches, because a large response could time out', async () => {
  await server.command('FLUSHALL')
  const store = await openRedisStore(server.url)
  for (let slot = 1; slot <= 40; slot += 1) {
    await store.write([merge(slot, { entries: { [`k${slot}`]: 'x'.repeat(2 ** 20 - 100) } })])
  }
  await store.close()
  await server.command('CONFIG', 'RESETSTAT')
  const again = await openRedisStore(server.url)
  expect(again.view.rowCounts.entries).toBe(40)
  await again.close()
  const stats = String(await server.command('INFO', 'commandstats'))
  expect(Number(/cmdstat_hscan:calls=(\d+)/.exec(stats)?.[1])).toBeGreaterThan(TABLES.length + 5)
})

it('writes more records and rows in one batch than a Lua command can take as arguments', async () => {
  await server.command('FLUSHALL')
  const options = { checkpointsOnClose: false, sliceRows: 10_000, sliceBytes: 2 ** 20 }
  const store = await openRedisStore(server.url, options)
  const slots = Array.from({ length: 9_000 }, (_, n) => n + 1)
  await Promise.all(slots.map((slot) => store.write([merge(slot, { entries: { [`k${slot}`]: 1 } })])))
  await store.measure(true)
  await Promise.all(slots.map((slot) => store.write([merge(9_000 + slot, { entries: { [`k${slot}`]: null } })])))
  await store.close()
  const again = await openRedisStore(server.url)
  expect([again.view.revision, again.view.rowCounts.entries]).toEqual([18_000, 0])
  await again.close()
})
