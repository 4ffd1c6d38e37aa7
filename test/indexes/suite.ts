import { afterEach, beforeAll, expect, it, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { withCluster } from '../../client/admin/diagnosis.ts'
import { administerModules } from '../../client/admin/modules/modules.ts'
import { sendToLeader } from '../../client/admin/modules/transports.ts'
import { type Admin, type AdminModules, administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'
import {
  AGES,
  call,
  checkEntries,
  checkQueries,
  indexKeys,
  keysIn,
  LARGEST,
  pagesOf,
  READY,
  type Rows,
  rowsOf,
  SHOP,
  user,
  users,
} from './shop.ts'
import { checkTally, hasNoExpiringTask, TALLY, tasks, writeRandomly } from './tally.ts'

export const PATIENT = { timeoutMs: 60_000 }

/** The start of programs that are sent as text. */
const HEAD = 'module m; key user("user", org: string, id: string): {email: string, team: string, age: int};'
const FIND = `${HEAD} unique index i of user(email); export program p() { return exists i("free"); }`

/** An empty store, and the means to inspect it. Reading `rows` may replace the other fields. */
export interface Store {
  readonly db: Database
  /** A client of another server, if there is one. */
  readonly other: Database
  readonly modules: AdminModules
  rows(): Promise<Rows>
  close(): Promise<void>
}

/** Deploys a module, and cancels the deployment after the first step of its first index. */
export async function interruptDeployment(modules: AdminModules, source: string): Promise<void> {
  const stop = new AbortController()
  const deploying = modules.deploy(source, {
    ...PATIENT,
    allowUnreadable: true,
    signal: stop.signal,
    onIndexProgress: () => stop.abort(),
  })
  await expect(deploying).rejects.toMatchObject({ code: 'cancelled' })
}

/** Defines the tests that every storage engine must pass. */
export function describeIndexes(open: () => Promise<Store>): void {
  let store: Store
  beforeAll(async () => {
    store = await open()
    return () => store.close()
  })
  afterEach(async () => {
    for (const { name } of await store.modules.list(PATIENT)) await store.modules.remove(name, PATIENT)
    for (const { id } of await store.modules.listIndexes(PATIENT)) await store.modules.removeIndex(id, PATIENT)
    await store.db.run('delete scan "user/"; delete scan "task/";')
  })
  const deploy = (source = SHOP) => store.modules.deploy(source, PATIENT)
  const check = async () => {
    const rows = await store.rows()
    expect(checkEntries(rows)).toEqual(READY)
    await checkQueries(store.db, rows)
  }

  it('keeps counters equal to a recount through writes, expiry, a build and a verification', async () => {
    await store.db.load(tasks(200))
    const write = async (db: Database, seed: number) => {
      const random = new Random(seed)
      for (let n = 0; n < 30; n += 1) await writeRandomly(db, random)
    }
    await Promise.all([deploy(TALLY), write(store.db, 1), write(store.other, 2)])
    const [{ indexes }] = await Promise.all([
      store.modules.verify(TALLY, PATIENT),
      write(store.db, 3),
      write(store.other, 4),
    ])
    expect(indexes).toMatchObject([{ faults: 0 }, { faults: 0 }])
    await waitFor('the records to expire', () => hasNoExpiringTask(store.db))
    await checkTally(await store.rows(), store.db)
  })

  it('names a record whose group does not have the declared type', async () => {
    await deploy(TALLY)
    await store.db.load([...tasks(4), ['task/odd', { labels: [7], points: 1 }]])
    await expect(store.db.call('tally.summary')).rejects.toMatchObject({
      code: 'type_error',
      message: expect.stringMatching(/at the key "task\/odd", .*labels must be string, not int/),
    })
  })

  it('shows no expired record in columns', async () => {
    await deploy(TALLY)
    await store.db.load(tasks(4))
    // No key expires immediately after a start.
    await store.db.put('task/first', { labels: [], points: 0 }, { ttlMs: 1 })
    await waitFor('expiry to begin', () => hasNoExpiringTask(store.db))
    const { value: dueMs } = await store.db.run('put "task/2" {labels: [], points: 0} ttl 1ms; return now() + 101;')
    await waitFor(
      'the record to be overdue',
      async () => Number((await store.other.run('return now();')).value) > Number(dueMs),
    )
    expect((await store.other.call('tally.summary')).value).toMatchObject({ count: 3, third: ['3'] })
  })

  it('finds nothing for a value that is too long for an index', async () => {
    await deploy()
    await store.db.put(...LARGEST)
    for (const text of ['e'.repeat(767), '😀'.repeat(5_000)]) {
      expect(await call(store.db, 'find', { email: text })).toBeNull()
      expect(await pagesOf(store.db, text, text, 5)).toEqual([[]])
    }
  })

  it('builds indexes on existing records, pages through them, and removes them', async () => {
    await store.db.load(users(150))
    expect(await deploy()).toMatchObject({ builtIndexes: ['byEmail', 'byTeam', 'byTag', 'byName'] })
    await check()
    expect((await pagesOf(store.other, 'o', 'a', 75)).map(({ length }) => length)).toEqual([75, 75])
    const { indexes = [] } = await store.modules.verify(SHOP, PATIENT)
    expect(indexes.map(({ entries, faults }) => [entries, faults])).toEqual([
      [150, 0],
      [150, 0],
      [150, 0],
      [0, 0],
    ])

    const first = { org: 'o', name: 'a', cursor: null, size: 1 }
    const { next } = (await call(store.db, 'team', first)) as { next: string }
    await store.db.delete('user/o/u1000')
    expect(await call(store.other, 'team', { ...first, cursor: next })).toMatchObject({ items: [{ email: 'm7' }] })

    await expect(store.modules.removeIndex('shop.byTag')).rejects.toThrow(
      'the deployed module shop declares this index',
    )
    await store.modules.remove('shop', PATIENT)
    for (const name of Object.keys(READY)) expect(await store.modules.removeIndex(name, PATIENT)).toBe(true)
    expect(indexKeys(await store.rows())).toEqual([])
    await store.other.put('user/o/twin', user('m1'))
  })

  it('resumes an interrupted build, and includes the writes and expiries on both sides of its position', async () => {
    await store.db.load(users(150))
    await interruptDeployment(store.modules, SHOP)
    await expect(store.db.run(FIND)).rejects.toMatchObject({ code: 'unknown_index' })
    for (const start of ['user/o/u100', 'user/o/u114']) {
      await store.other.put(`${start}1`, user(`changed ${start}`))
      await store.other.delete(`${start}2`)
      await store.other.touch(`${start}3`, 1)
      await store.other.put(`${start}4x`, user(`new ${start}`))
    }
    // The build has not reached the expiring record, which must not take the entry of its successor along.
    await store.other.put('user/o/heir', user('m145'))
    await store.other.touch('user/o/u1145', 1)
    await waitFor('the record to expire', async () => !(await store.other.has('user/o/u1145')))
    await expect(store.other.put('user/o/twin', user('m5'))).rejects.toMatchObject({ code: 'duplicate' })
    expect(checkEntries(await store.rows())).toEqual({ 'shop.byEmail': 'building' })
    await deploy()
    expect(await store.db.count('user/')).toBe(148)
    await check()
  })

  it('builds while another client writes', async () => {
    await store.db.load(users(200))
    let isDone = false
    const write = async () => {
      for (let n = 0; !isDone; n += 1) {
        const key = `user/o/u${1_000 + ((n * 37) % 220)}`
        await (n % 4 === 0 ? store.other.delete(key) : store.other.put(key, user(`w${n}`, { age: n, tags: ['w'] })))
      }
    }
    await Promise.all([write(), deploy().finally(() => (isDone = true))])
    await check()
  })

  it('names two duplicates, and leaves nothing behind', async () => {
    await store.db.load([...users(100), ['user/o/z', user('m3')]])
    await expect(deploy()).rejects.toThrow('"user/o/u1003" and "user/o/z" have the same value')
    expect(await store.modules.list(PATIENT)).toEqual([])
    expect(indexKeys(await store.rows())).toEqual([])
  })

  it('gives a unique value to exactly one of two racing clients', async () => {
    await deploy()
    for (let round = 0; round < 10; round += 1) {
      const claim = (db: Database, n: number) =>
        db.put(`user/o/r${round}x${n}`, user(`raced ${round}`)).then(
          () => 'stored',
          ({ code, subject }) => `${code} ${subject}`,
        )
      const outcomes = await Promise.all([store.db, store.other].map(claim))
      expect(outcomes.sort()).toEqual(['duplicate shop.byEmail', 'stored'])
    }
    await check()
  })

  it('deletes the entries of expired records, whether or not a request finds them', async () => {
    await deploy()
    const { revision } = await store.db.put('user/o/start', user('start'), { ttlMs: 1 })
    await store.db.load(users(5), { ttlMs: 1 })
    // Unlike a read, a watch leaves the deletion to the sweeper of an SQL store.
    // On an SQL store, the watch can also repeat changes from before the revision.
    const left = new Set(['user/o/start', ...Array.from(users(5), ([key]) => key)])
    for await (const { changes } of store.db.watch('user/', { after: revision })) {
      for (const { key, value } of changes) if (value === null) left.delete(key)
      if (left.size === 0) break
    }
    expect(indexKeys(await store.rows())).toEqual(['\0x'])
    await store.db.put('user/o/first', user('reused', { tags: ['t'] }), { ttlMs: 1 })
    await waitFor('the record to expire', async () => (await call(store.other, 'find', { email: 'reused' })) === null)
    await store.db.put('user/o/second', user('reused'), { ttlMs: 1 })
    await waitFor('the value to be free', () => store.other.put('user/o/third', user('reused')))
    await check()
  })

  it('stores the largest entry, and rejects a larger one', async () => {
    await deploy()
    await store.db.put(...LARGEST)
    await expect(store.db.put('user/o/large', user('e'.repeat(767)))).rejects.toMatchObject({
      subject: 'indexedBytesMax',
    })
    await check()
    await store.db.delete(LARGEST[0])
    expect(indexKeys(await store.rows())).toEqual(['\0x'])
  })

  it('shows no hidden key in scans, counts and watches', async () => {
    const { revision } = await store.db.put('user/o/a', user('a'))
    await deploy(AGES)
    const { db } = store
    await db.put('user/o/b', user('b'))
    const keys = ['user/o/a', 'user/o/b']
    expect(await keysIn(db.scan(''))).toEqual(keys)
    expect(await keysIn(db.scan('', { reverse: true }))).toEqual(keys.toReversed())
    expect(await db.count('')).toBe(2)
    const inProgram = 'put "user/o/b" $b; return [len(scan ""), len(scan "" reverse)];'
    expect((await db.run(inProgram, { b: user('b', { age: 1 }) })).value).toEqual([2, 2])
    for (const after of [0n, revision]) {
      for await (const { changes } of db.watch('', { after })) {
        expect(changes.filter(({ key }) => !key.startsWith('user/'))).toEqual([])
        if (changes.some(({ value }) => (value as { age?: number } | null)?.age === 1)) break
      }
    }
  })
}

/** Defines `describeIndexes` and further tests for an empty store with servers, of which there can be one. */
export function describeServers(addressesOf: () => readonly string[]): void {
  let admin: Admin
  let token: string
  const connectTo = (position: number, secret = token) =>
    connect({ servers: addressesOf().at(position)!, token: secret })

  describeIndexes(async () => {
    const servers = addressesOf()
    await (await connect({ servers })).close()
    token = (await administer(servers).tokens.add({ name: 'ops', admin: true }, PATIENT)).secret
    admin = administer({ servers, token })
    const db = await connectTo(0)
    const other = await connectTo(-1)
    const close = async () => void (await Promise.all([db.close(), other.close()]))
    return { db, other, modules: admin.modules, rows: () => rowsOf(servers, token), close }
  })

  it('gives the retry of a deployment or a removal its first result, although the module has changed since', async () => {
    const access = { servers: addressesOf(), credentials: credentialsOf({ token }) }
    const version = (n: number) => `module retried; export program f() { return ${n}; }`
    const retrying = administerModules(
      async (request) => {
        if (request.type === 'deploy' || request.type === 'remove') {
          await sendToLeader(access, request)
          await admin.modules.deploy(version(2))
        }
        return sendToLeader(access, request)
      },
      (_, act) => withCluster(access, undefined, act),
    )
    expect(await retrying.deploy(version(1))).toMatchObject({ previousHash: null })
    expect(await retrying.remove('retried')).toBe(true)
    expect(await admin.modules.get('retried')).toMatchObject({ source: version(2) })
  })

  it('reports in doctor the indexes that did not apply to a write', async () => {
    const found = async () =>
      (await admin.doctor(PATIENT)).findings.flatMap(({ code, observed }) =>
        code.startsWith('index-') ? observed : [],
      )
    await using db = await connectTo(0)
    await db.load(users(150))
    const text = `${HEAD} unique index i of user(email); export program p() { put user("o", "new") {email: "n", team: "a", age: 1}; }`
    expect((await db.run(text, {}, { noteWarnings: false })).notes).toHaveLength(1)
    expect(await found()).toEqual([expect.stringContaining('is not deployed')])
    await interruptDeployment(admin.modules, SHOP)
    await db.run('put "user/o/a%20b" {email: "m1"};', {}, { noteWarnings: false })
    expect(await found()).toEqual(
      expect.arrayContaining(['whose key does not fit', 'partly built'].map((part) => expect.stringContaining(part))),
    )
  })

  it("lets a tenant's token use only its own part of an index, and exports no hidden key", async () => {
    await admin.modules.deploy(SHOP, PATIENT)
    await using db = await connectTo(0)
    await db.put('user/theirs/secret', user('taken'))
    const own = ['user/mine/']
    const { secret } = await admin.tokens.add({ name: 'tenant', read: own, write: own }, PATIENT)
    await using tenant = await connectTo(0, secret)
    await tenant.put('user/mine/a', user('free'))
    const count = `${HEAD} index i of user(org, team, age); export program p(org: string) { return len(scan i(org)); }`
    expect((await tenant.run(count, { org: 'mine' })).value).toBe(1)
    await expect(tenant.run(count, { org: 'theirs' })).rejects.toMatchObject({ code: 'not_allowed' })
    await expect(tenant.run(FIND)).rejects.toMatchObject({ code: 'not_allowed' })
    await expect(tenant.put('user/mine/b', user('taken'))).rejects.toThrow('the same value as another key')
    const asTenant = administer({ servers: addressesOf(), token: secret })
    await expect(asTenant.modules.removeIndex('shop.byTag')).rejects.toMatchObject({ code: 'not_allowed' })

    vi.stubEnv('DECREE_TOKEN', token)
    const exporting = runClient(['--server-ip', addressesOf()[0]!, 'export', ''])
    const { stdout } = await exporting.finally(() => vi.unstubAllEnvs())
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).key),
    ).toEqual(['user/mine/a', 'user/theirs/secret'])
  })
}
