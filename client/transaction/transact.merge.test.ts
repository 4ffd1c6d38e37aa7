import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { Store } from '../testing/store.ts'
import { timeOutWrites } from '../testing/timeouts.ts'
import { float } from '../value.ts'
import type { Transaction } from './attempt.ts'

afterEach(closeAll)
afterEach(() => vi.restoreAllMocks())

async function keysOf(entries: AsyncIterable<{ readonly key: string }>): Promise<readonly string[]> {
  const keys: string[] = []
  for await (const { key } of entries) keys.push(key)
  return keys
}

describe('a transaction', () => {
  let db: Database
  beforeAll(async () => {
    db = await openLocal()
  })
  beforeEach(async () => {
    const clear = 'found = scan "" limit 500; for key, value in found { delete key; } return len(found);'
    for (let left: unknown = 1; left !== 0; ) left = (await db.run(clear)).value
  })
  afterAll(() => db.close())

  test("returns the callback's result and commits its writes", async () => {
    await db.put('a', 1)
    await db.put('gone', 1)
    const sum = await db.transact(async (tx) => {
      const a = Number(await tx.get('a'))
      tx.put('b', a + 1)
      tx.delete('gone')
      return a + Number(await tx.get('absent'))
    })
    expect(sum).toBe(1)
    expect(await keysOf(db.scan(''))).toEqual(['a', 'b'])
    expect(await db.get('b')).toBe(2)
  })

  test('sees its own writes, which are invisible to others until it commits', async () => {
    await db.put('a', 'before')
    await db.transact(async (tx) => {
      tx.put('a', 'after')
      expect(await tx.get('a')).toBe('after')
      expect(await db.get('a')).toBe('before')
      tx.delete('a')
      expect(await tx.get('a')).toBeNull()
      tx.put('b', { c: [1] })
      expect(await tx.get('b')).toEqual({ c: [1] })
    })
    expect(await keysOf(db.scan(''))).toEqual(['b'])
  })

  test('merges its own writes into scan results', async () => {
    await db.run('for key in ["p/b", "p/d", "p/f", "q"] { put key 1; }')
    const scanned = await db.transact(async (tx) => {
      tx.put('p/a', 2)
      tx.put('p/d', 2)
      tx.delete('p/f')
      tx.put('p/g', 2)
      tx.put('o', 2)
      const entries: unknown[] = []
      for await (const { key, value, revision } of tx.scan('p/')) {
        entries.push([key, value, revision > 0n])
        // The scan in progress does not see this write, but later scans do.
        tx.put('p/h', 2)
      }
      const parts = [{ after: 'p/a', limit: 2 }, { limit: 1 }, { limit: 0 }, { after: 'p/g' }]
      return [entries, ...(await Promise.all(parts.map((part) => keysOf(tx.scan('p/', part)))))]
    })
    expect(scanned).toEqual([
      [
        ['p/a', 2, false],
        ['p/b', 1, true],
        ['p/d', 2, false],
        ['p/g', 2, false],
      ],
      ['p/b', 'p/d'],
      ['p/a'],
      [],
      ['p/h'],
    ])
  })

  test('merges its own writes into range scans in both directions', async () => {
    await db.run('for n in range(8) { put ("p/" + str(n)) n; }')
    const found = await db.transact(async (tx) => {
      tx.put('p/0', 'own')
      tx.put('p/3', 'own')
      tx.put('p/35', 'own')
      tx.delete('p/5')
      const range = { from: '2', to: '7' }
      const parts = [range, { ...range, reverse: true }, { reverse: true, after: 'p/4', limit: 3 }]
      const whole = await Promise.all(parts.map((part) => keysOf(tx.scan('p/', part))))
      const keys: unknown[] = []
      for await (const entry of tx.scan('p/', { keysOnly: true, limit: 2 })) keys.push(entry)
      return [...whole, keys]
    })
    expect(found).toEqual([
      ['p/2', 'p/3', 'p/35', 'p/4', 'p/6'],
      ['p/6', 'p/4', 'p/35', 'p/3', 'p/2'],
      ['p/35', 'p/3', 'p/2'],
      [
        { key: 'p/0', revision: 0n },
        { key: 'p/1', revision: expect.any(BigInt) },
      ],
    ])
  })

  test('writes nothing and rethrows the error if its callback throws', async () => {
    const mistake = new RangeError('mine')
    const work = (tx: Transaction) => {
      tx.put('a', 1)
      throw mistake
    }
    await expect(db.transact(work)).rejects.toBe(mistake)
    expect(await db.get('a')).toBeNull()
  })

  test('cannot be used after it has finished', async () => {
    let escaped: Transaction | undefined
    await db.transact((tx) => {
      escaped = tx
    })
    const tx = escaped as unknown as Transaction
    expect(() => tx.put('a', 1)).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
    expect(await failure(tx.get('a'))).toMatchObject({ code: 'invalid_argument' })
    expect(await failure(keysOf(tx.scan('a')))).toMatchObject({ code: 'invalid_argument' })
  })

  test('rejects invalid values, keys and callbacks', async () => {
    const message = '$value[0] is NaN'
    expect(await failure(db.transact((tx) => tx.put('a', [Number.NaN])))).toMatchObject({
      code: 'invalid_argument',
      message,
    })
    expect(await failure(db.transact((tx) => tx.get(7 as never)))).toMatchObject({ code: 'invalid_key' })
    expect(await failure(db.transact((tx) => tx.put('', 1)))).toMatchObject({ code: 'invalid_key', outcome: 'none' })
    expect(await failure(db.transact(7 as never))).toMatchObject({ code: 'invalid_argument' })
  })

  test('preserves the type of a float that it overwrites', async () => {
    await db.put('f', float(4))
    await db.put('s/f', { x: float(4) })
    await db.transact(async (tx) => {
      tx.put('f', Number(await tx.get('f')) + 1)
      for await (const { key } of tx.scan('s/')) tx.put(key, { x: 1 })
    })
    expect((await db.run('return [get "f" / 2, (get "s/f").x / 2];')).value).toEqual([2.5, 0.5])
  })

  test('can write thousands of keys, and read or scan a thousand', async () => {
    await db.transact((tx) => {
      for (let n = 0; n < 2_000; n++) tx.put(`k${n}`, n)
    })
    expect(await keysOf(db.scan('k'))).toHaveLength(2_000)
    await db.transact(async (tx) => {
      tx.put('scanned', (await keysOf(tx.scan('k', { limit: 1_000 }))).length)
    })
    await db.transact(async (tx) => {
      const values = await Promise.all(Array.from({ length: 1_000 }, (_, n) => tx.get(`k${n}`)))
      tx.put('read', values.length)
    })
    expect([await db.get('scanned'), await db.get('read')]).toEqual([1_000, 1_000])
  })

  test('fails with limit_exceeded if it is too large to commit in one program', async () => {
    const work = (tx: Transaction) => {
      for (let n = 0; n < 20_000; n++) tx.put(`k${n}`, n)
    }
    expect(await failure(db.transact(work))).toMatchObject({ code: 'limit_exceeded', outcome: 'none' })
  })
})

describe('a conflict', () => {
  async function joinStore() {
    const store = new Store()
    const server = await serve(store.handle)
    return { store, server, db: await join(server) }
  }

  /**
   * Runs a transaction and returns the number of attempts it took. Each attempt calls `read()` followed by `then()`. In
   * the first attempt, `act()` runs between the two calls to simulate a concurrent write.
   */
  async function attempts(
    act: (store: Store) => void,
    read: (tx: Transaction) => Promise<unknown>,
    then: (tx: Transaction) => Promise<unknown> = async () => undefined,
  ): Promise<number> {
    const { store, db } = await joinStore()
    for (const key of ['p/a', 'p/b', 'x']) store.put(key, 1n)
    let count = 0
    await db.transact(async (tx) => {
      await read(tx)
      if (count++ === 0) act(store)
      await then(tx)
      tx.put('written', count)
    })
    expect(store.entries.get('written')?.value).toBe(BigInt(count))
    return count
  }

  test('occurs only if a key that was read is changed, created or deleted', async () => {
    expect(
      await attempts(
        (store) => store.put('x', 1n),
        (tx) => tx.get('x'),
      ),
    ).toBe(2)
    expect(
      await attempts(
        (store) => store.put('x', null),
        (tx) => tx.get('x'),
      ),
    ).toBe(2)
    expect(
      await attempts(
        (store) => store.put('y', 1n),
        (tx) => tx.get('y'),
      ),
    ).toBe(2)
    expect(
      await attempts(
        (store) => store.put('y', 1n),
        (tx) => tx.get('x'),
      ),
    ).toBe(1)
    // A key that is written but not read cannot conflict.
    expect(
      await attempts(
        (store) => store.put('written', 1n),
        (tx) => tx.get('x'),
      ),
    ).toBe(1)
  })

  test('occurs if an entry is added, changed or deleted inside a scanned range, but not outside it', async () => {
    const scan = (tx: Transaction) => keysOf(tx.scan('p/'))
    expect(await attempts((store) => store.put('p/c', 1n), scan)).toBe(2)
    expect(await attempts((store) => store.put('p/0', 1n), scan)).toBe(2)
    expect(await attempts((store) => store.put('p/a', 1n), scan)).toBe(2)
    expect(await attempts((store) => store.put('p/b', null), scan)).toBe(2)
    expect(await attempts((store) => store.put('q', 1n), scan)).toBe(1)
    expect(
      await attempts(
        (store) => store.put('q', 1n),
        (tx) => keysOf(tx.scan('none/')),
      ),
    ).toBe(1)
    expect(
      await attempts(
        (store) => store.put('none/1', 1n),
        (tx) => keysOf(tx.scan('none/')),
      ),
    ).toBe(2)
  })

  test("is not caused by writes past a scan's limit or before its `after` key", async () => {
    const first = (tx: Transaction) => keysOf(tx.scan('p/', { limit: 1 }))
    expect(await attempts((store) => store.put('p/b', null), first)).toBe(1)
    expect(await attempts((store) => store.put('p/0', 1n), first)).toBe(2)
    // Deleting `p/a` makes the scan find `p/b` instead. That is a conflict, even though the entry count is unchanged.
    expect(await attempts((store) => store.put('p/a', null), first)).toBe(2)
    const second = (tx: Transaction) => keysOf(tx.scan('p/', { after: 'p/a' }))
    expect(await attempts((store) => store.put('p/a', 1n), second)).toBe(1)
    expect(await attempts((store) => store.put('p/bb', 1n), second)).toBe(2)
  })

  test('is not caused by writes outside the bounds of a scan, in either direction', async () => {
    for (const reverse of [false, true]) {
      const scan = (tx: Transaction) => keysOf(tx.scan('p/', { from: 'a', to: 'b', reverse }))
      for (const inside of ['p/a', 'p/a1', 'p/a\u{10ffff}']) {
        expect(await attempts((store) => store.put(inside, 2n), scan)).toBe(2)
      }
      expect(await attempts((store) => store.put('p/a', null), scan)).toBe(2)
      for (const outside of ['p/0', 'p/b', 'p/c']) {
        expect(await attempts((store) => store.put(outside, 2n), scan)).toBe(1)
      }
    }
    const last = (tx: Transaction) => keysOf(tx.scan('p/', { reverse: true, limit: 1, keysOnly: true }))
    expect(await attempts((store) => store.put('p/a', 2n), last)).toBe(1)
    for (const inside of ['p/b', 'p/c']) expect(await attempts((store) => store.put(inside, 2n), last)).toBe(2)
    expect(await attempts((store) => store.put('p/b', null), last)).toBe(2)
  })

  test('is detected at the next read, so that every attempt sees a consistent snapshot', async () => {
    for (const value of [2n, null]) {
      const { store, db } = await joinStore()
      const pairs: unknown[] = []
      const set = (to: bigint | null) => ['x', 'y'].map((key) => store.put(key, to))
      set(1n)
      let count = 0
      const found = await db.transact(async (tx) => {
        const x = await tx.get('x')
        if (count++ === 0) set(value)
        const y = await tx.get('y')
        pairs.push([x, y])
        return [x, y]
      })
      const after = value === null ? null : Number(value)
      // The first attempt fails at its second read, so it never sees the old `x` together with the new `y`.
      expect(pairs).toEqual([[after, after]])
      expect(found).toEqual([after, after])
    }
  })

  test('fails the attempt even if the callback catches the error', async () => {
    const { store, db } = await joinStore()
    store.put('x', 1n)
    let count = 0
    const seen = await db.transact(async (tx) => {
      await tx.get('x')
      if (count++ === 0) for (const key of ['x', 'y']) store.put(key, 2n)
      const y = await tx.get('y').catch((error: Error & { code?: string }) => error.code)
      tx.put('z', count)
      return y
    })
    expect(seen).toBe(2)
    expect(store.executed).toBe(1)
  })

  test('is not caused by unrelated writes between reads, and a read-only transaction sends no commit', async () => {
    const { store, server, db } = await joinStore()
    for (const key of ['x', 'y', 'z']) store.put(key, 1n)
    let count = 0
    await db.transact(async (tx) => {
      count++
      await tx.get('x')
      store.put('other', 1n)
      await tx.get('y')
      store.put('another', 1n)
      await Promise.all([tx.get('z'), tx.get('absent'), keysOf(tx.scan('x')), tx.get('x')])
    })
    expect(count).toBe(1)
    expect(store.executed).toBe(0)
    const texts = server.programs.map(({ kind }) => kind?.$case === 'program' && kind.value.text)
    expect(texts.filter((text) => String(text).startsWith('get'))).toHaveLength(4)
  })

  test('is reported to the caller if it recurs until the deadline', async () => {
    const { store, db } = await joinStore()
    let count = 0
    // Make the first two backoff delays zero, and the third so long that it would end after the deadline.
    vi.spyOn(Math, 'random').mockImplementation(() => (count < 3 ? 0 : 10_000))
    const work = async (tx: Transaction) => {
      count += 1
      await tx.get('x')
      store.put('x', 1n)
      tx.put('x', 2)
    }
    const error = await failure(db.transact(work))
    expect(error).toMatchObject({ code: 'conflict', outcome: 'none', retryable: true })
    expect(error.message).toMatch(/3 times within 5000 ms/)
    expect(store.entries.get('x')?.value).toBe(1n)
  })

  test('is reported instead of a timeout if the retry runs out of time', async () => {
    const { store, db } = await joinStore()
    let count = 0
    const work = async (tx: Transaction) => {
      await tx.get('x')
      if (count++ > 0) return new Promise<void>(() => undefined)
      store.put('x', 1n)
      return tx.put('y', 1)
    }
    // Use a long timeout, so that the conflict occurs before the deadline even on a busy machine.
    expect(await failure(db.transact(work, { timeoutMs: 3_000 }))).toMatchObject({ code: 'conflict', outcome: 'none' })
    expect(await failure(db.transact(work, { timeoutMs: 100 }))).toMatchObject({ code: 'timeout', outcome: 'none' })
  })
})

test('a commit takes effect exactly once if its response is lost', async () => {
  const store = new Store()
  const server = await serve(store.handleWithLostResponses)
  const db = await join(server)
  for (let n = 1; n <= 5; n++) {
    await db.transact(async (tx) => tx.put('n', Number(await tx.get('n')) + 1))
    expect(await db.get('n')).toBe(n)
  }
  expect(store.executed).toBe(5)
})

test('a commit that gets no response has an unknown outcome, which can be queried', async () => {
  const db = await join(await serve(timeOutWrites(new Store())))
  const error = await failure(db.transact((tx) => tx.put('n', 1)))
  expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' })
  expect(await db.outcome(error.requestId ?? '')).toMatchObject({ status: 'committed' })
})

test('hundreds of concurrent transactions on one key all commit with few retries', async () => {
  await using db = await openLocal()
  let runs = 0
  const increment = async (tx: Transaction) => {
    runs += 1
    tx.put('n', Number(await tx.get('n')) + 1)
  }
  await Promise.all(Array.from({ length: 300 }, () => db.transact(increment, { timeoutMs: 30_000 })))
  expect(await db.get('n')).toBe(300)
  // The 300 transactions make their first attempts concurrently, but they retry one at a time. The total number of
  // attempts therefore stays low.
  expect(runs).toBeLessThan(1_000)
})
