import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { RateLimiterMemory } from 'rate-limiter-flexible'
import ts from 'typescript'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { Database } from '../../client/index.ts'
import * as decree from '../../client/index.ts'
import { openLocal, startCluster } from '../../client/local.ts'
import { waitFor } from '../support/wait.ts'
import { exampleFile } from './blocks.ts'

// These tests run the manual's examples on unusual input, because readers copy the examples into real applications.

let db: Database
beforeAll(async () => {
  db = await openLocal()
})
afterAll(() => db.close())

/** Returns the export `name` of a file in docs/examples/adapters. */
function adapter<T>(file: string, name: string): T {
  const source = exampleFile(`adapters/${file}`).replace('import.meta.url', JSON.stringify(import.meta.url))
  const compilerOptions = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022, esModuleInterop: true }
  const code = `${ts.transpile(source, compilerOptions)}\nreturn exports.${name}`
  // The example must see the same `DecreeError` class as the tests' connections, which do not use the built package.
  const load = (id: string) => (id === 'decree' ? decree : createRequire(import.meta.url)(id))
  return new Function('require', 'exports', code)(load, {})
}

const SECONDS = [600.0001, 30 * 365 * 86_400]

it.each(SECONDS)('the rate limiter blocks for %d seconds', async (blockDuration) => {
  type Limiter = new (db: Database, options: object) => { consume(key: string): Promise<unknown> }
  const options = { keyPrefix: `limiter ${blockDuration}`, points: 1, duration: 60, blockDuration }
  const limiter = new (adapter<Limiter>('rate-limiter.ts', 'DecreeLimiter'))(db, options)
  await limiter.consume('ann')
  await expect(limiter.consume('ann')).rejects.toMatchObject({ remainingPoints: 0 })
})

it('the rate limiter falls back without waiting during an outage, and returns to the cluster afterwards', async () => {
  type Limiter = new (db: Database, options: object) => { consume(key: string): Promise<{ consumedPoints: number }> }
  await using cluster = await startCluster({ nodes: 1, rotateMs: 0 })
  const own = await cluster.connect()
  const limit = { points: 1_000_000, duration: 600 }
  const limiter = new (adapter<Limiter>('rate-limiter.ts', 'DecreeLimiter'))(own, {
    ...limit,
    insuranceLimiter: new RateLimiterMemory(limit),
  })
  await limiter.consume('ann')
  await cluster.nodes[0]?.kill()
  const run = vi.spyOn(own, 'run')
  for (let count = 1; count <= 1_000; count += 1) expect((await limiter.consume('ann')).consumedPoints).toBe(count)
  expect(run).toHaveBeenCalledTimes(1)
  await cluster.nodes[0]?.restart()
  await waitFor("the cluster's counter", async () => (await limiter.consume('ann')).consumedPoints < 1_000)
})

it.each([0, ...SECONDS])('the unstorage driver stores an item for %d seconds', async (ttl) => {
  type Driver = (db: Database) => { setItem(key: string, value: string, options: object): Promise<void> }
  await adapter<Driver>('unstorage-driver.ts', 'decreeDriver')(db).setItem('k', String(ttl), { ttl })
  expect(await db.get('storage/k')).toBe(String(ttl))
})

it.each(SECONDS)('the session store keeps a session for %d seconds', async (seconds) => {
  type Write = (id: string, data: object, done: (error?: unknown) => void) => void
  type Store = new (db: Database) => { set: Write; touch: Write }
  const store = new (adapter<Store>('session-store.ts', 'DecreeStore'))(db)
  const data = { cookie: { originalMaxAge: seconds * 1_000 } }
  for (const write of [store.set, store.touch]) await promisify(write).call(store, 'id', data)
  expect(await db.get('session/id')).toBe(JSON.stringify(data))
})
