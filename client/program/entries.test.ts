import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { failed } from '../testing/fake-server.ts'
import { Store } from '../testing/store.ts'
import { type Trial, withLostResponses, withNewLeader } from '../testing/trials.ts'

afterEach(closeAll)

const expiryOf = async (db: Database, key: string) => (await db.run('return expires $key;', { key })).value

describe('single entries', () => {
  let db: Database
  beforeAll(async () => {
    db = await openLocal()
  })
  afterAll(() => db.close())

  test('has reports whether a key exists, regardless of its value', async () => {
    await db.put('has/false', false)
    expect([await db.has('has/false'), await db.has('has/'), await db.has('has/none')]).toEqual([true, false, false])
  })

  test('delete reports whether the key existed', async () => {
    await db.put('gone', 1)
    expect(await db.delete('gone')).toEqual({ revision: expect.any(BigInt), existed: true })
    expect(JSON.stringify(await db.delete('gone'))).toMatch(/^\{"revision":\d+,"existed":false\}$/)
  })

  test('getMany returns the keys that exist, in key order', async () => {
    await db.run('put "many/b" 2; put "many/a" [1]; put "many/c" 3;')
    const found = await db.getMany<number>(new Set(['many/c', 'many/none', 'many/a', 'many/b']))
    expect([...found]).toEqual([
      ['many/a', [1]],
      ['many/b', 2],
      ['many/c', 3],
    ])
    expect(await db.getMany([])).toEqual(new Map())
  })

  test('getMany reads up to its key limit, and handles values that exceed one response', async () => {
    const keys = Array.from({ length: 3_000 }, (_, n) => `number/${n}`)
    await db.load(keys.map((key, n) => [key, n]))
    expect((await db.getMany(keys)).size).toBe(3_000)
    expect(await failure(db.getMany([...keys, 'k']))).toMatchObject({
      code: 'limit_exceeded',
      message: 'getMany reads at most 3000 keys per call, not 3001; read them in batches',
    })
    const large = Array.from({ length: 6 }, (_, n) => `large/${n}`)
    for (const key of large) await db.put(key, new Uint8Array(1_000_000))
    const found = await db.getMany([...large].reverse().concat('large/none', 'large/0'))
    expect([...found.keys()]).toEqual(large)
  })

  test('getMany rejects anything but a list of valid keys', async () => {
    for (const keys of ['many/a', null, 7]) {
      expect(await failure(db.getMany(keys as never))).toMatchObject({ code: 'invalid_argument' })
    }
    expect(await failure(db.getMany(['many/a', '']))).toMatchObject({ code: 'invalid_key', position: undefined })
  })

  test("touch changes only the key's expiry", async () => {
    await db.run('put "touch" {a: 4.0, b: 4}; put "touch/more" 1;')
    expect(await db.touch('touch', 60_000)).toBe(true)
    const left = Number(await expiryOf(db, 'touch')) - Date.now()
    expect(left).toBeGreaterThan(50_000)
    expect(left).toBeLessThanOrEqual(61_000)
    expect((await db.run('t = get "touch"; return [t.a / 8, t.b / 8];')).value).toEqual([0.5, 0])
    expect(await db.touch('touch', null)).toBe(true)
    expect([await expiryOf(db, 'touch'), await expiryOf(db, 'touch/more')]).toEqual([null, null])
    expect([await db.touch('touc', 60_000), await db.has('touc')]).toEqual([false, false])
    for (const ttlMs of [0, 1.5, '5', undefined]) {
      expect(await failure(db.touch('touch', ttlMs as never))).toMatchObject({ code: 'invalid_argument' })
    }
  })

  test('load stores entries that expire', async () => {
    const entries = [['timed/a', 1] as const, ['timed/b', 2] as const]
    expect(await db.load(entries, { ttlMs: 60_000 })).toMatchObject({ stored: 2 })
    expect(await expiryOf(db, 'timed/b')).toBeGreaterThan(Date.now() + 50_000)
    await db.load(entries, { ttlMs: 600_000, progressKey: 'progress' })
    expect(await expiryOf(db, 'timed/b')).toBeGreaterThan(Date.now() + 500_000)
    expect(await failure(db.load(entries, { ttlMs: 0 }))).toMatchObject({ code: 'invalid_argument' })
  })
})

test('a token that may write a key but not read it can still delete it', async () => {
  const store = new Store()
  store.put('k', 1n)
  const server = await serve((received) => {
    const { kind } = received.request
    const reads = kind?.$case === 'program' && kind.value.text.includes('exists')
    received.reply(reads ? failed('not_allowed', 'the access token may not read "k"') : store.execute(received))
  })
  expect(await (await join(server)).delete('k')).toEqual({ revision: expect.any(BigInt) })
  expect(store.entries.get('k')?.value ?? null).toBeNull()
})

/** A long timeout, because every lost response and every conflict causes a retry. */
const LONG_TIMEOUT = { timeoutMs: 30_000 }

const TRIALS: readonly (readonly [name: string, trial: Trial])[] = [
  [
    'has and delete',
    async (db, name) => {
      await db.put(name, 1)
      expect([await db.has(name), (await db.delete(name)).existed]).toEqual([true, true])
      expect([await db.has(name), (await db.delete(name)).existed]).toEqual([false, false])
    },
  ],
  [
    'getMany',
    async (db, name) => {
      const keys = [`${name}/a`, `${name}/b`]
      const write = db.run('for key in $keys { put key get key + 1; }', { keys })
      const [a, b] = (await db.getMany(keys)).values()
      expect(a).toBe(b)
      await write
      expect([...(await db.getMany(keys)).values()]).toEqual([1, 1])
    },
  ],
  [
    'touch and load',
    async (db, name) => {
      await db.load([[name, 1]], { ttlMs: 600_000 })
      const before = Number(await expiryOf(db, name))
      expect(await db.touch(name, 6_000_000)).toBe(true)
      expect(await expiryOf(db, name)).toBeGreaterThan(before + 5_000_000)
      expect((await db.run('return version $name;', { name })).value).toBe(1)
      expect(await db.touch(`${name}/none`, 1_000)).toBe(false)
    },
  ],
  [
    'scan',
    async (db, name) => {
      await db.run('for n in range(5) { put ($name + "/" + str(n)) n; }', { name })
      const keys: string[] = []
      const range = { from: '1', to: '4', reverse: true, keysOnly: true } as const
      for await (const { key } of db.scan(`${name}/`, range)) keys.push(key)
      expect(keys).toEqual([3, 2, 1].map((n) => `${name}/${n}`))
    },
  ],
  [
    'scan in a transaction',
    async (db, name) => {
      // Each transaction reads the last number in the sequence and appends the next one.
      const add = () =>
        db.transact(async (tx) => {
          let last = 10
          for await (const { value } of tx.scan<number>(`${name}/`, { to: '5', reverse: true, limit: 1 })) last = value
          tx.put(`${name}/${last - 9}`, last + 1)
        }, LONG_TIMEOUT)
      await Promise.all([add(), add(), add()])
      const { value } = await db.run('return scan $prefix;', { prefix: `${name}/` })
      expect(value).toEqual([1, 2, 3].map((n) => [`${name}/${n}`, 10 + n]))
    },
  ],
]

test.each(TRIALS)('%s: results are unaffected by lost responses', async (_, trial) => withLostResponses(trial))

test('results are unaffected by a leader change', () => withNewLeader(TRIALS.map(([, trial]) => trial)))
