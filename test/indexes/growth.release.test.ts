import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { key } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { PATIENT } from './suite.ts'

const POSTS = 20_000
const WRITERS = 1_000
const FOLLOWED = 500
const LIKES = 10_000
const writerOf = (id: number) => (id * 7) % WRITERS

function* records() {
  for (let id = 0; id < WRITERS; id += 1) yield [key('member', id), { name: `Member ${id}` }] as const
  for (let id = 0; id < FOLLOWED; id += 1) yield [key('follow', 0, id), true] as const
  for (let id = 0; id < LIKES; id += 1) yield [key('like', 5, id), true] as const
  for (let id = 0; id < POSTS; id += 1) {
    const text = { title: `Post ${id}`, summary: 's'.repeat(80), body: 'b'.repeat(4_096) }
    const tags = [id % 2 === 0 ? 'popular' : `topic ${id % 400}`]
    yield [key('post', id), { id, writer: writerOf(id), tags, postedAt: id, ...text }] as const
  }
}

const STORES = {
  'an embedded store': () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-growth-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    return openLocal({ directory })
  },
  PostgreSQL: async () => {
    const server = await PostgresServer.start('fsync = off')
    onTestFinished(() => server.stop())
    return connectPostgres(server.url())
  },
}

it.each(Object.entries(STORES))(
  'each request to a blog with 20,000 articles takes one transaction in %s',
  async (_, open) => {
    await using db = await open()
    await db.modules.deploy(readFileSync(new URL('blog.decree', import.meta.url), 'utf8'), PATIENT)
    await db.load(records(), PATIENT)
    const call = async (name: string, args: Record<string, string | number>, costMax: number) => {
      const { value, cost } = await db.call(`blog.${name}`, args, { dryRun: true, ...PATIENT })
      expect(cost, `the cost of ${name} with ${JSON.stringify(args)}`).toBeLessThan(costMax)
      return value
    }
    const cards = (skip: number, isShown: (id: number) => boolean) => {
      const ids = [...Array(POSTS).keys()].filter(isShown).reverse()
      return {
        total: ids.length,
        cards: ids.slice(skip, skip + 20).map((id) => ({ id, by: `Member ${writerOf(id)}` })),
      }
    }
    expect(await call('show', { reader: 0, id: 5 }, 1_000)).toMatchObject({ likes: LIKES, isLiked: true })
    expect(await call('tags', {}, 9_000)).toHaveLength(201)
    for (const skip of [0, 1_000, 9_980, 10_000]) {
      const costMax = 9_000 + 6 * skip
      expect(await call('list', { reader: 0, skip }, costMax)).toMatchObject(cards(skip, () => true))
      expect(await call('tagged', { reader: 0, tag: 'popular', skip }, costMax)).toMatchObject(
        cards(skip, (id) => id % 2 === 0),
      )
    }
    for (const skip of [0, 100])
      expect(await call('feed', { reader: 0, skip }, 90_000)).toMatchObject(
        cards(skip, (id) => writerOf(id) < FOLLOWED),
      )
  },
  240_000,
)
