import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS } from '../limits.ts'
import { openLocal, startCluster } from '../local.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { Store } from '../testing/store.ts'
import { timeOutWrites } from '../testing/timeouts.ts'
import { float, type Input, type Value } from '../value.ts'

afterEach(closeAll)

async function connectToStore(store = new Store()) {
  const server = await serve(store.handle)
  return { store, server, db: await join(server) }
}

describe('change', () => {
  test('passes the old value or null to the callback, and returns the new value', async () => {
    const { db } = await connectToStore()
    const seen: unknown[] = []
    for (const next of ['a', ['b', 2n], null]) {
      const written = await db.change('k', (old) => {
        seen.push(old)
        return next
      })
      expect(written).toEqual(next === null ? null : await db.get('k'))
    }
    expect(seen).toEqual([null, 'a', ['b', 2]])
    expect(await db.get('k')).toBeNull()
  })

  test('writes nothing if the key is absent and the callback returns null', async () => {
    const { db, store } = await connectToStore()
    expect(await db.change('k', () => null)).toBeNull()
    expect(store.executed).toBe(0)
  })

  test('awaits an async callback', async () => {
    const { db } = await connectToStore()
    await db.put('n', 4)
    expect(await db.change('n', async (old) => (await db.get('n')) === old && 5)).toBe(5)
  })

  test("rethrows the callback's error and changes nothing", async () => {
    const { db, store } = await connectToStore()
    const mistake = new RangeError('mine')
    for (const next of [() => Promise.reject(mistake), () => expect.fail('mine')]) {
      await expect(db.change('k', next)).rejects.toThrow('mine')
    }
    await expect(db.change('k', () => Promise.reject(mistake))).rejects.toBe(mistake)
    expect(store.executed).toBe(0)
  })

  test('rejects an invalid value (reporting its path), callback or key', async () => {
    const { db, store } = await connectToStore()
    const dated = { at: [new Date()] } as never
    expect(await failure(db.change('k', () => dated))).toMatchObject({
      code: 'invalid_argument',
      message: 'the new value.at[0] is a Date; only plain objects can be used as maps',
    })
    expect(await failure(db.change('k', 7 as never))).toMatchObject({ code: 'invalid_argument' })
    expect(await failure(db.change('k', () => undefined as never))).toMatchObject({ code: 'invalid_argument' })
    expect(await failure(db.change('', () => 1))).toMatchObject({ code: 'invalid_key', position: undefined })
    expect(store.executed).toBe(0)
  })

  test('preserves float and int types, including inside lists and maps', async () => {
    const { db } = await connectToStore()
    await db.put('v', { amount: float(4), list: [float(1), 1], int: 4 })
    await db.change('v', (old) => ({ ...(old as object), list: [2, 2, 2], new: 3 }))
    await db.put('f', float(1))
    await db.change('f', (old) => Number(old) + 1)
    await db.put('i', float(1))
    await db.change('i', () => 2n)
    // JavaScript cannot distinguish 4 from 4.0, but division in a program can: 4 / 8 is 0, while 4.0 / 8 is 0.5.
    const { value } = await db.run(`
      v = get "v";
      halves = [v.amount / 8, v.list[0] / 4, v.list[1] / 4, v.list[2] / 4, v.int / 8, v.new / 6];
      return append(append(halves, get "f" / 4), get "i" / 4);
    `)
    expect(value).toEqual([0.5, 0.5, 0, 0, 0, 0, 0.5, 0])
  })

  test('retries after a concurrent write, even one that stores the same value', async () => {
    const { db, store } = await connectToStore()
    let interferences = 3
    const seen: unknown[] = []
    await db.change('n', (old) => {
      seen.push(old)
      if (interferences-- > 0) store.put('n', 7n)
      return Number(old) + 1
    })
    expect(seen).toEqual([null, 7, 7, 7])
    expect(await db.get('n')).toBe(8)
  })

  test('times out with no effect if every attempt conflicts', async () => {
    const { db, store } = await connectToStore()
    // Time passes only in the callback, so that no write times out. The fourth attempt leaves too little for a fifth.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
    onTestFinished(() => clock.mockRestore())
    let attempts = 0
    const next = () => {
      store.put('n', 7n)
      attempts += 1
      clock.mockReturnValue(performance.now() + (60_000 - LIMITS.lastSendMs / 2) / 4)
      return 1
    }
    const error = await failure(db.change('n', next, { timeoutMs: 60_000 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none', retryable: true })
    expect(attempts).toBe(4)
    expect(error.message).toContain('4 times within 60000 ms')
    expect(await db.get('n')).toBe(7)
  })

  test('stops waiting for the callback on timeout or abort, and discards its late result', async () => {
    const { db, store } = await connectToStore()
    let finish = (_value: number): void => undefined
    const slow = () =>
      new Promise<number>((resolve) => {
        finish = resolve
      })
    expect(await failure(db.change('n', slow, { timeoutMs: 50 }))).toMatchObject({ code: 'timeout', outcome: 'none' })
    finish(1)
    const controller = new AbortController()
    const cancelling = () => {
      setImmediate(() => controller.abort('enough'))
      return slow()
    }
    const cancelled = failure(db.change('n', cancelling, controller))
    expect(await cancelled).toMatchObject({ code: 'cancelled', outcome: 'none', cause: 'enough' })
    finish(2)
    expect(await failure(db.change('n', slow, controller))).toMatchObject({ code: 'cancelled' })
    expect(store.executed).toBe(0)
  })

  test('takes effect exactly once when responses are lost, reusing the request number', async () => {
    const store = new Store()
    const server = await serve(store.handleWithLostResponses)
    const db = await join(server)
    for (let n = 1; n <= 5; n++) expect(await db.change('n', (old) => Number(old) + 1)).toBe(n)
    expect(store.executed).toBe(5)
    const writes = server.programs.flatMap(({ kind, number }) =>
      kind?.$case === 'program' && kind.value.text.includes('put') ? [number] : [],
    )
    expect(writes.length).toBeGreaterThan(5)
    expect(new Set(writes).size).toBe(5)
  })

  test('reports the request id if the response never arrives', async () => {
    const db = await join(await serve(timeOutWrites(new Store())))
    const error = await failure(db.change('n', () => 1))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown', requestId: expect.stringMatching(/^7\/\d+$/) })
    expect(await db.outcome(error.requestId ?? '')).toMatchObject({ status: 'committed' })
  })
})

describe('concurrent changes to one key from one process', () => {
  const increment = (old: Value) => Number(old) + 1

  test('are each applied exactly once within the deadline, even when there are thousands', async () => {
    await using db = await openLocal()
    const numbers = Array.from({ length: 5_000 }, (_, index) => index + 1)
    const values = await Promise.all(
      numbers.map((n) => db.change('n', n % 2 ? increment : async (old) => increment(old))),
    )
    expect(values.map(Number).sort((a, b) => a - b)).toEqual(numbers)
    expect(await db.get('n')).toBe(5_000)
  })

  test('are batched into one write, and each caller gets its own value', async () => {
    const { db, store } = await connectToStore()
    const changes = ['a', 'b', 'c', 'd'].map((letter) =>
      db.change('s', (old) => (old === null ? '' : String(old)) + letter),
    )
    expect(await Promise.all(changes)).toEqual(['a', 'ab', 'abc', 'abcd'])
    expect(store.executed).toBe(2)
  })

  test('are unaffected by another callback that throws or returns an unstorable value', async () => {
    await using db = await openLocal()
    const give = (value: Input) => db.change('n', () => value)
    const ends = await Promise.allSettled([
      db.change('n', increment),
      db.change('n', () => expect.fail('mine')),
      db.change('n', increment),
      give(Number.NaN),
      db.change('n', increment),
      give('x'.repeat(3_000_000)),
      db.change('n', increment),
    ])
    expect(ends.map((end) => (end.status === 'fulfilled' ? end.value : end.reason.code))).toEqual([
      1,
      undefined,
      2,
      'invalid_argument',
      3,
      'limit_exceeded',
      4,
    ])
  })

  test('may wait for each other, and are not blocked by a slow callback', async () => {
    const { db } = await connectToStore()
    const order: string[] = []
    let arrive = (): void => undefined
    const arrival = new Promise<void>((resolve) => {
      arrive = resolve
    })
    const patient = db.change('n', async (old) => {
      await arrival
      return increment(old)
    })
    const slow = patient.then(() => order.push('slow'))
    await Promise.all(Array.from({ length: 3 }, () => db.change('n', increment)))
    order.push('others')
    await db.change('n', (old) => {
      arrive()
      return increment(old)
    })
    await slow
    expect(order).toEqual(['others', 'slow'])
    expect(await db.get('n')).toBe(5)
  })

  test('honor their own timeout or signal, even when queued after a call with a longer timeout', async () => {
    const { db, store } = await connectToStore()
    const controller = new AbortController()
    const first = db.change('n', () => new Promise<never>(() => undefined), { timeoutMs: 1_000 })
    const ends = [
      failure(db.change('n', () => new Promise<never>(() => undefined), { timeoutMs: 60 })),
      failure(db.change('n', () => new Promise<never>(() => undefined), controller)),
    ]
    setTimeout(() => controller.abort('enough'), 100)
    expect(await Promise.all(ends)).toMatchObject([{ code: 'timeout' }, { code: 'cancelled', cause: 'enough' }])
    expect(await failure(first)).toMatchObject({ code: 'timeout', outcome: 'none' })
    expect(store.executed).toBe(0)
  })

  test('share a request id and an unknown outcome if their write gets no response', async () => {
    const db = await join(await serve(timeOutWrites(new Store())))
    // The first call keeps the queue busy, so that the next two are batched into one write. Those two need a longer
    // timeout, because they stay queued until the first call has timed out.
    const first = failure(db.change('n', increment))
    const others = [1, 2].map(() => failure(db.change('n', increment, { timeoutMs: 2 * LIMITS.timeoutMs })))
    const errors = await Promise.all([first, ...others])
    expect(errors).toMatchObject(Array(3).fill({ code: 'timeout', outcome: 'unknown' }))
    const [, one, other] = errors.map(({ requestId }) => requestId ?? '')
    expect(one).toBe(other)
    expect(await db.outcome(one ?? '')).toMatchObject({ status: 'committed' })
    expect(await db.get('n')).toBe(3)
  })
})

test('concurrent changes to one key from many connections all succeed', async () => {
  await using cluster = await startCluster()
  const databases = await Promise.all(Array.from({ length: 30 }, () => cluster.connect()))
  await Promise.all(databases.map((db) => db.change('n', (old) => Number(old) + 1, { timeoutMs: 30_000 })))
  expect(await databases[0]?.get('n')).toBe(30)
})
