import { afterEach, describe, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal, startCluster } from '../local.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { failed } from '../testing/fake-server.ts'
import { Store } from '../testing/store.ts'
import type { Transaction } from '../transaction/attempt.ts'

afterEach(closeAll)

test('a put with ttlMs expires, and a put without it does not', async () => {
  await using db = await openLocal()
  const expiry = async () => (await db.run('return (expires "k") - now();')).value
  await db.put('k', 1, { ttlMs: 60_000 })
  expect(await expiry()).toBeGreaterThan(50_000)
  expect(await expiry()).toBeLessThanOrEqual(60_000)
  await db.put('k', 2)
  expect((await db.run('return [get "k", expires "k"];')).value).toEqual([2, null])
})

test('an owned key is deleted with its owner, even after it has been modified', async () => {
  await using db = await openLocal()
  await db.put('owner', 1)
  await db.put('k', 1, { owner: 'owner' })
  await db.change('k', () => 2)
  await db.transact((tx) => tx.put('k', 3))
  expect((await db.run('return [get "k", owned("owner")];')).value).toEqual([3, ['k']])
  await db.delete('owner')
  expect(await db.has('k')).toBe(false)
  const rejected = { code: 'invalid_argument', outcome: 'none' }
  expect(await failure(db.put('k', 1, { owner: 'absent' }))).toMatchObject(rejected)
  expect(await failure(db.put('k', 1, { owner: 'k', ttlMs: 5 }))).toMatchObject(rejected)
  expect(await failure(db.put('k', 1, { owner: 5 } as object))).toMatchObject(rejected)
})

test('a transaction applies the deletion of an owner in call order', async () => {
  await using db = await openLocal()
  const after = async (work: (tx: Transaction) => void) => {
    await db.put('owner', 1)
    await db.put('k', 1, { owner: 'owner' })
    await db.transact(async (tx) => work(tx))
    return db.get('k')
  }
  const ended = after((tx) => {
    tx.put('k', 2)
    tx.delete('owner')
  })
  expect(await ended).toBe(null)
  const created = after((tx) => {
    tx.put('k', 2)
    tx.delete('owner')
    tx.put('k', 3)
  })
  expect(await created).toBe(3)
})

test('an invalid ttlMs is rejected', async () => {
  const db = await join(await serve())
  for (const ttlMs of [0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, '5', null]) {
    const error = await failure(db.put('k', 1, { ttlMs: ttlMs as number }))
    expect(error).toMatchObject({ code: 'invalid_argument', message: expect.stringContaining('ttlMs is ') })
  }
})

describe('the expiry of a key', () => {
  /**
   * Four ways to write the key `k`. The first uses `change`. The others use a transaction: a blind put, a put after a
   * get, and a put after a scan.
   */
  const WRITERS: readonly (readonly [name: string, write: (db: Database, options?: object) => Promise<unknown>])[] = [
    ['change', (db, options) => db.change('k', () => 2, options)],
    ['put', (db, options) => db.transact((tx) => tx.put('k', 2, options))],
    ['get and put', (db, options) => db.transact(async (tx) => tx.put('k', Number(await tx.get('k')) + 1, options))],
    [
      'scan and put',
      (db, options) =>
        db.transact(async (tx) => {
          for await (const { key } of tx.scan('k')) tx.put(key, 2, options)
        }),
    ],
  ]
  const expiryOf = async (db: Database) => (await db.run('return expires "k";')).value

  test.each(WRITERS)('is preserved by %s, unless ttlMs is given', async (_, write) => {
    await using db = await openLocal()
    await db.put('k', 1, { ttlMs: 60_000 })
    const before = await expiryOf(db)
    expect(before).toBeGreaterThan(0)
    await write(db)
    expect([await db.get('k'), await expiryOf(db)]).toEqual([2, before])
    await write(db, { ttlMs: 600_000 })
    expect(await expiryOf(db)).toBeGreaterThan(Number(before) + 500_000)
    await write(db, { ttlMs: null })
    expect([await db.get('k'), await expiryOf(db)]).toEqual([expect.any(Number), null])
  })

  test('is cleared when the key is deleted and recreated', async () => {
    await using db = await openLocal()
    for (const write of [
      () => Promise.all([db.change('k', () => null), db.change('k', () => 3)]),
      () =>
        db.transact((tx) => {
          tx.delete('k')
          tx.put('k', 3)
        }),
    ]) {
      await db.put('k', 1, { ttlMs: 60_000 })
      await write()
      expect([await db.get('k'), await expiryOf(db)]).toEqual([3, null])
    }
  })

  test('is determined by the last change in a batch that sets a TTL', async () => {
    const { db, store } = await joinStore()
    const changes = [undefined, 5_000, undefined].map((ttlMs) => db.change('k', (old) => Number(old) + 1, { ttlMs }))
    expect(await Promise.all(changes)).toEqual([1, 2, 3])
    expect(store.entries.get('k')).toMatchObject({ value: 3n, expiresMs: 5_000 })
  })

  test('makes the callback run again if it falls between the read and the write', async () => {
    await using cluster = await startCluster({ nodes: 1 })
    await using db = await cluster.connect()
    for (const change of [
      (next: (old: unknown) => Promise<number>) => db.change('k', next),
      (next: (old: unknown) => Promise<number>) =>
        db.transact(async (tx: Transaction) => tx.put('k', await next(await tx.get('k')))),
    ]) {
      const seen: unknown[] = []
      await db.put('k', 1, { ttlMs: 60_000 })
      await change(async (old) => {
        seen.push(old)
        await cluster.advance(60_000)
        return 2
      })
      expect([seen, await db.get('k'), await expiryOf(db)]).toEqual([[1, null], 2, null])
      await db.delete('k')
    }
  })

  test('is preserved even if it is already in the past', async () => {
    const { db, store } = await joinStore()
    store.entries.set('k', { value: 1n, version: 0, revision: 8, expiresMs: -1_000 })
    await db.change('k', () => 2)
    expect(store.entries.get('k')).toMatchObject({ value: 2n, expiresMs: -1_000 })
  })

  test('is preserved by a very large transaction', async () => {
    await using db = await openLocal()
    await db.put('k', 1, { ttlMs: 60_000 })
    const before = await expiryOf(db)
    await db.transact((tx) => {
      for (let n = 0; n < 2_000; n += 1) tx.put(`many/${n}`, n)
      tx.put('k', 2)
    })
    expect([await db.get('k'), await db.get('many/1999'), await expiryOf(db)]).toEqual([2, 1999, before])
  })

  test("stays tied to the key's owner after a write fails on a full disk", async () => {
    const store = new Store()
    let hasRoom = false
    const server = await serve((received) => {
      const { kind } = received.request
      const isFull = !hasRoom && kind?.$case === 'program' && /ttl keep/.test(kind.value.text)
      if (isFull) hasRoom = true
      received.reply(isFull ? failed('limit_exceeded', 'the disk is full') : store.execute(received))
    })
    const db = await join(server)
    store.put('owner', 1n)
    store.entries.set('k', { value: 1n, version: 0, revision: 8, owner: 'owner' })
    expect(await failure(db.transact((tx) => tx.put('k', 2)))).toMatchObject({ code: 'limit_exceeded' })
    await db.transact((tx) => tx.put('k', 3))
    expect(store.entries.get('k')).toMatchObject({ value: 3n, owner: 'owner' })
  })

  test('is preserved without an extra request', async () => {
    const { db, server } = await joinStore()
    for (let n = 0; n < 3; n += 1) await db.change('k', (old) => Number(old) + 1)
    await db.transact((tx) => tx.put('k', 2))
    // Expect seven programs: a read and a write for each of the three `change` calls, plus one for the transaction.
    expect(server.programs.filter(({ kind }) => kind?.$case === 'program' && /\$/.test(kind.value.text))).toHaveLength(
      7,
    )
  })

  test('cannot be set with an invalid ttlMs', async () => {
    const { db } = await joinStore()
    for (const [, write] of WRITERS.slice(0, 3)) {
      for (const ttlMs of [0, 1.5, '5']) {
        expect(await failure(write(db, { ttlMs }))).toMatchObject({
          code: 'invalid_argument',
          message: expect.stringContaining('ttlMs is'),
        })
      }
    }
  })
})

async function joinStore() {
  const store = new Store()
  store.clock = () => 0
  const server = await serve(store.handle)
  return { store, server, db: await join(server) }
}
