import { deepStrictEqual } from 'node:assert'
import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { failure } from '../testing/connections.ts'

let db: Database

beforeAll(async () => {
  db = await openLocal()
  await db.put('a', { int: 1, large: 2n ** 60n, bytes: Uint8Array.of(1, 2), list: [null, 0.5] })
})

afterAll(() => db.close())

/** Converts a value to JSON text and parses it again. */
const jsonRoundTrip = (value: unknown): unknown => JSON.parse(JSON.stringify(value))

const A = { int: 1, large: '1152921504606846976', bytes: { $bytes: 'AQI=' }, list: [null, 0.5] }

test('a result serializes to JSON, including its reads', async () => {
  expect(jsonRoundTrip(await db.run('get "a"; get "absent"; put "__proto__" 1; return [get "a"];'))).toEqual({
    status: 'committed',
    revision: expect.any(Number),
    reads: { a: A },
    value: [A],
    complete: true,
  })
  const { reads } = jsonRoundTrip(await db.run('get "__proto__"; abort "no";')) as { readonly reads: object }
  expect(Object.entries(reads)).toEqual([['__proto__', 1]])
})

test('scan entries, write results and errors serialize to JSON', async () => {
  const entry = { key: 'a', value: A, revision: expect.any(Number) }
  for await (const found of db.scan('a')) expect(jsonRoundTrip(found)).toEqual(entry)
  await db.transact(async (tx) => {
    tx.put('b', 1)
    const found = []
    for await (const each of tx.scan('')) found.push(jsonRoundTrip(each))
    expect(found.slice(-2)).toEqual([entry, { key: 'b', value: 1, revision: 0 }])
  })
  expect(jsonRoundTrip([await db.put('k', 1), await db.delete('k')])).toEqual([
    { revision: expect.any(Number) },
    { revision: expect.any(Number), existed: true },
  ])
  expect(jsonRoundTrip(await failure(db.run('return 1 / 0;')))).toMatchObject({
    code: 'division_by_zero',
    message: expect.stringContaining('zero'),
    position: { line: 1, column: 10 },
  })
})

test('results and errors include notes only if there are any', async () => {
  const note = { message: expect.stringMatching(/write get \("b\/" \+ "c"\) \(line 1, column 8\)$/), position: AT }
  for (const text of ['return get "b/" + "c";', 'abort  get "b/" + "c";']) {
    const result = await db.run(text)
    expect(result.notes).toEqual([note])
    expect(jsonRoundTrip(result)).toMatchObject({ value: 'c', notes: [note] })
  }
  const error = await failure(db.run('return get "b/" + "c" - 1;'))
  expect(jsonRoundTrip(error)).toMatchObject({ code: 'type_error', notes: [note] })
  expect(await db.run('return get ("b/" + "c");')).not.toHaveProperty('notes')
  expect(await failure(db.run('return 1 / 0;'))).not.toHaveProperty('notes')
})

const AT = { line: 1, column: 8 }

test("a result's toJSON method does not show up in comparisons, logs or copies", async () => {
  const result = await db.run('return 1;')
  const { revision } = result as { readonly revision: bigint }
  const same = { status: 'committed', revision, reads: new Map(), value: 1, complete: true }
  expect(result).toStrictEqual(same)
  deepStrictEqual(result, same)
  expect([inspect(result), structuredClone(result)]).toEqual([inspect(same), same])
})
