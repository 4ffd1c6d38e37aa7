import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { Session } from '../session/session.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { Store } from '../testing/store.ts'
import type { ScanEntry } from './scan.ts'

afterEach(closeAll)

async function all(entries: AsyncIterable<ScanEntry>): Promise<readonly ScanEntry[]> {
  const found: ScanEntry[] = []
  for await (const entry of entries) found.push(entry)
  return found
}

async function keysOf(entries: AsyncIterable<Pick<ScanEntry, 'key'>>): Promise<readonly string[]> {
  const keys: string[] = []
  for await (const { key } of entries) keys.push(key)
  return keys
}

describe('scan', () => {
  let db: Database
  const many = Array.from({ length: 1_200 }, (_, n) => `many/${String(n).padStart(5, '0')}`)

  beforeAll(async () => {
    db = await openLocal()
    for (let n = 0; n < many.length; n += 400) {
      await db.run('for key in $keys { put key [key]; }', { keys: many.slice(n, n + 400) })
    }
    await db.put('user/😀', 1)
    await db.put('user/｡', 2.5)
    await db.put('users', 'no')
  })
  afterAll(() => db.close())

  test("returns nothing if `to` is empty, not even a transaction's own writes", async () => {
    expect(await keysOf(db.scan('many/', { to: '' }))).toEqual([])
    expect(await keysOf(db.scan('many/', { to: '', reverse: true }))).toEqual([])
    const inTransaction = await db.transact(async (tx) => {
      tx.put('many/', 1)
      const keys = await keysOf(tx.scan('many/', { to: '' }))
      tx.delete('many/')
      return keys
    })
    expect(inTransaction).toEqual([])
  })

  test('returns the key, value and revision of every entry under the prefix, in key order', async () => {
    const { revision } = await db.put('user/a', [1])
    expect(await all(db.scan('user/'))).toEqual([
      { key: 'user/a', value: [1], revision },
      { key: 'user/｡', value: 2.5, revision: expect.any(BigInt) },
      { key: 'user/😀', value: 1, revision: expect.any(BigInt) },
    ])
    await db.delete('user/a')
    expect(await keysOf(db.scan('nobody/'))).toEqual([])
  })

  test('fetches pages until the range is exhausted', async () => {
    const found = await all(db.scan('many/'))
    expect(found.map(({ key }) => key)).toEqual(many)
    expect(found.map(({ value }) => value)).toEqual(many.map((key) => [key]))
    expect(await keysOf(db.scan(''))).toHaveLength(1_203)
  })

  test('starts after the key `after` and stops after `limit` entries', async () => {
    expect(await keysOf(db.scan('many/', { after: 'many/00600', limit: 550 }))).toEqual(many.slice(601, 1_151))
    expect(await keysOf(db.scan('many/', { after: 'many/00000x', limit: 1 }))).toEqual(['many/00001'])
    expect(await keysOf(db.scan('many/', { after: 'many/01199' }))).toEqual([])
    expect(await keysOf(db.scan('many/', { limit: 0 }))).toEqual([])
  })

  test('reads only the keys between `from` and `to`, in both directions, over several pages', async () => {
    const range = { from: '00100', to: '01100' }
    expect(await keysOf(db.scan('many/', range))).toEqual(many.slice(100, 1_100))
    const backwards = many.slice(100, 1_100).reverse()
    expect(await keysOf(db.scan('many/', { ...range, reverse: true }))).toEqual(backwards)
    const part = { ...range, reverse: true, after: 'many/01000', limit: 600 }
    expect(await keysOf(db.scan('many/', part))).toEqual(backwards.slice(100, 700))
    expect(await keysOf(db.scan('many/', { from: '01199' }))).toEqual(['many/01199'])
    expect(await keysOf(db.scan('many/', { to: '00001' }))).toEqual(['many/00000'])
    expect(await keysOf(db.scan('many/', { reverse: true, limit: 1 }))).toEqual(['many/01199'])
  })

  test('sends one range read per page, even though the node keeps no history', async () => {
    const execute = vi.spyOn(Session.prototype, 'execute')
    onTestFinished(() => execute.mockRestore())
    await all(db.scan('many/'))
    expect(execute.mock.calls.map(([operation]) => operation)).toMatchObject(Array(3).fill({ $case: 'rows' }))
  })

  test('omits the values with `keysOnly`', async () => {
    const keys: unknown[] = []
    for await (const entry of db.scan('many/', { keysOnly: true })) keys.push(entry)
    expect(keys).toHaveLength(1_200)
    expect(keys[7]).toEqual({ key: many[7], revision: expect.any(BigInt) })
    for await (const entry of db.scan('user/', { keysOnly: true, reverse: true })) {
      // @ts-expect-error: there is no value
      expect([entry.key, entry.value]).toEqual(['user/😀', undefined])
      break
    }
  })

  test('adapts the page size to large entries followed by small ones', async () => {
    const large = Array.from({ length: 9 }, (_, n) => `large/${n}`)
    for (const key of large) await db.put(key, new Uint8Array(1_000_000))
    const small = Array.from({ length: 300 }, (_, n) => `large/small/${String(n).padStart(3, '0')}`)
    await db.run('for key in $small { put key 1; }', { small })
    expect(await keysOf(db.scan('large/'))).toEqual([...large, ...small])
  })

  test('rejects an invalid prefix or invalid options', async () => {
    for (const rejected of [
      db.scan(7 as never),
      db.scan('\ud800'),
      db.scan('a', { limit: -1 }),
      db.scan('a', { limit: 1.5 }),
      db.scan('a', { after: 7 as never }),
      db.scan('a', { from: 7 as never }),
      db.scan('a', { to: null as never }),
      db.scan('a', { reverse: 'yes' as never }),
      db.scan('a', { timeoutMs: 0 }),
      db.scan('a', 'b' as never),
    ]) {
      expect(await failure(all(rejected))).toMatchObject({ code: 'invalid_argument', outcome: 'none' })
    }
  })

  test('can be cancelled with a signal', async () => {
    const signal = AbortSignal.abort('enough')
    expect(await failure(all(db.scan('many/', { signal })))).toMatchObject({ code: 'cancelled', cause: 'enough' })
  })
})

describe('a scan of several pages', () => {
  /** Starts a scan of 1,001 keys. The server hangs up instead of responding to the page request `lostRequest`. */
  async function start(lostRequest?: number) {
    const store = new Store()
    for (let n = 0; n < 1_001; n++) store.put(`k${String(n).padStart(4, '0')}`, BigInt(n))
    let requests = 0
    const server = await serve((received) => {
      const isPage = received.request.kind?.$case === 'rows'
      if (isPage && ++requests === lostRequest) received.hangUp()
      else store.handle(received)
    })
    return { entries: (await join(server)).scan('k'), requests: () => requests }
  }

  test('fetches each page on demand in one request, and retries it if the connection is lost', async () => {
    const { entries, requests } = await start(2)
    const pages = new Set<number>()
    const values: unknown[] = []
    for await (const { value } of entries) {
      values.push(value)
      pages.add(requests())
    }
    expect(values).toEqual(Array.from({ length: 1_001 }, (_, n) => n))
    expect([...pages]).toEqual([1, 3, 4])
  })

  test('fetches no more pages after the caller breaks out of the loop', async () => {
    const { entries, requests } = await start()
    for await (const { key } of entries) {
      expect(key).toBe('k0000')
      break
    }
    expect(await entries.next()).toMatchObject({ done: true })
    expect(requests()).toBe(1)
  })
})
