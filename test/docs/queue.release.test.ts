import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type Database, key } from '../../client/index.ts'
import { type Cluster, startCluster } from '../../client/local.ts'
import { PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { ROOT } from './blocks.ts'

type Job = { number: number; attempts: number; dueAt: number; day?: string; lastError?: string }

const MINUTE_MS = 60_000
const JOBS = readFileSync(`${ROOT}docs/examples/queue/jobs.decree`, 'utf8')
// The examples are not part of the build.
const { work } = await import(`${ROOT}docs/examples/queue/worker.ts`)

let cluster: Cluster
let db: Database

async function open(): Promise<void> {
  cluster = await startCluster({ nodes: 1 })
  await cluster.modules.deploy(JOBS)
  db = await cluster.connect()
}

async function call<T>(name: string, args: object = {}, options: object = PATIENT): Promise<T> {
  return (await db.call(`jobs.${name}`, { ...args }, options)).value as T
}

const add = () => call('addJob', { task: 'mail' })
const take = () => call<Job | null>('takeJob')
const get = (number = 1) => call<Job | null>('getJob', { number })
const fail = (attempts: number, error = 'down') => call('failJob', { number: 1, attempts, error })
const now = async () => (await db.run('return now();')).value as number

async function advanceTo(ms: number): Promise<void> {
  // One call can skip at most ten years.
  for (let left = ms - (await now()); left > 0; left -= 3e11) await cluster.advance(Math.min(left, 3e11))
}

describe('the module', () => {
  beforeEach(open)
  afterEach(() => cluster.close())

  it('holds a job back until its start time', async () => {
    await call('addJob', { task: '', startAt: (await now()) + MINUTE_MS })
    expect(await take()).toBe(null)
    await cluster.advance(MINUTE_MS)
    expect(await take()).toMatchObject({ number: 1 })
  })

  it.each(['fails', 'crashes'])('tries for 25 hours if the worker %s, and once more on request', async (event) => {
    await add()
    const startMs = await now()
    for (let job = await take(); job !== null; job = await take()) {
      if (event === 'fails') await fail(job.attempts, 'x'.repeat(5_000))
      await advanceTo((await get())!.dueAt + 100)
    }
    expect(((await now()) - startMs) / 60 / MINUTE_MS).toBeCloseTo(25, 0)
    const lastError = event === 'fails' ? 'x'.repeat(1_000) : 'the reservation expired'
    expect(await call('failedJobs')).toMatchObject({ items: [{ attempts: 25, lastError }] })
    expect(await call('retryJob', { number: 1 })).toBe(true)
    expect(await take()).toMatchObject({ attempts: 26, exhausted: true })
  })

  it('ignores late reports, and does not retry a running job', async () => {
    await add()
    await take()
    await cluster.advance(MINUTE_MS)
    const second = await take()
    await fail(1)
    expect(await call('retryJob', { number: 1 })).toBe(false)
    expect(await get()).toEqual(second)
    await fail(2)
    expect(await call('extendJob', { number: 1, attempts: 2 })).toBe(false)
  })

  it('lists failed jobs with the largest tasks', async () => {
    const job = { task: 'x'.repeat(2_000_000), attempts: 25, exhausted: true, dueAt: 1 }
    for (const number of [1, 2, 3, 4]) await db.put(key('jobs', 'job', number), { ...job, number }, PATIENT)
    const numbers = []
    let page: { items: Job[]; next: string | null } | undefined
    while (page?.next !== null) {
      page = await call('failedJobs', { cursor: page?.next ?? null, size: 1 })
      numbers.push(...page!.items.map(({ number }) => number))
    }
    expect(numbers).toEqual([1, 2, 3, 4])
  })

  const schedule = (changes = {}) =>
    call('scheduleDaily', { name: 'fees', task: '', at: '02:30', zone: 'Europe/Berlin', ...changes })

  it.each([
    ['skipped', ['2060-03-27T01:30Z', '2060-03-28T01:30Z', '2060-03-29T00:30Z']],
    ['repeated', ['2060-10-30T00:30Z', '2060-10-31T00:30Z', '2060-11-01T01:30Z']],
  ])('adds one job a day, even if its time is %s or moved', async (_, times) => {
    for (const time of times) {
      await advanceTo(Date.parse(time) - MINUTE_MS)
      if (time === times[0]) await schedule()
      expect(await take()).toBe(null)
      await cluster.advance(2 * MINUTE_MS)
      expect(await call('hasDueJob')).toBe(true)
      const { number, day } = (await take())!
      expect(day).toBe(time.slice(0, 10))
      await call('finishJob', { number })
    }
    await schedule({ at: '03:00' })
    await cluster.advance(60 * MINUTE_MS)
    expect(await take()).toBe(null)
  })

  it('rejects a schedule that would make takeJob fail', async () => {
    for (const changes of [{ at: '25:00' }, { zone: 'Berlin' }])
      await expect(schedule(changes)).rejects.toMatchObject({ code: 'invalid_argument' })
    for (const changes of [{ at: '3:00' }, { task: 'x'.repeat(1_001) }])
      expect(await schedule(changes)).toBe('invalid_schedule')
  })
})

describe('the worker', () => {
  afterEach(async () => {
    await cluster.close()
    vi.useRealTimers()
  })

  function start(handler: (job: Job, signal: AbortSignal) => Promise<unknown>, options = {}) {
    const names = ['takeJob', 'extendJob', 'failJob', 'finishJob']
    const jobs = Object.fromEntries(names.map((name) => [name, call.bind(null, name)]))
    const handle = vi.fn(handler)
    const onError = vi.fn()
    const onIdle = vi.fn()
    async function* hasDueJob(_: object, given: object) {
      for await (const { value } of db.liveCall('jobs.hasDueJob', {}, given)) {
        yield value
        onIdle()
      }
    }
    const end = new AbortController()
    const done: Promise<void> = work({ jobs, live: { hasDueJob }, handle, onError, signal: end.signal, ...options })
    const stop = () => {
      end.abort()
      return done
    }
    return { handle, onError, onIdle, done, stop }
  }

  const called = ({ mock }: { mock: { calls: unknown[] } }, times = 1) =>
    waitFor('the call', () => mock.calls.length >= times)
  const hang = () => new Promise(() => {})

  it('resumes after an outage that lasts longer than the default deadline', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    await open()
    await add()
    await cluster.nodes[0]?.kill()
    const worker = start(async () => void worker.stop())
    await vi.advanceTimersByTimeAsync(20_000)
    await cluster.nodes[0]?.restart()
    const isDone = worker.done.then(() => true)
    while (!(await Promise.race([isDone, turn<boolean>(false)]))) await vi.advanceTimersByTimeAsync(10)
    expect(await get()).toBe(null)
    expect(worker.onError).not.toHaveBeenCalled()
  })

  describe('with a job', () => {
    beforeEach(() => open().then(add))

    it('wakes up for a new job, and for an expired reservation', async () => {
      await take()
      const { handle, onIdle, onError, stop } = start(async () => {})
      await called(onIdle)
      await add()
      await called(onIdle, 2)
      await cluster.advance(30_000)
      await called(onIdle, 3)
      await stop()
      expect(handle.mock.calls.map(([job]) => job.number)).toEqual([2, 1])
      expect([await get(1), await get(2), onError.mock.calls]).toEqual([null, null, []])
    })

    it.each([
      ['a long error', () => Promise.reject(new Error('😀'.repeat(3e6))), `Error: ${'😀'.repeat(496)}\ufffd`],
      ['a thrown object', () => Promise.reject({ status: 503 }), '{ status: 503 }'],
      ['a timeout', hang, 'Error: the attempt took more than 20 ms'],
    ])('records %s, even while stopping', async (_, handle, lastError) => {
      await start(handle, { attemptMs: 20 }).stop()
      expect(await get()).toMatchObject({ attempts: 1, lastError, reservedUntil: null })
    })

    it.each([
      ['cancelled', () => call('cancelJob', { number: 1 })],
      ['taken by another worker', () => cluster.advance(MINUTE_MS).then(take)],
    ])('renews the reservation until the job is %s, and then leaves the job alone', async (_, lose) => {
      vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
      const { handle, onIdle, stop } = start((_job, signal) => once(signal, 'abort'))
      await called(handle)
      const { dueAt } = (await get())!
      await cluster.advance(10_000)
      vi.advanceTimersByTime(10_000)
      await waitFor('the renewal', async () => (await get())!.dueAt > dueAt)
      await lose()
      const lost = await get()
      vi.advanceTimersByTime(10_000)
      await called(onIdle)
      await stop()
      expect(handle.mock.lastCall?.[1].aborted).toBe(true)
      expect(await get()).toEqual(lost)
    })

    it('finishes the current job when it stops, and takes no other', async () => {
      await add()
      await start(() => turn()).stop()
      expect([await get(1), await get(2)]).toMatchObject([null, { attempts: 0 }])
    })

    it('stops after the grace period, even if the handler hangs and the cluster is down', async () => {
      const { handle, stop } = start(hang, { graceMs: 20 })
      await called(handle)
      await cluster.nodes[0]?.kill()
      await stop()
      expect(handle.mock.lastCall?.[1].aborted).toBe(true)
    })

    it('reports a failed call and continues, until its connection is closed', async () => {
      await db.put(key('jobs', 'job', 1), { ...(await get()), task: 7 })
      const { onError, onIdle, done } = start(async () => {})
      await called(onError)
      await call('cancelJob', { number: 1 })
      await called(onIdle)
      await Promise.all([expect(done).rejects.toMatchObject({ code: 'closed' }), db.close()])
    })
  })
})
