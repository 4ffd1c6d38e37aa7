import fc from 'fast-check'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { closeAll } from '../testing/connections.ts'
import type { Transaction } from './attempt.ts'

let db: Database
beforeAll(async () => {
  db = await openLocal({ callTimeoutMs: 50_000 })
})
afterEach(closeAll)
afterAll(() => db.close())

/** Resets the store so that `o` owns `a` and `b`, and `p` owns `c`. */
const fill = () =>
  db.run('delete scan ""; put "o" 0; put "p" 0; put "a" 0 ttl "o"; put "b" 0 ttl "o"; put "c" 0 ttl "p"; put "d" 0;')

async function state() {
  const text = `all = [];
    for key, value in scan "" { all += [[key, value, entry(key).owner, expires key != null]]; }
    return all;`
  return (await db.run(text)).value
}

/**
 * One operation in two equivalent forms: a program statement and a `Transaction` call. In both forms, the result of a
 * read is appended to `seen`.
 */
interface Step {
  readonly text: string
  readonly call: (tx: Transaction, seen: unknown[]) => unknown
}

const remove = (key: string): Step => ({ text: `delete "${key}";`, call: (tx) => tx.delete(key) })
const put = (key: string, value: number, ttlMs?: number | null): Step => ({
  text: `put "${key}" ${value} ttl ${ttlMs === undefined ? 'keep' : ttlMs};`,
  call: (tx) => tx.put(key, value, { ttlMs }),
})
const get = (key: string): Step => ({
  text: `seen = append(seen, get "${key}");`,
  call: async (tx, seen) => seen.push(await tx.get(key)),
})
const scan = (limit: number, reverse: boolean): Step => ({
  text: `seen = append(seen, scan "" ${reverse ? 'reverse' : ''} limit ${limit});`,
  call: async (tx, seen) => {
    const entries: unknown[] = []
    for await (const { key, value } of tx.scan('', { limit, reverse })) entries.push([key, value])
    seen.push(entries)
  },
})

test('a transaction has the same reads and effects as an equivalent program', async () => {
  const key = fc.constantFrom('a', 'b', 'c', 'd', 'o', 'p')
  const step = fc.oneof(
    fc.constantFrom('o', 'p').map(remove),
    key.map(remove),
    key.map(get),
    fc.tuple(key, fc.nat(9), fc.constantFrom(undefined, undefined, null, 600_000)).map((given) => put(...given)),
    fc.tuple(fc.integer({ min: 1, max: 7 }), fc.boolean()).map((given) => scan(...given)),
  )
  const examples: [Step[]][] = [
    [[remove('o'), get('a'), put('o', 1)]],
    [[get('a'), put('b', 1), remove('o'), get('a'), get('b'), scan(7, false)]],
    [[remove('o'), put('a', 1), remove('o'), get('a')]],
    [[put('a', 1, 600_000), put('b', 1, null), remove('o'), get('a'), get('b')]],
    [[remove('o'), remove('p'), scan(1, false)]],
  ]
  const property = fc.asyncProperty(fc.array(step, { maxLength: 10, size: 'max' }), async (steps) => {
    await fill()
    const { value } = await db.run(`seen = []; ${steps.map(({ text }) => text).join(' ')} return seen;`)
    const expected = [value, await state()]
    await fill()
    const seen: unknown[] = []
    await db.transact(async (tx) => {
      for (const { call } of steps) await call(tx, seen)
    })
    expect([seen, await state()]).toEqual(expected)
  })
  await fc.assert(property, { examples, numRuns: rounds(50, 20) })
})

test("a transaction is retried if a key's owner changes between two reads", async () => {
  await fill()
  const seen: unknown[] = []
  await db.transact(async (tx) => {
    const before = await tx.get('d')
    if (before === 0) await db.put('d', 1, { owner: 'o' })
    tx.delete('o')
    seen.push([before, await tx.get('d')])
  })
  expect(seen).toEqual([[1, null]])
})

test.each([undefined, 600_000])(
  'deleting an owner in a batch of changes deletes its keys (ttlMs %s)',
  async (ttlMs) => {
    await fill()
    // The second and third changes queue up behind the first, so they end up in the same batch.
    await Promise.all([db.change('o', () => 1), db.change('o', () => null), db.change('o', () => 2, { ttlMs })])
    expect(await db.getMany(['o', 'a', 'b'])).toEqual(new Map([['o', 2]]))
  },
)

test('changes that delete and recreate the owner of many keys are written separately', async () => {
  await fill()
  for (let from = 0; from < 5_000; from += 1_000) {
    await db.run('for n in range($from, $from + 1000) { put ("many/" + str(n)) 1 ttl "o"; }', { from })
  }
  await Promise.all([db.change('o', () => 1), db.change('o', () => null), db.change('o', () => 2)])
  expect(await db.getMany(['o', 'many/0', 'many/4999'])).toEqual(new Map([['o', 2]]))
})
