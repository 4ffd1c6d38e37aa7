import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { type Database, type Input, key, type Result, type Value } from '../../client/index.ts'
import { LEAD, LOCK, RENEW, RESIGN, UNLOCK } from '../../client/lock/programs.ts'
import { compileModule } from '../../lang/module/module.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { exampleFile, fileIn, recipes } from './blocks.ts'

const MODULES = recipes().map((source) => compileModule(source))
/** The programs of locks and elections, which are sent as text. */
const SENT: Readonly<Record<string, string>> = { lock: LOCK, renew: RENEW, unlock: UNLOCK, lead: LEAD, resign: RESIGN }
const testedRecipes = new Set<string>()

/** One hour, so that nothing expires unintentionally. */
const LONG_MS = 3_600_000

let cluster: ProcessCluster
/** Each caller is configured with a different server. */
let callers: readonly Database[] = []

beforeAll(async () => {
  // Rotate leadership frequently, so that every test runs under several leaders.
  cluster = await ProcessCluster.start(3, ['--rotate', '1s'])
  callers = await Promise.all(cluster.addresses.map((servers) => connect({ servers })))
  // A reader of the recipes may already have the introduction's module and data.
  await put('account/ann', { cents: 100 })
  const { modules } = administer(cluster.addresses)
  for (const source of [fileIn('docs/first-module.md', 'bank.decree'), ...recipes()])
    await modules.deploy(source, { timeoutMs: 30_000 })
})

afterAll(async () => {
  await Promise.all(callers.map((caller) => caller.close()))
  await cluster?.stop()
})

type RecipeParameters = Readonly<Record<string, Input>>

function run(recipe: string, given: RecipeParameters, caller = 0): Promise<Pick<Result, 'status' | 'value'>> {
  const db = callers[caller % callers.length]!
  const text = SENT[recipe]
  if (text !== undefined) return db.run(text, given, { timeoutMs: 30_000 })
  testedRecipes.add(recipe)
  return db.call(recipe, given, { timeoutMs: 30_000 })
}

async function valueFrom(recipe: string, given: RecipeParameters, caller = 0): Promise<Value> {
  const { status, value } = await run(recipe, given, caller)
  expect({ recipe, status, value }).toMatchObject({ status: 'committed' })
  return value
}

/** Runs a recipe that returns a map. */
async function mapFrom(recipe: string, given: RecipeParameters, caller = 0): Promise<Readonly<Record<string, Value>>> {
  return (await valueFrom(recipe, given, caller)) as Readonly<Record<string, Value>>
}

/** Makes `count` concurrent calls, spread over all callers. */
function concurrently<T>(count: number, call: (n: number) => Promise<T>): Promise<readonly T[]> {
  return Promise.all(Array.from({ length: count }, (_, n) => call(n)))
}

async function stored(key: string): Promise<Value> {
  return (await callers[0]?.get(key)) ?? null
}

async function put(key: string, value: Input): Promise<void> {
  await callers[0]?.put(key, value)
}

it.each(['owned', 'swept'])('the module %s deletes an article and its comments', async (name) => {
  const db = callers[0]!
  await db.put(key(name, 'article', 1), 'text')
  await concurrently(450, (id) => valueFrom(`${name}.addComment`, { articleId: 1, id, text: 'hello' }))
  expect(await db.count(`${name}/comment/`)).toBe(450)
  await valueFrom(`${name}.remove`, { id: 1 })
  if (name === 'swept') await waitFor('the last sweep', async () => (await valueFrom('swept.sweep', {})) === false)
  expect(await db.count(`${name}/`)).toBe(0)
})

describe('the counter', () => {
  it('reaches 50 after 50 concurrent increments, each of which returns a distinct number', async () => {
    const numbers = await concurrently(50, (n) => valueFrom('counters.increment', { name: 'counter', by: 1 }, n))
    expect([...numbers].sort((a, b) => Number(a) - Number(b))).toEqual(Array.from({ length: 50 }, (_, n) => n + 1))
    expect(await stored('counters/counter')).toBe(50)
  })
})

describe('compare and set', () => {
  it('lets exactly one of many callers succeed when comparing values', async () => {
    const won = await concurrently(20, (n) => valueFrom('settings.setIfEqual', { name: 'owner', value: `${n}` }, n))
    expect(won.filter((value) => value === true)).toHaveLength(1)
    expect(await stored('settings/owner')).toBe(`${won.indexOf(true)}`)
  })

  it('loses no increment when comparing revisions', async () => {
    await concurrently(12, async (n) => {
      for (let isDone = false; !isDone; ) {
        const { value, seen } = await mapFrom('settings.read', { name: 'by revision' }, n)
        const given = { name: 'by revision', seen: seen ?? null, value: `${Number(value) + 1}` }
        isDone = (await run('settings.setIfUnchanged', given, n)).status === 'committed'
      }
    })
    expect(await stored('settings/by revision')).toBe('12')
  })

  it('detects a deleted and recreated key when comparing revisions', async () => {
    await put('settings/again', 'a')
    const { seen } = await mapFrom('settings.read', { name: 'again' })
    await put('settings/again', null)
    await put('settings/again', 'a')
    const given = { name: 'again', value: 'b' }
    expect(await run('settings.setIfUnchanged', { ...given, seen: seen ?? null })).toMatchObject({
      status: 'aborted',
      value: { current: { value: 'a' } },
    })
  })
})

/** Joins a lock's queue, and returns the queue entry once it has reached the front. */
async function lock(name: string, caller: number, ms = LONG_MS): Promise<{ place: string; token: number }> {
  const taken = await mapFrom('lock', { name, owner: `worker ${caller}`, ms }, caller)
  const place = String(taken.place)
  let ahead = taken.ahead
  await waitFor('the lock', async () => {
    if (isEmpty(ahead)) return true
    ahead = await valueFrom('renew', { place, ms }, caller)
    return false
  })
  return { place, token: Number(taken.token) }
}

function isEmpty(ahead: Value | undefined): boolean {
  if (!Array.isArray(ahead)) throw new Error('the queue entry has expired')
  return ahead.length === 0
}

describe('the lock', () => {
  it('never has two holders, and issues increasing fencing tokens', async () => {
    const tokens: number[] = []
    let holders = 0
    await concurrently(4, async (n) => {
      for (let round = 0; round < 5; round += 1) {
        const { place, token } = await lock('lock', n)
        holders += 1
        expect(holders).toBe(1)
        tokens.push(token)
        const written = await run('reports.publish', { place, name: 'written', text: `${round}` }, n)
        expect([written.status, holders]).toEqual(['committed', 1])
        holders -= 1
        expect(await valueFrom('unlock', { place }, n)).toBe(true)
      }
    })
    expect(tokens).toHaveLength(20)
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
  })

  it('expires, after which the former holder can neither write nor renew it', async () => {
    const lost = await lock('short lock', 0, 20)
    const next = await lock('short lock', 1)
    expect(next.token).toBeGreaterThan(lost.token)
    expect(await valueFrom('renew', { place: lost.place, ms: LONG_MS })).toBe(null)
    expect(await valueFrom('unlock', { place: lost.place })).toBe(false)
    const given = { name: 'shared', text: 'mine' }
    const late = await run('reports.publish', { ...given, place: lost.place })
    expect(late).toMatchObject({ status: 'aborted', value: 'lock_lost' })
    expect((await run('reports.publish', { ...given, place: next.place })).status).toBe('committed')
  })

  it("interoperates with the client library's lock", async () => {
    const { place } = await lock('shared', 0)
    const waiting = callers[1]?.lock('shared')
    const isAhead = async () => ((await callers[0]?.run('return len(scan "lock/\\"shared\\"/");'))?.value ?? 0) === 2
    await waitFor('the other caller', isAhead)
    await valueFrom('unlock', { place })
    const held = await waiting
    expect(held?.place.startsWith('lock/"shared"/')).toBe(true)
    await held?.release()
  })
})

describe('the election', () => {
  const leader = 'leader/cleaner'

  it('has one leader, whose value is stored as long as it leads', async () => {
    const places = await concurrently(3, async (n) =>
      String((await mapFrom('lock', { name: leader, owner: n, ms: LONG_MS }, n)).place),
    )
    const lead = (n: number, ms = LONG_MS) => valueFrom('lead', { place: places[n] ?? '', leader, value: n, ms }, n)
    const ahead = await concurrently(3, (n) => lead(n))
    const first = ahead.findIndex(isEmpty)
    expect(ahead.filter(isEmpty)).toHaveLength(1)
    expect(await stored(leader)).toMatchObject({ value: first })
    const [second = 0, third = 0] = [0, 1, 2].filter((n) => n !== first)
    await run('resign', { place: places[third] ?? '', leader })
    expect(await stored(leader)).toMatchObject({ value: first })
    await run('resign', { place: places[first] ?? '', leader })
    expect(await stored(leader)).toBe(null)
    expect(isEmpty(await lead(second, 20))).toBe(true)
    await waitFor('the end of the term', async () => (await stored(leader)) === null)
  })
})

describe('the bank', () => {
  it('rejects a transfer to null', async () => {
    await put('wallets/eva', { cents: 5 })
    await expect(run('wallets.transfer', { from: 'eva', to: null, cents: 1 })).rejects.toMatchObject({
      code: 'type_error',
    })
    expect(await stored('wallets/eva')).toEqual({ cents: 5 })
    await put('wallets/eva', null)
  })

  it('preserves the total balance, and never overdraws an account', async () => {
    const accounts = ['ann', 'ben', 'cem', 'dov']
    for (const name of accounts) await valueFrom('wallets.deposit', { name, cents: 50 })
    const transfers = await concurrently(120, (n) => {
      // Covers every pair of accounts, including self-transfers. Some amounts exceed the total balance.
      const from = accounts[n % 4] ?? ''
      const to = accounts[Math.floor(n / 4) % 4] ?? ''
      return run('wallets.transfer', { from, to, cents: n % 10 === 0 ? 201 : n % 40 }, n)
    })
    const balances = await Promise.all(
      accounts.map(async (name) => ((await stored(`wallets/${name}`)) as { cents: number }).cents),
    )
    expect(balances.reduce((sum, balance) => sum + balance, 0)).toBe(200)
    expect(await valueFrom('wallets.total', {})).toBe(200)
    expect(await stored('account/ann')).toEqual({ cents: 100 })
    expect(Math.min(...balances)).toBeGreaterThanOrEqual(0)
    const refused = transfers.filter(({ status }) => status === 'aborted')
    expect(refused.length).toBeGreaterThanOrEqual(12)
    expect(refused.length).toBeLessThan(120)
    expect(await run('wallets.transfer', { from: 'ann', to: 'ben', cents: -1 })).toMatchObject({ status: 'aborted' })
  })
})

describe('the queue', () => {
  type Job = { number: number; task: string; day: string | null; attempts: number }
  const add = (n: number) => valueFrom('jobs.addJob', { task: `${n}` }, n)
  const take = (caller = 0) => valueFrom('jobs.takeJob', {}, caller) as Promise<Job | null>
  const extend = ({ number, attempts }: Job) => valueFrom('jobs.extendJob', { number, attempts })
  const finish = ({ number }: Job) => valueFrom('jobs.finishJob', { number })
  const expire = (job: Job) => put(key('jobs', 'job', job.number), { ...job, dueAt: 1, reservedUntil: 1 })

  beforeEach(() => callers[0]!.run('delete scan "jobs/";'))

  it('delivers each job once, in FIFO order', async () => {
    for (let n = 0; n < 12; n += 1) await add(n)
    for (let n = 0; n < 12; n += 1) expect(await take(n)).toMatchObject({ task: `${n}` })
    expect(await take()).toBe(null)
  })

  it('delivers each job once to concurrent workers, while jobs are being added', async () => {
    const tasks: number[] = []
    const working = concurrently(4, async (n) => {
      while (tasks.length < 60) {
        const job = await take(n)
        if (job === null) continue
        tasks.push(Number(job.task))
        await finish(job)
      }
    })
    expect(new Set(await concurrently(60, add)).size).toBe(60)
    await working
    expect(tasks.sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, n) => n))
    expect(await callers[0]!.count('jobs/job/')).toBe(0)
  })

  it('reserves each job for one worker, and hands it out again if the reservation expires', async () => {
    await concurrently(5, add)
    await expire((await take())!)
    const taken = await concurrently(8, take)
    expect(taken.flatMap((job) => job?.task ?? []).sort()).toEqual(['0', '1', '2', '3', '4'])
  })

  it('lets only the latest worker extend a reservation, until any worker finishes the job', async () => {
    await add(0)
    const late = (await take())!
    await expire(late)
    const next = (await take())!
    await expire(next)
    expect(await extend(late)).toBe(false)
    expect(await valueFrom('jobs.hasDueJob', {})).toBe(true)
    expect(await extend(next)).toBe(true)
    expect(await take()).toBe(null)
    await finish(late)
    expect(await extend(next)).toBe(false)
  })

  it('lists a job once its last attempt has failed, and lets one caller cancel it', async () => {
    const number = await add(0)
    for (let attempts = 1; attempts <= 25; attempts += 1) {
      expect(await valueFrom('jobs.retryJob', { number })).toBe(true)
      await take()
      expect(await valueFrom('jobs.failedJobs', {})).toMatchObject({ items: [] })
      await valueFrom('jobs.failJob', { number, attempts, error: `error ${attempts}` })
    }
    expect(await take()).toBe(null)
    expect(await valueFrom('jobs.failedJobs', {})).toMatchObject({ items: [{ number, lastError: 'error 25' }] })
    expect((await concurrently(6, (n) => valueFrom('jobs.cancelJob', { number }, n))).filter(Boolean)).toHaveLength(1)
    expect(await valueFrom('jobs.getJob', { number })).toBe(null)
  })

  it('gives each missed day to one of many workers, until the schedule is cancelled', async () => {
    const schedule = { name: 'fees', task: '', at: '02:30', zone: 'Europe/Berlin' }
    await put('jobs/schedule/fees', { ...schedule, day: '2020-03-01', dueAt: 0 })
    const days = await concurrently(31, async (n) => {
      await valueFrom('jobs.scheduleDaily', schedule, n)
      return (await take(n))?.day
    })
    expect(days.toSorted()).toEqual(days.map((_, n) => `2020-03-${`${n + 1}`.padStart(2, '0')}`))
    await valueFrom('jobs.cancelDaily', { name: 'fees' })
    expect(await take()).toBe(null)
  })
})

describe('the rate limiter', () => {
  it('admits exactly the limit with a fixed window', async () => {
    // The window is about 30 years long, so it will not roll over during the test.
    const given = { user: 'fixed', calls: 10, ms: 1_000_000_000_000 }
    const allowed = await concurrently(30, (n) => valueFrom('rates.fixedWindow', given, n))
    expect(allowed.filter((each) => each === true)).toHaveLength(10)
    await waitFor('a new window', async () => (await valueFrom('rates.fixedWindow', { ...given, ms: 20 })) === true)
  })

  it('admits exactly the limit with a sliding window, and reports when to retry', async () => {
    const given = { user: 'sliding', calls: 10, ms: LONG_MS }
    const answers = (await concurrently(30, (n) => mapFrom('rates.slidingWindow', given, n))).map(
      ({ allowed, waitMs }) => {
        expect(Number(waitMs)).toBeLessThanOrEqual(allowed === true ? 0 : LONG_MS)
        expect(Number(waitMs)).toBeGreaterThanOrEqual(allowed === true ? 0 : LONG_MS - 60_000)
        return allowed
      },
    )
    expect(answers.filter((each) => each === true)).toHaveLength(10)
    await waitFor(
      'a free slot',
      async () => (await mapFrom('rates.slidingWindow', { ...given, ms: 20 })).allowed === true,
    )
  })
})

describe('the idempotency key', () => {
  it('makes an order run once, however many callers submit it', async () => {
    await valueFrom('orders.setStock', { item: 'apples', count: 5 })
    const given = { request: 'r1', item: 'apples', count: 3 }
    const answers = await concurrently(10, (n) => valueFrom('orders.order', given, n))
    expect(new Set(answers.map((answer) => JSON.stringify(answer))).size).toBe(1)
    expect(answers[0]).toEqual({ id: expect.any(String), item: 'apples', count: 3 })
    expect(await stored('orders/stock/apples')).toBe(2)
    expect(await run('orders.order', { ...given, request: 'r2' })).toMatchObject({
      status: 'aborted',
      value: { left: 2 },
    })
    expect((await run('orders.order', { ...given, request: 'r3', count: -5 })).status).toBe('aborted')
  })
})

describe('the leaderboard', () => {
  it('counts all concurrently added points, and lists the best players first', async () => {
    const board = 'at once'
    await concurrently(60, (n) => valueFrom('scores.addPoints', { board, player: `p${n % 6}`, points: n % 6 }, n))
    const best = [5, 4, 3, 2, 1, 0].map((n) => ({ player: `p${n}`, points: 10 * n }))
    expect(await valueFrom('scores.top', { board })).toEqual({ best, players: 6 })
  })
})

describe('the booking', () => {
  const hour = (n: number) => `2030-05-01T${String(n).padStart(2, '0')}:00:00Z`

  it('never overlaps another booking, however many callers compete for the room', async () => {
    const room = 'wanted'
    const spans = Array.from({ length: 60 }, (_, n) => [n % 20, (n % 20) + 1 + (n % 3)] as const)
    const booked = await concurrently(60, (n) => {
      const [from = 0, to = 0] = spans[n] ?? []
      return run('rooms.book', { room, from: hour(from), to: hour(to), name: `N${n}` }, n)
    })
    const day = await mapFrom('rooms.startingOn', { room, day: '2030-05-01' })
    const taken = (day.items as { begin: number; end: number }[]).map(({ begin, end }) => [begin, end] as const)
    expect(taken).toHaveLength(booked.filter(({ status }) => status === 'committed').length)
    expect(taken.length).toBeGreaterThan(5)
    for (const [n, [from, to]] of taken.entries()) {
      expect(from < to).toBe(true)
      expect((taken[n + 1]?.[0] ?? to) >= to).toBe(true)
    }
  })

  it('compares times as instants rather than strings, and may begin when another booking ends', async () => {
    const room = 'zones'
    const book = async (from: string, to: string) => (await run('rooms.book', { room, from, to, name: 'N' })).status
    expect(await book(hour(10), hour(12))).toBe('committed')
    expect(await book('2030-05-01T13:00:00+02:00', '2030-05-01T15:00:00+02:00')).toBe('aborted')
    expect(await book('2030-05-01T14:00:00+02:00', '2030-05-01T15:00:00+02:00')).toBe('committed')
    expect(await book(hour(9), hour(10))).toBe('committed')
    expect(await book(hour(8), hour(20))).toBe('aborted')
    expect(await book(hour(20), hour(20))).toBe('aborted')
    expect(await book(hour(8), '2030-05-01T09:00:00.5Z')).toBe('aborted')
  })
})

describe('the folder tree', () => {
  const add = async (parent: string, name: string) => String(await valueFrom('folders.add', { parent, name }))

  it('keeps names unique within a folder', async () => {
    const added = await concurrently(10, (n) =>
      run('folders.add', { parent: 'root', name: 'one' }, n).then(
        ({ status }) => status,
        ({ code }) => code,
      ),
    )
    expect(added.toSorted()).toEqual(['committed', ...Array(9).fill('duplicate')])
    const id = await add('root', 'two')
    await expect(run('folders.move', { id, parent: 'root', name: 'one' })).rejects.toMatchObject({ code: 'duplicate' })
    expect(await run('folders.add', { parent: 'absent', name: 'a' })).toMatchObject({ value: 'not_found' })
  })

  it('stays acyclic when folders are concurrently moved into each other', async () => {
    const ids = [await add('root', 'a'), await add('root', 'b'), await add('root', 'c')]
    const moved = await concurrently(3, (n) =>
      run('folders.move', { id: ids[n] ?? '', parent: ids[(n + 1) % 3] ?? '', name: 'moved' }, n),
    )
    expect(moved.map(({ value }) => value).filter((value) => value !== null)).toEqual(['cycle'])
  })

  it('moves, renames and removes folders', async () => {
    const outer = await add('root', 'outer')
    const inner = await add('root', 'inner')
    await valueFrom('folders.move', { id: inner, parent: outer, name: 'inner' })
    expect(await run('folders.remove', { id: outer })).toMatchObject({ value: 'not_empty' })
    await valueFrom('folders.move', { id: inner, parent: outer, name: 'renamed' })
    const { items } = await mapFrom('folders.children', { parent: outer })
    expect(items).toEqual([{ id: inner, parent: outer, name: 'renamed' }])
    expect(await run('folders.move', { id: inner, parent: 'absent', name: 'a' })).toMatchObject({ status: 'aborted' })
    for (const id of [inner, inner, outer]) {
      await valueFrom('folders.remove', { id })
      expect(await stored(key('folders', id))).toBe(null)
    }
  })
})

describe('per-caller state', () => {
  const rate = { user: 'expiring', calls: 3, ms: LONG_MS }
  it.each([
    ['rates.fixedWindow', rate, 'rates/window/', LONG_MS],
    ['rates.slidingWindow', rate, 'rates/last/', LONG_MS],
    ['orders.order', { request: 'expiring', item: 'pears', count: 1 }, 'orders/receipt/', 7 * 24 * LONG_MS],
  ])('expires in %s', async (recipe, given, prefix, ms) => {
    await put('orders/stock/pears', 1)
    await run(recipe, given)
    const timeLeft = 'for k, _ in scan ($prefix + "expiring") { return (expires k) - now(); }'
    const left = (await callers[0]?.run(timeLeft, { prefix }))?.value
    expect(left).toBeGreaterThan(0)
    expect(left).toBeLessThanOrEqual(ms)
  })
})

it('overlapping batches pay each invoice once, and leave the bad ones open', async () => {
  await put('invoices/credit/ann', 100)
  for (const [id, cents] of Object.entries({ a: 'ten', b: 500, c: 30, d: 20 }))
    await put(`invoices/invoice/${id}`, { customer: 'ann', cents, state: 'open' })
  const ids = (await mapFrom('invoices.listOpen', {})).ids as readonly string[]
  await concurrently(3, (n) => Promise.allSettled(ids.map((id) => run('invoices.settle', { id }, n))))
  expect(await stored('invoices/credit/ann')).toBe(50)
  expect(await valueFrom('invoices.listOpen', {})).toEqual({ ids: ['a', 'b'], next: null })
})

it('the search finds exactly the names with a prefix, in any case', async () => {
  const names = ['Ann', 'Ann Lee', 'ann/b', 'Anna', 'Ann😀', 'Ano', 'Joanna', 'Émile', 'Κοσμάς']
  await concurrently(names.length, (id) => valueFrom('contacts.save', { id, name: names[id]! }))
  const expected = { aNN: [0, 1, 2, 3, 4], 'ann ': [1], 'ann/': [2], e: [], ΚΟΣ: [8], '': [...names.keys()] }
  for (const [prefix, ids] of Object.entries(expected))
    expect((await mapFrom('contacts.search', { prefix })).items, prefix).toEqual(
      ids.map((id) => ({ id, name: names[id] })),
    )
})

describe('reservations', () => {
  it('never exceed the stock', async () => {
    const item = 'tea'
    await valueFrom('holds.addStock', { item, units: 11 })
    const results = await concurrently(20, (n) => run('holds.reserve', { item, cart: `${n}`, units: 2 }, n))
    expect(results.filter(({ status }) => status === 'committed')).toHaveLength(5)
    await concurrently(40, (n) => run('holds.buy', { item, cart: `${n % 20}` }, n))
    expect([await stored('holds/stock/tea'), await valueFrom('holds.available', { item })]).toEqual([1, 1])
  })

  it("replace a cart's hold only if they succeed", async () => {
    await valueFrom('holds.addStock', { item: 'jam', units: 5 })
    const results: Value[] = []
    for (const units of [3, 4, 6, -1])
      results.push((await run('holds.reserve', { item: 'jam', cart: 'a', units })).value)
    expect(results).toEqual([null, null, 'unavailable', 'invalid_units'])
    expect(await valueFrom('holds.available', { item: 'jam' })).toBe(1)
  })
})

describe('pagination', () => {
  it('covers every key exactly once', async () => {
    const products = Array.from({ length: 20 }, (_, id) => ({ id, name: `p${id}` }))
    await valueFrom('catalog.load', { products })
    for (const [size, pages] of [
      [1, 20],
      [7, 3],
      [10, 2],
      [19, 2],
      [20, 1],
      [50, 1],
    ] as const) {
      const seen: Value[] = []
      let after: Value = null
      let count = 0
      do {
        const page: Readonly<Record<string, Value>> = await mapFrom('catalog.list', { cursor: after, size })
        seen.push(...(page.items as readonly Value[]))
        after = page.next ?? null
        count += 1
      } while (after !== null)
      expect({ size, count, seen }).toEqual({ size, count: pages, seen: products })
    }
  })

  it('returns an empty range as one empty page, and rejects a size below 1', async () => {
    await callers[0]!.run('delete scan "catalog/";')
    expect(await valueFrom('catalog.list', { size: 1 })).toEqual({ items: [], next: null })
    expect((await run('catalog.list', { size: 0 })).status).toBe('aborted')
  })
})

it("the lock for other languages has the exact text of the library's programs", () => {
  const shown = exampleFile('python/lock.py').matchAll(/^(\w+) = """(.*?)"""/gms)
  expect(Object.fromEntries(Array.from(shown, (match) => match.slice(1)))).toEqual({ LOCK, RENEW, UNLOCK })
})

describe('docs/recipes.md', () => {
  it('contains no program that this file does not test', () => {
    const names = MODULES.flatMap((module) => module.programs.map(({ name }) => `${module.name}.${name}`))
    expect([...testedRecipes].sort()).toEqual(names.sort())
  })

  it("begins each key with its module's name", () => {
    for (const [n, source] of recipes().entries())
      for (const line of source.match(/^key .*/gm)!) expect(line).toContain(`("${MODULES[n]!.name}"`)
  })
})
