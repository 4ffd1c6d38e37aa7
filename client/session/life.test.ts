import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Program, Response } from '../../proto/gen/decree/v1/store.ts'
import { nextTurn } from '../../proto/util/timers.ts'
import { Random } from '../../test/support/random.ts'
import { rounds } from '../../test/support/rounds.ts'
import { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import type { Lock } from '../lock/lock.ts'
import { LOCK, RENEW, UNLOCK } from '../lock/programs.ts'
import { encodeProgram } from '../program/program.ts'
import { committed, failed } from '../testing/fake-server.ts'
import { decodeValue, encodeValue } from '../value.ts'
import type { Dial } from './channel.ts'
import { Life } from './life.ts'
import { RenewableSession } from './renewable-session.ts'
import { Session } from './session.ts'

type Kind = NonNullable<Response['kind']>

const WRITE = 'put "guarded" $place;'
const LONG = { ttlMs: 600_000 }
const PATIENT = { timeoutMs: 600_000 }

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

/** Advances the clock, and lets the library react. */
async function pass(ms = 0): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms)
  await nextTurn()
  await nextTurn()
}

/** A leader that executes requests and delivers responses in the order that the test chooses. The lock `taken` is never free. */
class Leader {
  readonly events: { readonly text: string | undefined; run(): void }[] = []
  readonly places = new Set<unknown>()
  writesWithoutLock = 0
  openChannels = 0
  #sessions = 0
  readonly #results = new Map<string, Kind>()

  readonly dial: Dial = () => {
    this.openChannels += 1
    return {
      watch: () => ({ write: () => {}, cancel: () => {} }),
      open: ({ received }) => ({
        write: ({ session, requests }) => {
          for (const { number, kind } of requests) {
            const program = kind?.$case === 'program' ? kind.value : undefined
            const id = `${session}/${kind?.$case === 'outcome' ? kind.value.number : number}`
            const execute = (): Kind => {
              if (kind?.$case === 'open') return { $case: 'opened', value: { session: ++this.#sessions } }
              const result = this.#results.get(id) ?? (program ? this.#run(program) : failed('cancelled', ''))
              this.#results.set(id, result)
              return result
            }
            const run = (): void => {
              const frame = { responses: [{ number, kind: execute() }], members: undefined }
              this.events.push({ text: program?.text, run: () => received(frame) })
            }
            this.events.push({ text: program?.text, run })
          }
        },
        cancel: () => {},
      }),
      close: () => {
        this.openChannels -= 1
      },
    }
  }

  #run({ text, parameters }: Program): Kind {
    const { name, place } = Object.fromEntries(parameters.map(({ name, value }) => [name, decodeValue(value)]))
    if (text === WRITE && !this.places.has(place)) this.writesWithoutLock += 1
    if (text === UNLOCK) this.places.delete(place)
    const added = `lock/"${name}"/${2n ** 63n - BigInt(this.#results.size)}`
    if (text === LOCK) this.places.add(added)
    const value = text === LOCK ? { token: 1, place: added, ahead: name === 'taken' ? [['first', 'other']] : [] } : []
    return committed({}, encodeValue(value, 'result'))
  }

  step(index: number): void {
    this.events.splice(index, 1)[0]?.run()
  }

  /** Handles the events of the selected programs until none is left. */
  async serve(selects = (_text: string | undefined) => true): Promise<void> {
    for (;;) {
      await pass()
      const index = this.events.findIndex(({ text }) => selects(text))
      if (index < 0) return
      this.step(index)
    }
  }
}

/** Returns an object that shows whether the promise is `pending` or `done`, or else the code of its error. */
function observe(promise: Promise<unknown>) {
  const seen = { state: 'pending' }
  promise.then(
    () => Object.assign(seen, { state: 'done' }),
    (error: unknown) => Object.assign(seen, { state: DecreeError.from(error).code }),
  )
  return seen
}

/** Opens a connection that holds one lock and waits for another. Its time limits follow only the fake clock. */
async function open(ttlMs = LONG.ttlMs) {
  const leader = new Leader()
  const connect = () => new Session(['server:1'], () => {}, undefined, leader.dial)
  const life = new Life((run, ms) => {
    const timer = setTimeout(run, ms)
    return () => clearTimeout(timer)
  })
  let hasNewToken = false
  const connection = new RenewableSession(Object.assign(connect(), { life }), async () => {
    if (!hasNewToken) return undefined
    hasNewToken = false
    await new Promise<void>((run) => leader.events.push({ text: undefined, run }))
    return connect()
  })
  const changeToken = () => {
    hasNewToken = true
    return connection.renewed(connection.routes, new DecreeError('not_allowed', 'the token has expired'))
  }
  const db = new Database(connection)
  const waiter = observe(db.lock('taken', LONG))
  const [lock] = await Promise.all([db.lock('job', { ttlMs }), leader.serve()])
  const write = (signal?: AbortSignal) => db.run(WRITE, { place: lock.place }, { ...PATIENT, signal })
  /** Sends a later request of a call that has already begun, such as the commit of a transaction. */
  const continueCall = () => connection.execute(encodeProgram(WRITE, { place: lock.place }), true, PATIENT)
  return { leader, db, life, lock, waiter, write, continueCall, changeToken }
}

async function expectDoneAfter(ms: number, closing: { readonly state: string }): Promise<void> {
  await pass(ms - 1)
  expect(closing.state).toBe('pending')
  await pass(1)
  expect(closing.state).toBe('done')
}

test('close releases the lock although the handlers of the failed calls take longer than its time limit', async () => {
  const { leader, db, write } = await open()
  const handled = write().catch(() => vi.advanceTimersByTime(10_000))
  await Promise.all([db.close(), handled, leader.serve()])
  expect([leader.places.size, leader.writesWithoutLock]).toEqual([0, 0])
})

test('close gives up after 3 s without a confirmation, even if renewals succeed, and leaves the lock to expire', async () => {
  const { leader, db, lock, waiter, write } = await open(6_000)
  const writing = observe(write())
  const closing = observe(db.close())
  const releasing = observe(db.close().then(lock.release))
  await pass(2_500)
  expect(leader.events.map(({ text }) => text)).toContain(RENEW)
  await leader.serve((text) => text === RENEW || text === UNLOCK)
  await expectDoneAfter(500, closing)
  expect([writing.state, waiter.state, releasing.state]).toEqual(['closed', 'closed', 'closed'])
  await leader.serve()
  expect([...leader.places]).toEqual([lock.place])
})

test('close waits while the cluster works through the writes, and then 3 s for the releases', async () => {
  const { leader, db, life, write } = await open()
  for (let count = 0; count < 5; count += 1) observe(write())
  const closing = observe(db.close())
  for (let count = 0; count < 5; count += 1) {
    await pass(2_900)
    leader.step(0)
    leader.step(-1)
  }
  expect(life.stage.type).toBe('cancelling')
  await leader.serve((text) => text !== UNLOCK)
  await expectDoneAfter(3_000, closing)
})

test.each(Array.from({ length: rounds(1_000, 100) }, (_, n) => n + 1))(
  'closing leaves nothing behind, and no write follows the release of its lock (seed %i)',
  async (seed) => {
    const random = new Random(seed)
    const { leader, db, life, lock, waiter, write, continueCall, changeToken } = await open()
    const hasOutages = random.chance(0.3)
    const calls = [waiter]
    const closings = [] as (typeof waiter)[]
    const locks = [lock]
    const stages = ['open']
    const start = (call: Promise<unknown>) => calls.push(observe(call))
    const granted = (each: Lock): void => {
      expect(closings).toEqual([])
      locks.push(each)
    }
    const close = () => closings.push(observe(db.close({ timeoutMs: random.pick([undefined, 20, 500]) })))
    // In some runs, the writes wait on the leader until their lock is gone.
    const areWritesStuck = random.chance(0.6)
    const isStuck = (text?: string) => areWritesStuck && text === WRITE && leader.places.has(lock.place)
    const ready = () => leader.events.flatMap(({ text }, index) => (isStuck(text) ? [] : [index]))
    const step = () => ready().length > 0 && leader.step(random.pick(ready()))
    let abandon = new AbortController()
    const actions = [
      () => start(write()),
      () => start(continueCall()),
      () => start(write(abandon.signal)),
      () => {
        abandon.abort()
        abandon = new AbortController()
      },
      () => start(db.lock(random.pick(['taken', 'free']), LONG).then(granted)),
      // Until the pending calls have failed, the application itself must keep its release after its writes.
      () => life.isServing || start(lock.release()),
      () => locks.length > 1 && start(random.pick(locks.slice(1)).release()),
      () => observe(changeToken()),
      () => random.chance(0.4) && close(),
      () => pass(hasOutages ? random.pick([1_000, 2_999, 3_000]) : 10),
    ]
    const perform = async (action: () => unknown): Promise<void> => {
      await action()
      if (random.chance(0.7)) await pass()
      if (stages.at(-1) !== life.stage.type) stages.push(life.stage.type)
      if (closings.some(({ state }) => state === 'done')) expect(life.stage.type).toBe('closed')
    }
    // Each run omits some actions, because one kind of pending call can hide the mishandling of another.
    const chosen = [step, step, step, step, ...actions.filter(() => random.chance(0.7))]
    for (let count = 0; count < 40; count += 1) await perform(random.pick(chosen))
    await pass()
    close()
    for (let count = 0; count < 1_000 && life.stage.type !== 'closed'; count += 1)
      await perform(ready().length > 0 ? step : () => pass(20))
    if (!hasOutages) expect([...leader.places]).toEqual([])
    await leader.serve()

    expect(leader.writesWithoutLock).toBe(0)
    if (!hasOutages) expect([...leader.places]).toEqual([])
    expect(stages).toEqual(['open', 'draining', 'cancelling', 'releasing', 'closed'].filter((s) => stages.includes(s)))
    expect(closings.filter(({ state }) => state !== 'done')).toEqual([])
    expect(calls.filter(({ state }) => !['done', 'closed', 'cancelled'].includes(state))).toEqual([])
    expect(locks.filter(({ signal }) => !signal.aborted)).toEqual([])
    expect({ channels: leader.openChannels, timers: vi.getTimerCount() }).toEqual({ channels: 0, timers: 0 })
  },
)
