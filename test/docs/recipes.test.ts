import { setImmediate as turn } from 'node:timers/promises'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connect, type Database, type Input, key, type Result, type Value } from '../../client/index.ts'
import { startCluster } from '../../client/local.ts'
import { LEAD, LOCK, RENEW, RESIGN, UNLOCK } from '../../client/lock/programs.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { waitFor } from '../support/wait.ts'
import { readPage } from './blocks.ts'

const PROGRAMS = readPage('docs/recipes.md').blocks.filter(({ language }) => language === 'decree')
const RECIPES = new Map(PROGRAMS.filter(({ note }) => note !== '').map(({ note, text }) => [note, text]))
const testedRecipes = new Set<string>()

/** One hour, so that nothing expires unintentionally. */
const LONG_MS = 3_600_000

let cluster: ProcessCluster
/** Each caller is configured with a different server. */
let callers: readonly Database[] = []

beforeAll(async () => {
  // Rotate leadership frequently, so that every test runs under several leaders.
  cluster = await ProcessCluster.start(3, ['--rotate', '1s'])
  callers = await Promise.all(cluster.addresses.map((servers) => connect({ servers, timeoutMs: 30_000 })))
})

afterAll(async () => {
  await Promise.all(callers.map((caller) => caller.close()))
  await cluster?.stop()
})

type RecipeParameters = Readonly<Record<string, Input>>

function run(recipe: string, given: RecipeParameters, caller = 0): Promise<Result> {
  const text = RECIPES.get(recipe)
  const db = callers[caller % callers.length]
  if (text === undefined || db === undefined) throw new Error(`unknown recipe, or no client to run it: ${recipe}`)
  testedRecipes.add(recipe)
  return db.run(text, given, { timeoutMs: 30_000 })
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
  testedRecipes.add(`${name}.decree`)
  await administer(cluster.addresses).modules.deploy(RECIPES.get(`${name}.decree`)!)
  const db = callers[0]!
  await db.put(key('article', 1), 'text')
  await concurrently(450, (id) => db.call(`${name}.addComment`, { articleId: 1, id, text: 'hello' }))
  expect(await db.count('comment/')).toBe(450)
  await db.call(`${name}.remove`, { id: 1 })
  if (name === 'swept') await waitFor('the last sweep', async () => (await db.call('swept.sweep')).value === false)
  expect([await db.count('comment/'), await db.count('removed/')]).toEqual([0, 0])
})

describe('the counter', () => {
  it('reaches 50 after 50 concurrent increments, each of which returns a distinct number', async () => {
    const numbers = await concurrently(50, (n) => valueFrom('increment', { key: 'counter', by: 1 }, n))
    expect([...numbers].sort((a, b) => Number(a) - Number(b))).toEqual(Array.from({ length: 50 }, (_, n) => n + 1))
    expect(await stored('counter')).toBe(50)
  })
})

describe('compare and set', () => {
  it('lets exactly one of many callers succeed when comparing values', async () => {
    const won = await concurrently(20, (n) => valueFrom('set-if-equal', { key: 'owner', expected: null, value: n }, n))
    expect(won.filter((value) => value === true)).toHaveLength(1)
    expect(await stored('owner')).toBe(won.indexOf(true))
  })

  it('loses no increment when comparing revisions', async () => {
    await concurrently(12, async (n) => {
      for (let isDone = false; !isDone; ) {
        const { value, revision } = await mapFrom('read-revision', { key: 'by revision' }, n)
        const given = { key: 'by revision', revision: revision ?? null, value: Number(value) + 1 }
        isDone = (await run('set-if-unchanged', given, n)).status === 'committed'
      }
    })
    expect(await stored('by revision')).toBe(12)
  })

  it('detects a deleted and recreated key when comparing revisions', async () => {
    await put('again', 'a')
    const { revision } = await mapFrom('read-revision', { key: 'again' })
    await put('again', null)
    await put('again', 'a')
    const given = { key: 'again', value: 'b' }
    expect(await run('set-if-unchanged', { ...given, revision: revision ?? null })).toMatchObject({
      status: 'aborted',
      value: { value: 'a' },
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
        const written = await run('write-with-lock', { place, key: 'written', value: round }, n)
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
    const given = { key: 'shared', value: 'mine' }
    const late = await run('write-with-lock', { ...given, place: lost.place })
    expect(late).toMatchObject({ status: 'aborted', value: 'the lock was lost' })
    expect((await run('write-with-lock', { ...given, place: next.place })).status).toBe('committed')
  })

  it('wakes a waiting caller whose watch starts after the release', async () => {
    const block = readPage('docs/recipes.md').blocks.find(({ text }) => text.includes('function waitForRelease'))
    const source = ts.transpile(block?.text.replace(/^import .*/, '') ?? '', { target: ts.ScriptTarget.ES2022 })
    const waitForRelease = new Function(`${source}; return waitForRelease`)()
    const holder = await lock('early release', 0)
    const taken = await run('lock', { name: 'early release', owner: 'waiter', ms: LONG_MS }, 1)
    if (taken.status !== 'committed') throw new Error('the lock program was aborted')
    const { place, ahead } = taken.value as { place: string; ahead: Value }
    expect(ahead).toEqual([[holder.place, 'worker 0']])
    await valueFrom('unlock', { place: holder.place })
    await waitForRelease(callers[1], holder.place, taken.revision)
    expect(await valueFrom('renew', { place, ms: LONG_MS }, 1)).toEqual([])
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
    await put('account/eva', 5)
    await expect(run('transfer', { from: 'eva', to: null, amount: 1 })).rejects.toMatchObject({ code: 'invalid_key' })
    expect(await stored('account/eva')).toBe(5)
  })

  it('preserves the total balance, and never overdraws an account', async () => {
    const accounts = ['ann', 'ben', 'cem', 'dov']
    for (const account of accounts) await put(`account/${account}`, 50)
    const transfers = await concurrently(120, (n) => {
      // Covers every pair of accounts, including self-transfers. Some amounts exceed the total balance.
      const [from, to] = [accounts[n % 4] ?? '', accounts[Math.floor(n / 4) % 4] ?? '']
      return run('transfer', { from, to, amount: n % 10 === 0 ? 201 : n % 40 }, n)
    })
    const balances = await Promise.all(accounts.map(async (account) => Number(await stored(`account/${account}`))))
    expect(balances.reduce((sum, balance) => sum + balance, 0)).toBe(200)
    expect(Math.min(...balances)).toBeGreaterThanOrEqual(0)
    const refused = transfers.filter(({ status }) => status === 'aborted')
    expect(refused.length).toBeGreaterThanOrEqual(12)
    expect(refused.length).toBeLessThan(120)
    expect(await run('transfer', { from: 'ann', to: 'ben', amount: -1 })).toMatchObject({ status: 'aborted' })
  })
})

describe('the queue', () => {
  it('delivers each item once, in FIFO order', async () => {
    for (let n = 0; n < 12; n += 1) await valueFrom('push', { queue: 'in order', item: n }, n)
    const popped: Value[] = []
    for (let n = 0; n < 13; n += 1) popped.push(await valueFrom('pop', { queue: 'in order' }, n))
    expect(popped).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, null])
  })

  it('delivers each item once under concurrent pushes and pops', async () => {
    const popped: Value[] = []
    const pushing = concurrently(60, (n) => valueFrom('push', { queue: 'busy', item: n }, n))
    const popping = concurrently(4, async (n) => {
      for (let mayBeMore = true; mayBeMore; ) {
        const item = await valueFrom('pop', { queue: 'busy' }, n)
        if (item !== null) popped.push(item)
        mayBeMore = popped.length < 60
      }
    })
    const numbers = await pushing
    await popping
    expect(new Set(numbers).size).toBe(60)
    expect(popped.map(Number).sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, n) => n))
    expect(await valueFrom('pop', { queue: 'busy' })).toBe(null)
  })

  it('leases each item to one worker, and hands it out again if the lease expires', async () => {
    const queue = 'lent'
    for (let n = 0; n < 5; n += 1) await valueFrom('push', { queue, item: n }, n)
    // Take a job with a deadline that has already passed, so that the job can be taken again immediately.
    expect(await mapFrom('take', { queue, ms: -1, attempts: 5 })).toMatchObject({ item: 0 })
    const taken = await concurrently(8, (n) => valueFrom('take', { queue, ms: LONG_MS, attempts: 5 }, n))
    const jobs = taken.filter((job) => job !== null) as { id: string; item: number }[]
    expect(jobs.map(({ item }) => item).sort()).toEqual([0, 1, 2, 3, 4])
    const finished = await Promise.all(jobs.map(({ id }) => valueFrom('finish', { id })))
    expect(finished).toEqual([true, true, true, true, true])
    expect(await valueFrom('finish', { id: jobs[0]?.id ?? '' })).toBe(false)
    expect(await valueFrom('take', { queue, ms: LONG_MS, attempts: 5 })).toBe(null)
  })

  it('does not let a worker whose lease expired extend or finish an item that another worker has taken', async () => {
    const queue = 'late'
    await valueFrom('push', { queue, item: 'work' })
    const [late, next] = [
      await mapFrom('take', { queue, ms: -1, attempts: 5 }),
      await mapFrom('take', { queue, ms: LONG_MS, attempts: 5 }),
    ]
    const [lateId, id] = [String(late.id), String(next.id)]
    expect(next.item).toBe('work')
    expect(await valueFrom('extend', { id: lateId, ms: LONG_MS })).toBe(false)
    expect(await valueFrom('finish', { id: lateId })).toBe(false)
    expect(await valueFrom('extend', { id, ms: -1 })).toBe(true)
    expect(await mapFrom('take', { queue, ms: LONG_MS, attempts: 5 })).toMatchObject({ item: 'work' })
    expect(await valueFrom('finish', { id })).toBe(false)
  })

  it('reports an item as failed once its last lease has expired', async () => {
    const queue = 'failing'
    await valueFrom('push', { queue, item: 'work' })
    const { id } = await mapFrom('take', { queue, ms: LONG_MS, attempts: 1 })
    expect(await valueFrom('failed-job', { queue })).toBe(null)
    expect(await valueFrom('extend', { id: String(id), ms: -1 })).toBe(true)
    expect(await valueFrom('take', { queue, ms: LONG_MS, attempts: 1 })).toBe(null)
    expect(await valueFrom('failed-job', { queue })).toEqual({ id, item: 'work' })
  })
})

describe('the queue worker', () => {
  it('resumes after an outage that lasts longer than the default deadline', async () => {
    const block = readPage('docs/recipes.md').blocks.find(({ text }) => text.includes('const next = async'))
    const lines = block?.text.split('\n').filter((line) => /^const (pop|next) = /.test(line)) ?? []
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    try {
      await using local = await startCluster({ nodes: 1 })
      const db = await local.connect()
      await db.put('mail/item/000000000001', 'hello')
      const script = `${ts.transpile(lines.join('\n'), { target: ts.ScriptTarget.ES2022 })}; return next()`
      await local.nodes[0]?.kill()
      const item: Promise<Value> = new Function('db', script)(db)
      await vi.advanceTimersByTimeAsync(20_000)
      await local.nodes[0]?.restart()
      const isDone = item.then(() => true)
      while (!(await Promise.race([isDone, turn<boolean>(false)]))) await vi.advanceTimersByTimeAsync(10)
      expect(await item).toBe('hello')
    } finally {
      vi.useRealTimers()
    }
  })
})

describe('the rate limiter', () => {
  it('admits exactly the limit with a fixed window', async () => {
    // The window is about 30 years long, so it will not roll over during the test.
    const given = { key: 'fixed', limit: 10, ms: 1_000_000_000_000 }
    const allowed = await concurrently(30, (n) => valueFrom('fixed-window', given, n))
    expect(allowed.filter((each) => each === true)).toHaveLength(10)
    await waitFor('a new window', async () => (await valueFrom('fixed-window', { ...given, ms: 20 })) === true)
  })

  it('admits exactly the limit with a sliding window, and reports when to retry', async () => {
    const given = { key: 'sliding', limit: 10, ms: LONG_MS }
    const answers = (await concurrently(30, (n) => mapFrom('sliding-window', given, n))).map(({ allowed, wait }) => {
      expect(Number(wait)).toBeLessThanOrEqual(allowed === true ? 0 : LONG_MS)
      expect(Number(wait)).toBeGreaterThanOrEqual(allowed === true ? 0 : LONG_MS - 60_000)
      return allowed
    })
    expect(answers.filter((each) => each === true)).toHaveLength(10)
    await waitFor('a free slot', async () => (await mapFrom('sliding-window', { ...given, ms: 20 })).allowed === true)
  })
})

describe('the idempotency key', () => {
  it('makes an order run once, however many callers submit it', async () => {
    await put('stock/apples', 5)
    const given = { request: 'r1', item: 'apples', count: 3 }
    const answers = await concurrently(10, (n) => valueFrom('order', given, n))
    expect(new Set(answers.map((answer) => JSON.stringify(answer))).size).toBe(1)
    expect(answers[0]).toEqual({ order: 1, item: 'apples', count: 3 })
    expect(await stored('stock/apples')).toBe(2)
    expect(await run('order', { ...given, request: 'r2' })).toMatchObject({ status: 'aborted', value: { stock: 2 } })
  })
})

describe('the leaderboard', () => {
  it('counts all concurrently added points, and lists the best players first', async () => {
    const board = 'at once'
    await concurrently(60, (n) => valueFrom('add-points', { board, player: `p${n % 6}`, points: n % 6 }, n))
    const best = await valueFrom('best-players', { board, count: 3 })
    expect(best).toEqual([5, 4, 3].map((n) => [`score/${board}/p${n}`, 10 * n]))
  })
})

describe('the booking', () => {
  const hour = (n: number) => `2030-05-01T${String(n).padStart(2, '0')}:00:00Z`

  it('never overlaps another booking, however many callers compete for the room', async () => {
    const room = 'wanted'
    const spans = Array.from({ length: 60 }, (_, n) => [n % 20, (n % 20) + 1 + (n % 3)] as const)
    const booked = await concurrently(60, (n) => {
      const [from = 0, to = 0] = spans[n] ?? []
      return run('book', { room, from: hour(from), to: hour(to), name: `N${n}` }, n)
    })
    const day = await valueFrom('bookings-of-day', { room, day: '2030-05-01' })
    const taken = (day as [string, { to: string }][]).map(([key, { to }]) => [key.slice(-20), to] as const)
    expect(taken).toHaveLength(booked.filter(({ status }) => status === 'committed').length)
    expect(taken.length).toBeGreaterThan(5)
    for (const [n, [from, to]] of taken.entries()) {
      expect(from < to).toBe(true)
      expect((taken[n + 1]?.[0] ?? '3') >= to).toBe(true)
    }
  })

  it('compares times as instants rather than strings, and may begin when another booking ends', async () => {
    const room = 'zones'
    const book = async (from: string, to: string) => (await run('book', { room, from, to, name: 'N' })).status
    expect(await book(hour(10), hour(12))).toBe('committed')
    expect(await book('2030-05-01T13:00:00+02:00', '2030-05-01T15:00:00+02:00')).toBe('aborted')
    expect(await book('2030-05-01T14:00:00+02:00', '2030-05-01T15:00:00+02:00')).toBe('committed')
    expect(await book(hour(9), hour(10))).toBe('committed')
    expect(await book(hour(8), hour(20))).toBe('aborted')
    expect(await book(hour(20), hour(20))).toBe('aborted')
  })
})

describe('the folder tree', () => {
  const add = async (parent: string, name: string) => String(await valueFrom('add-folder', { parent, name }))

  it('keeps names unique within a folder', async () => {
    const added = await concurrently(10, (n) => run('add-folder', { parent: 'root', name: 'one' }, n))
    expect(added.filter(({ status }) => status === 'committed')).toHaveLength(1)
    expect(await run('add-folder', { parent: 'absent', name: 'a' })).toMatchObject({ value: 'no such parent' })
  })

  it('stays acyclic when folders are concurrently moved into each other', async () => {
    const ids = [await add('root', 'a'), await add('root', 'b'), await add('root', 'c')]
    const moved = await concurrently(3, (n) =>
      run('move-folder', { id: ids[n] ?? '', parent: ids[(n + 1) % 3] ?? '', name: 'moved' }, n),
    )
    expect(moved.map(({ value }) => value).filter((value) => value !== null)).toEqual([
      'a folder cannot be inside itself',
    ])
  })

  it('moves, renames and removes folders', async () => {
    const [outer, inner] = [await add('root', 'outer'), await add('root', 'inner')]
    await valueFrom('move-folder', { id: inner, parent: outer, name: 'inner' })
    expect(await run('remove-folder', { id: outer })).toMatchObject({ value: 'the folder is not empty' })
    await valueFrom('move-folder', { id: inner, parent: outer, name: 'renamed' })
    expect(await stored(`in/${outer}/inner`)).toBe(null)
    expect(await stored(`in/${outer}/renamed`)).toBe(inner)
    expect(await run('move-folder', { id: inner, parent: 'absent', name: 'a' })).toMatchObject({ status: 'aborted' })
    expect(await valueFrom('remove-folder', { id: inner })).toBe(true)
    expect(await valueFrom('remove-folder', { id: inner })).toBe(false)
    expect(await valueFrom('remove-folder', { id: outer })).toBe(true)
  })
})

describe('per-caller state', () => {
  it.each([
    ['fixed-window', { key: 'expiring', limit: 3, ms: LONG_MS }, LONG_MS],
    ['sliding-window', { key: 'expiring', limit: 3, ms: LONG_MS }, LONG_MS],
    ['order', { request: 'expiring', item: 'nothing', count: 0 }, 7 * 24 * LONG_MS],
  ])('expires in %s', async (recipe, given, ms) => {
    await put('expiring', null)
    await run(recipe, given)
    const key = { order: 'request/expiring', 'sliding-window': 'expiring/count' }[recipe] ?? 'expiring'
    const left = (await callers[0]?.run('return (expires $key) - now();', { key }))?.value
    expect(left).toBeGreaterThan(0)
    expect(left).toBeLessThanOrEqual(ms)
  })
})

describe('pagination', () => {
  it('covers every key exactly once', async () => {
    const names = Array.from({ length: 20 }, (_, n) => `page/${String(n).padStart(2, '0')}`)
    expect(await valueFrom('load', { entries: names.map((name, n) => [name, n]) })).toBe(20)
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
        const page: Readonly<Record<string, Value>> = await mapFrom('page', { prefix: 'page/', after, size })
        seen.push(...(page.entries as readonly (readonly Value[])[]).map(([key]) => key ?? null))
        after = page.next ?? null
        count += 1
      } while (after !== null)
      expect({ size, count, seen }).toEqual({ size, count: pages, seen: names })
    }
  })

  it('returns an empty range as one empty page, and rejects a size below 1', async () => {
    expect(await valueFrom('page', { prefix: 'nothing/', after: null, size: 1 })).toEqual({ entries: [], next: null })
    expect((await run('page', { prefix: 'page/', after: null, size: 0 })).status).toBe('aborted')
  })
})

describe('docs/recipes.md', () => {
  it('shows the same lock and election programs that the client library uses', () => {
    const library = { lock: LOCK, renew: RENEW, unlock: UNLOCK, lead: LEAD, resign: RESIGN }
    const shown = Object.keys(library).map((recipe) => [recipe, RECIPES.get(recipe)?.replace(/^\/\/ .*\n/, '')])
    expect(Object.fromEntries(shown)).toEqual(library)
  })

  it('contains no recipe that this file does not test', () => {
    expect([...testedRecipes].sort()).toEqual([...RECIPES.keys()].sort())
  })

  it('uses identical text wherever it repeats a program', () => {
    const withParameters = PROGRAMS.filter(({ text }) => text.startsWith('// $'))
    const body = (text: string) => text.replace(/^\/\/ .*\n/, '')
    const bodies = new Set([...RECIPES.values()].map(body))
    expect(withParameters.filter(({ text }) => !bodies.has(body(text)))).toEqual([])
  })
})
