import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { closeAll, failure } from '../testing/connections.ts'
import { type Trial, withLostResponses, withNewLeader } from '../testing/trials.ts'
import type { Collection } from './collection.ts'
import type { Schema } from './schema.ts'

afterEach(closeAll)
afterEach(() => vi.restoreAllMocks())

const isoDate = z.codec(z.iso.datetime(), z.date(), {
  decode: (text) => new Date(text),
  encode: (date) => date.toISOString(),
})
const User = z.object({ name: z.string().min(1), born: isoDate, tags: z.array(z.string()).optional() })
type User = z.output<typeof User>

const ann: User = { name: 'Ann', born: new Date('1990-05-17T00:00:00.000Z') }

describe('a collection', () => {
  let db: Database
  let users: Collection<User>
  beforeAll(async () => {
    db = await openLocal()
    users = db.collection('user/', User)
  })
  afterAll(() => db.close())

  test('encodes values on write and decodes them on read', async () => {
    await users.put('ann', { ...ann, tags: undefined })
    expect(await db.get('user/ann')).toEqual({ name: 'Ann', born: '1990-05-17T00:00:00.000Z' })
    const found: User | null = await users.get('ann')
    expect(found).toEqual(ann)
    expect([await users.get('nobody'), (await users.delete('ann')).existed, await users.get('ann')]).toEqual([
      null,
      true,
      null,
    ])
  })

  test('updates a value with a function', async () => {
    await users.put('ben', ann)
    const later = await users.change('ben', (old) => old && { ...old, born: new Date(old.born.getTime() + 1) })
    expect(later?.born).toEqual(new Date('1990-05-17T00:00:00.001Z'))
    expect(await users.change('ben', () => null)).toBeNull()
    expect(await db.has('user/ben')).toBe(false)
  })

  test('strips the prefix from keys in scans and watches', async () => {
    const some = db.collection('some/', User)
    const watch = some.watch()
    await db.put('other', 1)
    for (const key of ['a', 'b', 'c']) await some.put(key, { ...ann, name: key })
    const found: unknown[] = []
    for await (const { key, value } of some.scan({ after: 'c', reverse: true })) found.push([key, value.name])
    expect(found).toEqual([
      ['b', 'b'],
      ['a', 'a'],
    ])
    await some.delete('a')
    const state = new Map<string, Date>()
    for await (const { changes, reset } of watch) {
      if (reset) state.clear()
      for (const { key, value } of changes) {
        if (value === null) state.delete(key)
        else state.set(key, value.born)
      }
      if (state.size === 2 && !state.has('a')) break
    }
    expect(state).toEqual(new Map(['b', 'c'].map((key) => [key, ann.born])))
  })

  test('rejects a value that does not match the schema, naming the key and path', async () => {
    const message = 'the value for "user/eve" does not match the schema: name: Too small'
    const rejected = { code: 'invalid_argument', message: expect.stringContaining(message) }
    const wrong = { ...ann, name: '' }
    const error = await failure(users.put('eve', wrong))
    expect(error).toMatchObject({ ...rejected, cause: [{ path: ['name'] }] })
    expect(await failure(users.change('eve', () => wrong))).toMatchObject(rejected)
    // @ts-expect-error: the value does not match the schema
    expect(await failure(users.put('eve', { born: 5 }))).toMatchObject({ code: 'invalid_argument' })
    expect(await users.get('eve')).toBeNull()
  })

  test('reports stored values that do not match the schema', async () => {
    const old = db.collection('old/', User)
    await db.put('old/dan', { name: 'Dan', born: 'in May' })
    const expected = {
      code: 'type_error',
      message: expect.stringContaining('the value stored under "old/dan" does not match the schema: born: Invalid ISO'),
      cause: [{ path: ['born'] }],
    }
    expect(await failure(old.get('dan'))).toMatchObject(expected)
    expect(await failure(old.change('dan', () => ann))).toMatchObject(expected)
    expect(await failure(old.scan().next())).toMatchObject(expected)
    // The watch may deliver an empty batch before it reaches the invalid entry, so keep reading until it fails.
    const watch = async () => {
      for await (const { changes } of old.watch({ after: 0 })) expect(changes).toEqual([])
    }
    expect(await failure(watch())).toMatchObject(expected)
  })

  test('accepts asynchronous schemas and any Standard Schema implementation', async () => {
    const slow = db.collection(
      'slow/',
      z.object({ at: isoDate }).refine(async ({ at }) => at.getTime() > 0),
    )
    await slow.put('a', { at: new Date(1) })
    expect(await slow.get('a')).toEqual({ at: new Date(1) })
    expect(await failure(slow.put('a', { at: new Date(0) }))).toMatchObject({ code: 'invalid_argument' })

    // Some schema libraries can only validate values, not encode them. This schema mimics such a library.
    const even: Schema<number> = {
      '~standard': {
        version: 1,
        vendor: 'test',
        validate: (value) =>
          Number(value) % 2 === 0 ? { value: Number(value) } : { issues: [{ message: 'odd', path: [{ key: 'n' }] }] },
      },
    }
    const numbers = db.collection('number/', even)
    await numbers.put('a', 4)
    expect(await numbers.get('a')).toBe(4)
    expect(await failure(numbers.put('a', 5))).toMatchObject({
      message: 'the value for "number/a" does not match the schema: n: odd',
    })
    // In the ArkType library, `encode` is a getter rather than a method. It returns another schema, or throws if there
    // are no codecs. Mimic both cases.
    const withoutCodecs = Object.defineProperty({ ...even }, 'encode', {
      get: () => {
        throw new Error('no codecs')
      },
    })
    await db.collection('number/', withoutCodecs).put('b', 6)
    const withCodecs = { ...even, encode: Object.assign(() => 'never called', even) }
    expect(await failure(db.collection('number/', withCodecs).put('b', 7))).toMatchObject({ code: 'invalid_argument' })
    expect(await numbers.get('b')).toBe(6)

    const failing = () => {
      throw new RangeError('mine')
    }
    expect(await failure(db.collection('text/', { ...even, encode: failing }).put('a', 4))).toMatchObject({
      code: 'invalid_argument',
      message: 'the value for "text/a" does not match the schema: mine',
      cause: expect.any(RangeError),
    })
    const texts = db.collection('text/', { ...even, encode: (value: number) => String(value) })
    await texts.put('a', 4)
    expect([await db.get('text/a'), await texts.get('a')]).toEqual(['4', 4])
  })

  test('rejects values that it could not read back, and keeps the old value', async () => {
    const cents: Schema<number> = {
      '~standard': { version: 1, vendor: 'test', validate: (euros) => ({ value: Number(euros) * 100 }) },
    }
    const cases: readonly (readonly [Schema, unknown])[] = [
      [z.object({ balance: z.bigint() }), { balance: 5n }],
      [z.instanceof(Buffer), Buffer.from('ab')],
      [cents, 12],
      [z.number().overwrite((euros) => euros * 100), 12],
    ]
    const rejected = { code: 'invalid_argument', message: expect.stringContaining('could not be read back') }
    await db.put('lossy/a', 'old')
    for (const [schema, value] of cases) {
      const lossy = db.collection('lossy/', schema)
      expect(await failure(lossy.put('a', value))).toMatchObject(rejected)
      expect(await failure(lossy.change('new', () => value))).toMatchObject(rejected)
      expect(await failure(db.transact((tx) => tx.collection(lossy).put('a', value)))).toMatchObject(rejected)
    }
    expect(await db.getMany(['lossy/a', 'lossy/new'])).toEqual(new Map([['lossy/a', 'old']]))
  })

  test('accepts a schema that normalizes values, and a codec whose output varies', async () => {
    let salt = 0
    const salted = z.codec(z.string(), z.bigint(), {
      decode: (text) => BigInt(text.slice(2)),
      encode: (n) => `${salt++ % 10}:${n}`,
    })
    const things = db.collection('stable/', z.object({ name: z.string().trim(), count: salted }))
    await things.put('a', { name: ' Ann ', count: 5n })
    expect(await things.get('a')).toEqual({ name: 'Ann', count: 5n })
  })

  test('accepts codecs that add timestamps, increment counters or attach functions', async () => {
    const Stored = z.object({ n: z.number() })
    let clock = 0
    const schemas = [
      z.codec(Stored, z.any(), { decode: (stored) => stored, encode: () => ({ n: ++clock }) }),
      z.codec(Stored, z.any(), { decode: (stored) => stored, encode: ({ n }) => ({ n: n + 1 }) }),
      z.codec(Stored, z.any(), { decode: ({ n }) => ({ n, twice: () => 2 * n }), encode: () => ({ n: 1 }) }),
    ]
    for (const schema of schemas) {
      await db.collection('stamped/', schema).put('a', { n: 0 })
      expect(await db.get('stamped/a')).toEqual({ n: 1 })
    }
  })

  describe('fields that the schema does not define', () => {
    const Item = z.object({ id: z.number() })
    const Order = z.object({ note: z.string().optional(), to: z.object({ city: z.string() }), items: z.array(Item) })
    const one = { id: 1, gift: true }
    const two = { id: 2, gift: false }
    const stored = { note: 'n', paid: true, to: { city: 'Oslo', floor: 3 }, items: [one, two] }

    test('are preserved if the codec attaches functions', async () => {
      const schema = z.codec(Item, z.any(), {
        decode: ({ id }) => ({ id, next: () => id + 1 }),
        encode: ({ id }) => ({ id }),
      })
      await db.put('attached/a', one)
      await db.collection('attached/', schema).change('a', (item) => ({ id: item.next() }))
      expect(await db.get('attached/a')).toEqual({ id: 2, gift: true })
    })

    test('are preserved in maps, while known fields can still be deleted', async () => {
      const orders = db.collection('order/', Order)
      const move = (order: z.output<typeof Order> | null) => {
        if (order === null) throw new Error('the order is missing')
        order.to.city = 'Bergen'
        delete order.note
        return order
      }
      for (const write of [
        () => orders.change('a', move),
        () => db.transact(async (tx) => tx.collection(orders).put('a', move(await tx.collection(orders).get('a')))),
      ]) {
        await db.put('order/a', stored)
        await write()
        expect(await db.get('order/a')).toEqual({ paid: true, to: { city: 'Bergen', floor: 3 }, items: [one, two] })
      }
    })

    test.each([
      [
        [2, 1],
        [two, one],
      ],
      [[2], [two]],
      [
        [0, 1, 2],
        [{ id: 0 }, one, two],
      ],
      [
        [1, 5],
        [one, { id: 5, gift: false }],
      ],
      [
        [2, 3],
        [two, { id: 3 }],
      ],
    ])('stay with their items when a list changes to %j', async (ids, items) => {
      await db.put('order/b', stored)
      await db.collection('order/', Order).change('b', (old) => old && { ...old, items: ids.map((id) => ({ id })) })
      expect(await db.get('order/b')).toEqual({ ...stored, items })
    })

    test('are dropped if they would undo the change', async () => {
      const Named = z.object({ name: z.string() })
      const Migrated = z.codec(z.union([z.object({ title: z.string() }), Named]), Named, {
        decode: (old) => ('title' in old ? { name: old.title } : old),
        encode: (value) => value,
      })
      await db.put('migrated/a', { title: 'old' })
      expect(await db.collection('migrated/', Migrated).change('a', () => ({ name: 'new' }))).toEqual({ name: 'new' })
    })
  })

  test('skips invalid entries in scans and watches if onInvalid is given', async () => {
    const Json = z.codec(z.string(), z.number(), { decode: (text) => JSON.parse(text), encode: String })
    const mixed = db.collection('mixed/', Json)
    const skipped: string[] = []
    const onInvalid = (key: string, { code }: { code: string }) => void skipped.push(`${key} ${code}`)
    const keysOf = async (entries: AsyncIterable<{ key: string }>) => {
      const keys: string[] = []
      for await (const { key } of entries) keys.push(key)
      return keys
    }
    await db.run('for key, value in {a: true, b: "1", c: "{", d: "2", e: "3"} { put ("mixed/" + key) value; }')
    expect(await keysOf(mixed.scan({ onInvalid }))).toEqual(['b', 'd', 'e'])
    expect(await keysOf(mixed.scan({ onInvalid, limit: 2 }))).toEqual(['b', 'd'])
    expect(await db.transact((tx) => keysOf(tx.collection(mixed).scan({ onInvalid })))).toEqual(['b', 'd', 'e'])
    for await (const { changes } of mixed.watch({ after: 0, onInvalid })) {
      if (changes.length === 0) continue
      expect(changes.map(({ value }) => value)).toEqual([1, 2, 3])
      break
    }
    expect(skipped.sort()).toEqual([...Array(4).fill('a type_error'), ...Array(4).fill('c type_error')])
  })

  test('loses no concurrent updates and reads its own writes in a transaction', async () => {
    const counters = db.collection('counter/', z.number())
    const increment = () =>
      db.transact(async (tx) => {
        const tracked = tx.collection(counters)
        await tracked.put('n', ((await tracked.get('n')) ?? 0) + 1)
      })
    await Promise.all(Array.from({ length: 10 }, increment))
    expect(await counters.get('n')).toBe(10)
    await db.transact(async (tx) => {
      const tracked = tx.collection('counter/', z.number())
      await tracked.put('other', 1, { ttlMs: 60_000 })
      tracked.delete('n')
      expect((await tracked.scan().next()).value).toMatchObject({ key: 'other', value: 1 })
    })
    expect((await db.run('return [get "counter/n", expires "counter/other" > 0];')).value).toEqual([null, true])
  })

  test('fails the transaction if a put is not awaited', async () => {
    const never = z.number().refine(() => new Promise<boolean>(() => {}))
    const forgetful = db.transact((tx) => {
      tx.put('forgetful', 1)
      tx.collection('never/', never).put('a', 1)
    })
    expect(await failure(forgetful)).toMatchObject({ message: expect.stringContaining('await the put') })
    expect(await db.has('forgetful')).toBe(false)
  })

  test('warns once if it bypasses the enclosing transaction, but not about unrelated transactions', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    let finish = (): void => {}
    const running = db.transact(
      () =>
        new Promise<void>((resolve) => {
          finish = resolve
        }),
    )
    await users.get('ann')
    finish()
    await running
    expect(warn).not.toHaveBeenCalled()
    await db.transact(async (tx) => {
      await tx.get('k')
      await users.get('ann')
      await users.get('ben')
    })
    expect(warn.mock.calls).toEqual([[expect.stringContaining('"user/" is used inside transact'), 'DecreeWarning']])
  })

  test('requires a schema, a string prefix and string keys', async () => {
    expect(() => db.collection('a/', {} as never)).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
    expect(() => db.collection(7 as never, User)).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
    expect(await failure(users.get(undefined as never))).toMatchObject({ code: 'invalid_argument' })
  })
})

const trial: Trial = async (db, name) => {
  const users = db.collection(`${name}/`, User)
  await users.put('ann', ann)
  const grow = () => users.change('ann', (old) => old && { ...old, tags: [...(old.tags ?? []), 'tag'] })
  await Promise.all([grow(), grow()])
  const found: unknown[] = []
  for await (const { value } of users.scan()) found.push(value)
  expect(found).toEqual([{ ...ann, tags: ['tag', 'tag'] }])
  // Skip the watch when testing against fake servers, which do not support watches.
  if (!name.startsWith('lost')) {
    for await (const { changes } of users.watch({ after: 0 })) {
      if (changes.some(({ key, value }) => key === 'ann' && value?.born.getTime() === ann.born.getTime())) break
    }
  }
  expect([(await users.delete('ann')).existed, await users.get('ann')]).toEqual([true, null])
}

test('a collection tolerates lost responses', () => withLostResponses(trial))

test('a collection tolerates a leader change', () => withNewLeader([trial, trial]))
