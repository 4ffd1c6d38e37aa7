import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { openLocal } from '../local.ts'
import { failure } from '../testing/connections.ts'
import type { LoadEntry, LoadProgress } from './options.ts'

let db: Database

beforeEach(async () => {
  db = await openLocal()
})

afterEach(() => db.close())

const many = (count: number) => Array.from({ length: count }, (_, n): [string, number] => [`many/${n}`, n])

async function count(prefix: string): Promise<number> {
  let entries = 0
  for await (const _ of db.scan(prefix)) entries += 1
  return entries
}

/** Returns the keys that were written more than once. A key's first write has version 0. */
async function versionsAbove0(keys: readonly string[]): Promise<readonly string[]> {
  const found: string[] = []
  for (let n = 0; n < keys.length; n += 400) {
    const program = 'found = []; for key in $keys { if version key != 0 { found = append(found, key); } } return found;'
    const { value } = await db.run(program, { keys: keys.slice(n, n + 400) })
    found.push(...(value as readonly string[]))
  }
  return found
}

describe('load', () => {
  test('writes lists, maps, generators and streams, and reports its progress', async () => {
    const seen: number[] = []
    expect(await db.load(many(2_000), { onProgress: ({ stored }) => seen.push(stored) })).toEqual({
      stored: 2_000,
      resumed: 0,
      rejected: 0,
    })
    expect(await count('many/')).toBe(2_000)
    expect(seen.length).toBeGreaterThanOrEqual(2_000 / LIMITS.loadEntriesMax)
    expect(seen).toEqual([...seen].sort((a, b) => a - b))

    interface User {
      readonly name: string
    }
    const user: User = { name: 'Ann' }
    await db.load(new Map([['user/a', user]]))
    await db.load(
      (async function* () {
        yield ['user/b', [1.5, 2n ** 60n]] as const
      })(),
    )
    expect(await db.get('user/a')).toEqual(user)
    expect(await db.get('user/b')).toEqual([1.5, 2n ** 60n])
    expect(await db.load([])).toEqual({ stored: 0, resumed: 0, rejected: 0 })
  })

  test('keeps the last value for a repeated key, and treats null as a delete', async () => {
    const entries = Array.from({ length: 6_000 }, (_, n): [string, number | null] => [
      `k${n % 7}`,
      n < 5_999 ? n : null,
    ])
    await db.load(entries)
    const last = (5_999 - 1) % 7
    expect(await db.get(`k${last}`)).toBe(5_998)
    expect(await db.get(`k${5_999 % 7}`)).toBe(null)
  })

  test.each<[string, unknown, string, string]>([
    [
      'an invalid value',
      ['b', { when: new Date(0) }],
      'invalid_argument',
      'entry 2, "b": $value.when is a Date; only plain objects can be used as maps',
    ],
    ['an empty key', ['', 1], 'invalid_key', 'entry 2, "": the key must not be empty'],
    ['a non-string key', [7, 1], 'invalid_key', 'entry 2: the key must be a string'],
    ['an oversized value', ['b', 'x'.repeat(2 ** 21 + 1)], 'limit_exceeded', 'entry 2, "b": '],
    ['a malformed entry', 'b', 'invalid_argument', 'entry 2 must be a [key, value] pair'],
  ])('fails on %s and names the entry in the error', async (_, entry, code, message) => {
    const error = await failure(db.load([['a', 1], entry] as LoadEntry[]))
    expect(error).toMatchObject({ code, message: expect.stringContaining(message) })
  })

  test('passes invalid entries to onRejected and writes the rest', async () => {
    const rejected: unknown[] = []
    const large = 'x'.repeat(2 ** 21 + 1)
    const entries: LoadEntry[] = [
      ['a', 1],
      ['', 2, 'line 2'],
      ['b', large, 'line 3'],
      ['c', 3],
    ]
    const progress = await db.load(entries, { onRejected: ({ code }, entry) => rejected.push([code, entry[2]]) })
    expect(progress).toEqual({ stored: 2, resumed: 0, rejected: 2 })
    expect(rejected).toEqual([
      ['invalid_key', 'line 2'],
      ['limit_exceeded', 'line 3'],
    ])
    expect([await db.get('a'), await db.get('b'), await db.get('c')]).toEqual([1, null, 3])
  })

  test('overwrites large values even if a full batch would exceed the cost limit', async () => {
    const large = Array.from({ length: 300 }, (_, n): [string, string[]] => [`large/${n}`, Array(2_000).fill('1234')])
    await db.load(large)
    await db.load(large.map(([key]) => [key, 'small'] as const))
    expect(await db.get('large/299')).toBe('small')
  })

  test('rethrows an error from the source and writes nothing afterwards', async () => {
    const sourceError = new Error('the file has ended')
    const source = (async function* () {
      yield* many(3_000)
      throw sourceError
    })()
    await expect(db.load(source)).rejects.toBe(sourceError)
    const stored = await count('many/')
    await db.put('later', 1)
    expect(await count('many/')).toBe(stored)
  })

  test('stops immediately and closes the source when aborted, even while waiting for an entry', async () => {
    const controller = new AbortController()
    let isClosed = false
    const source = {
      [Symbol.asyncIterator]: () => ({
        next: () => {
          controller.abort()
          return new Promise<IteratorResult<[string, number]>>(() => {})
        },
        return: async () => {
          isClosed = true
          return { done: true, value: undefined } as const
        },
      }),
    }
    const error = await failure(db.load(source, { signal: controller.signal }))
    expect(error).toMatchObject({ code: 'cancelled', outcome: 'none' })
    expect(isClosed).toBe(true)
    expect(await failure(db.load([], { signal: controller.signal }))).toMatchObject({ code: 'cancelled' })
  })

  test('rejects a source that is not iterable', async () => {
    expect(await failure(db.load(7 as never))).toMatchObject({ code: 'invalid_argument' })
    expect(await failure(db.load({ a: 1 } as never))).toMatchObject({ code: 'invalid_argument' })
  })
})

describe('load with a progressKey', () => {
  const entries = many(6_000)
  const keys = entries.map(([key]) => key)

  /** Starts a load and cancels it once at least `most` entries are stored. Returns the last reported progress. */
  async function interrupted(most: number): Promise<LoadProgress> {
    let last: LoadProgress = { stored: 0, resumed: 0, rejected: 0 }
    const controller = new AbortController()
    const onProgress = (progress: LoadProgress) => {
      last = progress
      if (progress.stored >= most) controller.abort()
    }
    await failure(db.load(entries, { progressKey: 'at', onProgress, signal: controller.signal }))
    return last
  }

  test('resumes an interrupted load without writing any entry twice', async () => {
    const first = await interrupted(1_000)
    expect(first.stored).toBeGreaterThanOrEqual(1_000)
    expect(await db.get('at')).not.toBe(null)
    const second = await interrupted(first.stored + 1_000)
    expect(second.resumed).toBeGreaterThanOrEqual(1_000)
    const { stored, resumed } = await db.load(entries, { progressKey: 'at' })
    expect(stored).toBe(6_000)
    expect(resumed).toBeGreaterThanOrEqual(2_000)
    expect(await count('many/')).toBe(6_000)
    expect(await versionsAbove0(keys)).toEqual([])
    expect(await db.get('at')).toBe(null)
  })

  test('writes each entry once when two loads run concurrently', async () => {
    const results = await Promise.allSettled([1, 2].map(() => db.load(entries, { progressKey: 'at' })))
    expect(results.map(({ status }) => status)).toContain('fulfilled')
    for (const result of results) {
      if (result.status === 'rejected')
        expect(result.reason).toMatchObject({ message: expect.stringContaining('"at"') })
    }
    expect(await count('many/')).toBe(6_000)
    expect(await versionsAbove0(keys)).toEqual([])
  })

  test('rejects an invalid key, and a key that holds other data', async () => {
    for (const progressKey of [null, 7, ''] as unknown as string[]) {
      await expect(db.load(entries, { progressKey })).rejects.toMatchObject({ code: 'invalid_key' })
    }
    await db.put('at', 'home')
    const error = await failure(db.load(entries, { progressKey: 'at' }))
    expect(error).toBeInstanceOf(DecreeError)
    expect(error).toMatchObject({ code: 'invalid_argument', message: expect.stringContaining('"at" holds other data') })
  })
})
