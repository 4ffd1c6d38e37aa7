import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { PostgresEngine } from '../../node/postgres/index.ts'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { openStore } from './open-store.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start()
})
afterAll(() => server.stop())

/** Watches the prefixes on one stream. Resolves with the list that receives the responses, after each first batch. */
async function watchAll({ watches }: PostgresEngine, prefixes: readonly string[]): Promise<WatchResponse[]> {
  const responses: WatchResponse[] = []
  const stream = watches.accept({
    write: (response, written) => {
      responses.push(WatchResponse.decode(response))
      setImmediate(written)
    },
    reject: () => {},
  }) as Parameters<typeof watches.begin>[0]
  for (const [id, prefix] of prefixes.entries()) watches.begin(stream, id + 1, prefix, 0)
  const whole = () => responses.flatMap(({ batches }) => batches.filter(({ more }) => !more))
  await waitFor(
    'the first batches',
    () => whole().flatMap(({ watch, also }) => [watch, ...also]).length === prefixes.length,
  )
  responses.length = 0
  return responses
}

/** Moves the time at which a key's tombstone is dropped into the past, and waits until that has happened. */
async function dropTombstone(schema: string, key: string): Promise<void> {
  server.query(`UPDATE ${schema}.entries SET expires = extract(epoch FROM now()) * 1000 WHERE key = '${key}'`)
  await waitFor('the sweep', () => server.query(`SELECT count(*) FROM ${schema}.entries WHERE key = '${key}'`) === '0')
}

describe.each(['postgres', 'other'] as const)('with the statements for %s databases,', (kind) => {
  const open = (name: string) => openStore({ url: server.url(), schema: `${name}_${kind}`, engine: kind })

  test('a stream reports no revision before all its watches have received the changes up to it', async () => {
    const { db, engine } = await open('progress')
    const rooms = Array.from({ length: 100 }, (_, n) => `room/${n}/`)
    const responses = await watchAll(engine, rooms)
    const written = await db.run('for room in $rooms { put room 1; }', { rooms })
    if (written.status !== 'committed') throw new Error('the write aborted')
    const first = await waitFor('progress', () => responses.find(({ revision }) => revision >= written.revision))
    const changes = responses.slice(0, responses.indexOf(first) + 1).flatMap(({ batches }) => batches)
    expect(changes.flatMap(({ changes }) => changes.map(({ key }) => key)).sort()).toEqual(rooms.toSorted())
  })

  test("a watch resets after another store's position or an unreached revision, even if the store is empty", async () => {
    const { db: old } = await open('rehearsal')
    const { db } = await open('rebuilt')
    const firstBatch = async (store: typeof db, after: bigint | string) => {
      for await (const batch of store.watch('k', { after })) return batch
      throw new Error('the watch ended')
    }
    const { position: foreign } = await firstBatch(old, 0n)
    for (const after of [foreign, 2n ** 40n - 1n, 2n ** 40n + 1n])
      expect(await firstBatch(db, after)).toMatchObject({ reset: true, changes: [] })
    const { position } = await firstBatch(db, 0n)
    const { revision } = await db.put('k', 1)
    expect(await firstBatch(db, foreign)).toMatchObject({ reset: true, changes: [{ key: 'k' }] })
    expect(await firstBatch(db, revision)).toMatchObject({ reset: false })
    const { db: second } = await open('rebuilt')
    expect(await firstBatch(second, position)).toMatchObject({ reset: false, changes: [{ key: 'k' }] })
  })

  test('a listing arrives in parts', async () => {
    const { db } = await open('parts')
    await db.run('for n in range(1500) { put $"k{n}" n; }')
    const parts = []
    for await (const part of db.watch('k', { after: 0, parts: true })) {
      parts.push(part)
      if (part.last) break
    }
    expect(parts).toMatchObject([
      { first: true, reset: true, revision: 0n, changes: { length: 1_000 } },
      { first: false, reset: false, revision: 0n, changes: { length: 500 } },
      { first: false, reset: false, last: true },
    ])
  })

  test('watches of the same prefix receive one copy of a change', async () => {
    const { db, engine } = await open('crowd')
    const responses = await watchAll(engine, ['k', 'k', 'k'])
    await db.put('k', 1)
    const batch = await waitFor('the change', () => responses.flatMap(({ batches }) => batches)[0])
    expect([batch.watch, ...batch.also].sort()).toEqual([1, 2, 3])
  })

  test("a quiet watch does not reload after other keys' tombstones are dropped", async () => {
    const { db, engine } = await open('quiet')
    const responses = await watchAll(engine, ['quiet/'])
    await db.put('other', 1)
    const { revision } = await db.delete('other')
    await waitFor('progress', () => responses.some((response) => response.revision >= revision))
    await dropTombstone(`quiet_${kind}`, 'other')
    await db.put('quiet/k', 1)
    const batch = await waitFor('the change', () => responses.flatMap(({ batches }) => batches)[0])
    expect(batch).toMatchObject({ reset: false, changes: [{ key: 'quiet/k' }] })
  })
})
