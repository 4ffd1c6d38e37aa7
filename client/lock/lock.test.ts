import { setImmediate as turn } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Database } from '../database.ts'
import { type Cluster, startCluster } from '../local.ts'
import { failure } from '../testing/connections.ts'
import { type Lock, lock, tryLock } from './lock.ts'
import { LOCK, RENEW } from './programs.ts'
import { advanceClock, fakeTime, until, withClockRunning } from './testing/fake-time.ts'
import { Gate } from './testing/gate.ts'

const ttlMs = 100

let cluster: Cluster
let db: Database
let other: Database
let name = ''
let count = 0

beforeAll(async () => {
  fakeTime()
  cluster = await withClockRunning(startCluster({ nodes: 1, rotateMs: 0 }))
  db = await withClockRunning(cluster.connect())
  other = await withClockRunning(cluster.connect())
  // Make each client open its session now by sending a dummy write. Otherwise the first lock would take longer to
  // acquire than later ones.
  await withClockRunning(Promise.all([db.delete('none'), other.delete('none')]))
})
beforeEach(() => {
  count += 1
  name = `lock ${count}`
})
afterEach(() => vi.restoreAllMocks())
afterAll(async () => {
  await withClockRunning(cluster.close())
  vi.useRealTimers()
})

/** The keys in the lock's queue. */
async function places(): Promise<readonly string[]> {
  const { value } = await withClockRunning(db.run('return scan ("lock/" + text($name) + "/");', { name }))
  return (value as [string, string][]).map(([key]) => key)
}

/** Advances the clock until the queue has `count` entries. A busy node needs more event loop turns for a request. */
async function untilQueued(count: number): Promise<void> {
  while ((await places()).length < count) await advanceClock(1)
}

/** Joins the lock's queue but never renews its place, as if the process had crashed. */
async function enqueueAndCrash(ms = ttlMs): Promise<string> {
  const { value } = await withClockRunning(db.run(LOCK, { name, owner: 'dead', ms }))
  return (value as { place: string }).place
}

describe('a lock', () => {
  test('is held by one caller at a time, in order of arrival, with increasing tokens', async () => {
    const order: number[] = []
    const tokens: bigint[] = []
    const hold = async (n: number) => {
      await using held = await (n % 2 === 0 ? db : other).lock(name, { ttlMs })
      order.push(n)
      tokens.push(held.token)
      await advanceClock(2)
      expect(order.at(-1)).toBe(n)
    }
    const first = await withClockRunning(db.lock(name, { ttlMs }))
    const holders: Promise<void>[] = []
    for (let n = 0; n < 5; n += 1) {
      holders.push(hold(n))
      await untilQueued(n + 2)
    }
    expect(order).toEqual([])
    await withClockRunning(Promise.all([first.release(), ...holders]))
    expect(order).toEqual([0, 1, 2, 3, 4])
    expect(tokens).toEqual([...tokens].sort((a, b) => Number(a - b)))
    expect(new Set(tokens).size).toBe(5)
    expect(await places()).toEqual([])
  })

  test('is independent of locks with similar names', async () => {
    const names = [name, `${name}/`, `${name}"`, `${name}"/9`, `${name}\n`, `${name}é`]
    const held = await withClockRunning(Promise.all(names.map((each) => db.lock(each, { ttlMs }))))
    await withClockRunning(Promise.all(held.map((each) => each.release())))
  })

  test('is renewed for as long as it is held', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const waiting = other.lock(name, { ttlMs })
    await advanceClock(4 * ttlMs)
    expect(held.signal.aborted).toBe(false)
    expect(await places()).toHaveLength(2)
    await withClockRunning(held.release())
    await withClockRunning((await withClockRunning(waiting)).release())
  })

  test('passes to the next waiter immediately on release, without waking the others', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs: 3_000 }))
    const gates = [new Gate(other), new Gate(other), new Gate(other)]
    const waiting: Promise<Lock>[] = []
    for (const gate of gates) {
      waiting.push(lock(gate, name, { ttlMs: 3_000 }))
      await untilQueued(waiting.length + 1)
    }
    await withClockRunning(held.release())
    const next = await withClockRunning(waiting[0] as Promise<Lock>)
    await advanceClock(5)
    expect(gates.map(({ texts }) => texts.length)).toEqual([2, 1, 1])
    await withClockRunning(next.release())
    for (const one of waiting.slice(1)) await withClockRunning((await withClockRunning(one)).release())
  })

  test('passes to the next waiter after ttlMs if its holder crashes', async () => {
    await enqueueAndCrash()
    const diedAtMs = performance.now()
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    expect(performance.now() - diedAtMs).toBeGreaterThanOrEqual(ttlMs - 5)
    expect(performance.now() - diedAtMs).toBeLessThan(ttlMs + 100)
    await withClockRunning(held.release())
  })
})

describe('a waiter', () => {
  test('keeps its position when its predecessor cancels or crashes', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    await enqueueAndCrash()
    const giveUp = new AbortController()
    const givingUp = failure(db.lock(name, { ttlMs, signal: giveUp.signal }))
    await untilQueued(3)
    let isHeld = false
    const last = other.lock(name, { ttlMs }).finally(() => {
      isHeld = true
    })
    await untilQueued(4)
    giveUp.abort(new Error('enough'))
    expect(await withClockRunning(givingUp)).toMatchObject({ code: 'cancelled', cause: { message: 'enough' } })
    expect(await places()).toHaveLength(3)
    await advanceClock(2 * ttlMs)
    expect(isHeld).toBe(false)
    expect(await places()).toHaveLength(2)
    await withClockRunning(held.release())
    await withClockRunning((await withClockRunning(last)).release())
  })

  test('leaves no queue entry behind, no matter when it is cancelled', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs: 10_000 }))
    for (let turns = 0; turns < 12; turns += 1) {
      const controller = new AbortController()
      const waiting = failure(other.lock(name, { ttlMs: 10_000, signal: controller.signal }))
      for (let n = 0; n < turns; n += 1) await turn()
      controller.abort()
      expect(await withClockRunning(waiting)).toMatchObject({ code: 'cancelled' })
      expect({ turns, places: await places() }).toEqual({ turns, places: [held.place] })
    }
    await withClockRunning(held.release())
  })

  test('waits at most a second to leave the queue if the cluster is unreachable', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const gate = new Gate(other)
    const controller = new AbortController()
    const waiting = failure(lock(gate, name, { ttlMs, signal: controller.signal }))
    await untilQueued(2)
    gate.isCut = true
    controller.abort()
    const cancelledAtMs = performance.now()
    expect(await withClockRunning(waiting)).toMatchObject({ code: 'cancelled' })
    expect(performance.now() - cancelledAtMs).toBeLessThan(1_010)
    expect(await places()).toEqual([held.place])
    await withClockRunning(held.release())
  })

  test('rejoins the queue if its entry expired during a process pause', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const waiting = other.lock(name, { ttlMs })
    await untilQueued(2)
    const [own = ''] = await places()
    await withClockRunning(db.delete(own))
    const dead = await enqueueAndCrash()
    while ((await places()).includes(dead)) await advanceClock(ttlMs / 10)
    expect(await places()).toHaveLength(2)
    await withClockRunning(held.release())
    const late = await withClockRunning(waiting)
    expect(late.place < own).toBe(true)
    expect(late.token).toBeGreaterThan(held.token)
    await withClockRunning(late.release())
  })

  test('does not accept a lock whose TTL has elapsed by the time the response arrives', async () => {
    const gate = new Gate(db)
    const run = gate.run.bind(gate)
    vi.spyOn(gate, 'run').mockImplementationOnce(async (...call) => {
      const result = await run(...call)
      await advanceClock(ttlMs + 1)
      return result
    })
    const held = await withClockRunning(lock(gate, name, { ttlMs }))
    expect(held.signal.aborted).toBe(false)
    expect(gate.texts.slice(0, 2)).toEqual([LOCK, RENEW])
    await withClockRunning(held.release())
  })

  test('fails with closed when the connection is closed', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const closed = await withClockRunning(cluster.connect())
    const waiting = failure(closed.lock(name, { ttlMs }))
    await untilQueued(2)
    await withClockRunning(closed.close())
    expect(await withClockRunning(waiting)).toMatchObject({ code: 'closed' })
    await withClockRunning(held.release())
  })
})

describe('timeoutMs', () => {
  test('limits the wait for a lock or an election, and leaves no queue entry behind', async () => {
    const held = await withClockRunning(Promise.all([db.lock(name), db.elect(name, 1)]))
    for (const wait of [() => other.lock(name, { timeoutMs: 50 }), () => other.elect(name, 2, { timeoutMs: 50 })]) {
      const startMs = performance.now()
      expect(await withClockRunning(failure(wait()))).toMatchObject({ code: 'timeout', outcome: 'none' })
      expect(performance.now() - startMs).toBeGreaterThanOrEqual(50)
      expect(performance.now() - startMs).toBeLessThan(100)
    }
    expect(await places()).toEqual([held[0].place])
    await withClockRunning(Promise.all(held.map((each) => each.release())))
  })

  test('does not limit how long the lock is held, and does not hide a cancellation', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs, timeoutMs: 20 }))
    const controller = new AbortController()
    const { signal } = controller
    const waiting = [1_000, 2 ** 31, Infinity].map((timeoutMs) => failure(other.lock(name, { timeoutMs, signal })))
    await advanceClock(2 * ttlMs)
    controller.abort('enough')
    const cancelled = { code: 'cancelled', cause: 'enough' }
    expect(await withClockRunning(Promise.all(waiting))).toMatchObject([cancelled, cancelled, cancelled])
    expect([held.signal.aborted, await places()]).toEqual([false, [held.place]])
    await withClockRunning(held.release())
  })
})

describe('tryLock', () => {
  test('grants a free lock to one caller, without queueing the others', async () => {
    const tried = await withClockRunning(Promise.all([db, other, db].map((each) => each.tryLock(name, { ttlMs }))))
    const held = tried.filter((each) => each !== null)
    expect(held).toHaveLength(1)
    await advanceClock(2 * ttlMs)
    expect(await places()).toEqual([held[0]?.place])
    const waiting = other.lock(name)
    await untilQueued(2)
    await withClockRunning(Promise.all(held.map((each) => each.release())))
    expect(await withClockRunning(db.tryLock(name))).toBeNull()
    await withClockRunning((await withClockRunning(waiting)).release())
  })

  test('fails with timeout if the cluster cannot be reached', async () => {
    const gate = new Gate(db)
    gate.isCut = true
    const failing = failure(tryLock(gate, name))
    await vi.advanceTimersByTimeAsync(5_000)
    expect(await failing).toMatchObject({ code: 'timeout', message: expect.stringContaining('within 5000 ms') })
  })
})

describe("a lock's signal", () => {
  test('fires ttlMs after the last renewal was sent, and not before', async () => {
    const gate = new Gate(db)
    const held = await withClockRunning(lock(gate, name, { ttlMs }))
    await until(() => gate.texts.length === 2)
    // Block further renewals. The last one was sent at most 1 ms ago, so the signal should fire about `ttlMs` from now.
    gate.isCut = true
    const { signal } = held
    let reason: unknown
    signal.addEventListener('abort', () => {
      reason = signal.reason
    })
    await advanceClock(ttlMs - 2)
    expect(reason).toBeUndefined()
    await advanceClock(3)
    expect(reason).toMatchObject({ code: 'timeout', message: expect.stringContaining(`"${name}" may be lost`) })
    await withClockRunning(held.release())
  })

  test('does not fire if renewals fail briefly', async () => {
    const gate = new Gate(db)
    const held = await withClockRunning(lock(gate, name, { ttlMs }))
    for (let round = 0; round < 3; round += 1) {
      gate.isCut = true
      await advanceClock(0.6 * ttlMs)
      gate.isCut = false
      await advanceClock(0.4 * ttlMs)
    }
    expect(held.signal.aborted).toBe(false)
    expect(await places()).toEqual([held.place])
    await withClockRunning(held.release())
  })

  test('is already aborted when read after a process pause, even before any timer has run', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const nowMs = performance.now()
    vi.spyOn(performance, 'now').mockReturnValue(nowMs + ttlMs)
    expect(held.signal.aborted).toBe(true)
    vi.restoreAllMocks()
    await withClockRunning(held.release())
    expect(await places()).toEqual([])
  })

  test('fires when the cluster reports that the lock has expired', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    await withClockRunning(db.delete(held.place))
    await advanceClock(ttlMs / 3 + 5)
    expect(held.signal.reason).toMatchObject({ code: 'timeout', message: expect.stringContaining('was lost') })
    // A renewal does not recreate the queue entry.
    await advanceClock(ttlMs)
    expect(await places()).toEqual([])
  })

  test('fires when the connection is closed', async () => {
    const closed = await withClockRunning(cluster.connect())
    const held = await withClockRunning(closed.lock(name, { ttlMs }))
    await withClockRunning(closed.close())
    expect(held.signal.reason).toMatchObject({ code: 'closed' })
    await withClockRunning(held.release())
  })

  test('fires on release, before another caller acquires the lock', async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    const waiting = other.lock(name, { ttlMs })
    await untilQueued(2)
    const releasing = held.release()
    expect(held.signal.reason).toMatchObject({ code: 'closed' })
    await withClockRunning(releasing)
    await withClockRunning((await withClockRunning(waiting)).release())
  })
})

describe('releasing a lock', () => {
  test('leaves nothing behind if a renewal is in flight', async () => {
    const gate = new Gate(db)
    const held = await withClockRunning(lock(gate, name, { ttlMs }))
    await until(() => gate.texts.length === 2)
    await withClockRunning(held.release())
    await advanceClock(5)
    expect(await places()).toEqual([])
    await advanceClock(ttlMs)
    expect(gate.texts).toHaveLength(3)
  })

  test("is idempotent, and does not release the next holder's lock", async () => {
    const held = await withClockRunning(db.lock(name, { ttlMs }))
    await withClockRunning(held.release())
    const next = await withClockRunning(db.lock(name, { ttlMs }))
    await withClockRunning(held.release())
    expect(await places()).toEqual([next.place])
    await withClockRunning(next.release())
  })

  test('succeeds even if the cluster is unreachable, because the lock expires', async () => {
    const gate = new Gate(db)
    const held = await withClockRunning(lock(gate, name, { ttlMs }))
    gate.isCut = true
    await withClockRunning(held.release())
    expect(await places()).toEqual([])
  })
})

test('an invalid name or option is rejected', async () => {
  for (const invalid of ['', 7, '\ud800']) {
    expect(await failure(db.lock(invalid as string))).toMatchObject({ code: 'invalid_argument' })
  }
  for (const invalid of [0, 99, 0.5, Number.POSITIVE_INFINITY, '1']) {
    const error = await failure(db.lock(name, { ttlMs: invalid as number }))
    expect(error).toMatchObject({ code: 'invalid_argument', message: expect.stringContaining('ttlMs is ') })
  }
  expect(await failure(db.lock(name, { prefix: 1 as never }))).toMatchObject({ code: 'invalid_argument' })
  expect(await failure(db.lock(name, { signal: 1 as never }))).toMatchObject({ code: 'invalid_argument' })
})
