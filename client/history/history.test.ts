import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { Database } from '../database.ts'
import { type Cluster, openLocal, startCluster } from '../local.ts'
import type { ScanOptions } from '../program/scan.ts'
import { failure } from '../testing/connections.ts'
import type { Value } from '../value.ts'
import { encodeValue } from '../value.ts'
import type { WatchBatch } from '../watch/options.ts'
import { BatchAssembler } from '../watch/parts.ts'

let cluster: Cluster
let db: Database

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, history: true })
  db = await cluster.connect()
})

afterAll(() => cluster?.close())

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = []
  for await (const item of source) items.push(item)
  return items
}

/** Collects changes until the watch reaches revision `last`. */
async function changesUntil<T>(watch: AsyncIterable<WatchBatch<T>>, last: bigint) {
  const all = []
  for await (const { changes, revision } of watch) {
    all.push(...changes.map(({ version: _, revision: __, ...change }) => change))
    if (revision >= last) break
  }
  return all
}

const codeOf = async (call: Promise<unknown>) => (await failure(call)).code
const fill = (prefix: string, count: number) =>
  db.run('for n in range($count) { put ($prefix + str(10000 + n)) n; }', { prefix, count })

describe('reads at a revision', () => {
  it('return each state of a key that was changed, deleted and recreated', async () => {
    const before = await db.revision()
    const states: [bigint, Value][] = [
      [0n, null],
      [before, null],
    ]
    for (const value of [1, 2, null, 3]) states.push([(await db.put('life', value)).revision, value])
    await db.put('life/longer', 'another key')
    for (const [at, value] of states) {
      expect(await db.get('life', { at })).toBe(value)
      expect(await db.count('life', { at: Number(at) })).toBe(value === null ? 0 : 1)
      expect((await all(db.scan('life', { at }))).map((entry) => entry.value)).toEqual(value === null ? [] : [value])
    }
    expect(await db.get('lif', { at: 'now' })).toBeNull()
  })

  it.each([false, true])('see one snapshot across pages despite writes (reverse: %s)', async (reverse) => {
    const prefix = `pages-${reverse}/`
    await fill(prefix, 1_200)
    const expected = await all(db.scan(prefix, { reverse, limit: 1_100 }))
    const found = []
    for await (const entry of db.scan(prefix, { reverse, limit: 1_100, at: 'now' })) {
      if (found.push(entry) > 1) continue
      await db.run('delete ($prefix + "10600"); put ($prefix + "10601") "x"; put ($prefix + "10602a") 1;', { prefix })
    }
    expect(found).toEqual(expected)
  })

  it('select the same keys as a scan of the current state, for any bounds', async () => {
    await using own = await openLocal({ history: true })
    const keys = ['a', 'aa', 'ab', 'aba', 'a\uffff', 'a😀', 'b', 'ba', '😀']
    const { revision: at } = await own.load(keys.map((key) => [key, key])).then(() => own.put('bb', 1))
    const text = fc.constantFrom('', '\uffff', 'c', ...keys)
    const range = fc.record(
      { from: text, to: text, after: text, reverse: fc.boolean(), limit: fc.nat(4) },
      { requiredKeys: [] },
    )
    const cases = fc.sample(fc.tuple(fc.constantFrom('', 'a', 'b'), range), 60)
    const read = async (more: ScanOptions) => {
      const results = []
      for (const [prefix, range] of cases) {
        const bounds = { from: range.from, to: range.to, after: range.after, ...more }
        const names = await all(own.scan(prefix, { ...bounds, keysOnly: true }))
        expect(await own.count(prefix, bounds)).toBe(names.length)
        results.push({ prefix, range, names, entries: await all(own.scan(prefix, { ...range, ...more })) })
      }
      return results
    }
    const expected = await read({})
    await own.run('delete "aa"; delete "b"; put "ab" 0; put "ac" 0;')
    expect(await read({ at })).toEqual(expected)
  })

  it('return keys that have since expired, and the keys that they owned', async () => {
    await db.put('expiry/owner', 1, { ttlMs: 600_000 })
    const { revision: at } = await db.put('expiry/owned', 2, { owner: 'expiry/owner' })
    const watch = db.watch('expiry/owned', { after: at, previous: true })
    await cluster.advance(600_001)
    expect([await db.count('expiry/'), await db.count('expiry/', { at })]).toEqual([0, 2])
    expect(await db.get('expiry/owned', { at })).toBe(2)
    const changes = await changesUntil(watch, at + 1n)
    expect(changes).toEqual([{ key: 'expiry/owned', value: null, previous: 2 }])
  })

  it('return values nested 31 levels deep', async () => {
    const deep = Array.from({ length: 31 }).reduce<Value>((inner) => [inner], 1)
    const { revision: at } = await db.put('deep', deep)
    const { revision } = await db.delete('deep')
    expect(await db.get('deep', { at })).toEqual(deep)
    expect(await all(db.scan('deep', { at }))).toEqual([{ key: 'deep', value: deep, revision: at }])
    const changes = await changesUntil(db.watch('deep', { after: at, previous: true }), revision)
    expect(changes).toEqual([{ key: 'deep', value: null, previous: deep }])
  })

  it('return large values, including previous values that together exceed the message size limit', async () => {
    const values = [...'abcdef'].map((letter) => letter.repeat(2_000_000))
    for (const [index, value] of values.entries()) await db.put(`large/${index}`, value)
    const at = await db.revision()
    await db.run('for n in range(6) { delete ("large/" + str(n)); }')
    const entries = await all(db.scan('large/', { at }))
    expect(entries.map(({ value }, index) => value === values[index])).toEqual(values.map(() => true))
    const changes = await changesUntil(db.watch('large/', { after: at, previous: true }), at + 1n)
    expect(changes.map(({ previous }, index) => previous === values[index])).toEqual(values.map(() => true))
  })

  it('fail for a revision that does not exist yet', async () => {
    const at = (await db.revision()) + 1_000n
    const calls = [db.get('a', { at }), db.count('a', { at }), all(db.scan('a', { at }))]
    expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'future_revision'))
  })

  it('fail with compacted after a restart, even in the middle of a scan', async () => {
    await fill('restart/', 501)
    const scan = db.scan('restart/', { at: 'now' })
    await scan.next()
    const at = await db.revision()
    // A restarted node may still remember its last few decrees. Add a few writes, so that revision `at` is old enough
    // to be forgotten.
    for (const value of [1, 2, 3]) await db.put('restart/later', value)
    await cluster.nodes[0]?.restart()
    expect(await codeOf(all(scan))).toBe('compacted')
    expect(await codeOf(db.get('restart/later', { at }))).toBe('compacted')
    expect(await db.count('restart/', { at: 'now' })).toBe(502)
  })

  it.each([-1, 1.5, '7', null, Number.NaN, 2n ** 60n])('reject at: %s', async (given) => {
    const options = { at: given as number }
    const calls = [db.get('a', options), db.count('a', options), all(db.scan('a', { ...options, limit: 0 }))]
    expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'invalid_argument'))
  })

  it.each(['a\0', 'a'.repeat(1_025), '\ud800'])('reject invalid keys as other reads do (%#)', async (key) => {
    const codes = (options: ScanOptions) =>
      Promise.all(
        [
          db.get(key, options),
          db.get('', options),
          all(db.scan(key, options)),
          all(db.scan('', { ...options, after: key })),
        ].map(codeOf),
      )
    expect(await codes({ at: 'now' })).toEqual(await codes({}))
  })

  it('are rejected by methods that do not support them', async () => {
    const options = { at: 1, timeoutMs: 5_000, limit: 1 }
    const getWithOptions = (source: { get(key: string, options: object): Promise<unknown> }) => source.get('a', options)
    const calls = [
      db.has('a', options),
      db.getMany(['a'], options),
      db.run('get "a";', {}, options),
      db.transact(() => 1, options),
      db.transact(getWithOptions),
      db.transact((tx) => all(tx.scan('a', options))),
      db.transact((tx) => getWithOptions(tx.collection('a', z.number()))),
      db.transact((tx) => all(tx.collection('a', z.number()).scan(options))),
    ]
    for (const { message } of await Promise.all(calls.map(failure))) expect(message).toContain('there is no option at')
  })
})

describe('previous values', () => {
  it('are sent only to the watches that request them, each with its own copy', async () => {
    const after = await db.revision()
    const watches = [true, false, true, false].map((previous) => db.watch('shared/', { after, previous }))
    for (const value of [[1], [2]]) await db.put('shared/a', value)
    const { revision } = await db.delete('shared/a')
    const found = await Promise.all(watches.map((watch) => changesUntil(watch, revision)))
    const plain = [[1], [2], null].map((value) => ({ key: 'shared/a', value }))
    const detailed = plain.map((change, index) => ({ ...change, previous: plain[index - 1]?.value ?? null }))
    expect(found).toStrictEqual([detailed, plain, detailed, plain])
    expect(found[0]?.[2]?.previous).not.toBe(found[2]?.[2]?.previous)
  })

  it('are omitted from merged batches', () => {
    const entry = {
      key: 'a',
      value: encodeValue(1, 'value'),
      version: 0,
      revision: 1,
      expiresMs: 0,
      created: 0,
      owner: '',
    }
    const part = {
      revision: 1,
      changes: [{ ...entry, previous: entry }],
      merged: true,
      reset: false,
      more: false,
      again: false,
    }
    expect(new BatchAssembler().add(part)?.changes).toEqual([entry])
  })
})

describe('a collection', () => {
  const schema = z.object({ n: z.number(), unit: z.string().default('kg') })

  it('reads, counts and watches through its schema', async () => {
    const weights = db.collection('weight/', schema)
    await db.put('weight/a', { n: 1 })
    const { revision: at } = await db.put('weight/b', 'invalid')
    await db.put('weight/a', { n: 2 })
    const { revision } = await db.put('weight/b', { n: 3 })
    expect(await weights.get('a', { at })).toEqual({ n: 1, unit: 'kg' })
    expect([await weights.count({ at }), await weights.count({ after: 'a' })]).toEqual([2, 1])
    const onInvalid = vi.fn()
    expect(await changesUntil(weights.watch({ after: at, previous: true, onInvalid }), revision)).toStrictEqual([
      { key: 'a', value: { n: 2, unit: 'kg' }, previous: { n: 1, unit: 'kg' } },
      { key: 'b', value: { n: 3, unit: 'kg' } },
    ])
    expect(onInvalid).toHaveBeenCalledExactlyOnceWith('b', expect.objectContaining({ code: 'type_error' }))
    expect(await codeOf(changesUntil(weights.watch({ after: at, previous: true }), revision))).toBe('type_error')
  })

  it('stays at the same revision when it fetches more entries to replace invalid ones', async () => {
    await db.run('put "skip/a" "invalid"; put "skip/b" {n: 1}; put "skip/c" {n: 2};')
    const found = []
    for await (const { value } of db.collection('skip/', schema).scan({ at: 'now', limit: 2, onInvalid: () => {} })) {
      found.push(value.n)
      await db.put('skip/c', { n: 9 })
    }
    expect(found).toEqual([1, 2])
  })
})
