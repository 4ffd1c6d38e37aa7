import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connect, connectSession } from '../../client/connect.ts'
import { createApp } from '../../client/frontends/http/app.ts'
import { requestOf, scanPages } from '../../client/history/entries.ts'
import { SILENT } from '../../client/in-process/local-cluster.ts'
import { type ServerOptions, startServer } from '../../client/server.ts'
import { failure } from '../../client/testing/connections.ts'
import type { WatchBatch } from '../../client/watch/options.ts'
import { Watches } from '../../client/watch/watches.ts'
import { HIDDEN_OWNER } from '../../lang/keys.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'
import { fetch } from '../support/openapi.ts'

const codeOf = async (call: Promise<unknown>) => (await failure(call)).code

/**
 * Returns the first changes that a watch delivers. The first batch may be empty, because a write can be acknowledged
 * before the node has applied it to its store.
 */
async function firstChanges(watch: AsyncIterable<WatchBatch>) {
  for await (const { changes } of watch) if (changes.length > 0) return changes
  throw new Error('the watch has ended')
}

/** Starts a node in this process for one test, and returns its address. */
async function start(options: Partial<ServerOptions> = {}): Promise<string> {
  const [myIp = ''] = await freeAddresses(1)
  const server = await startServer({
    myIp,
    nodeIps: [myIp],
    memory: true,
    historyTime: '300s',
    log: SILENT,
    ...options,
  })
  onTestFinished(() => server.stop())
  return myIp
}

/** Starts an HTTP frontend for the node at `server`, and returns a function that sends GET requests to the frontend. */
async function httpFor(server: string) {
  const log = { info: () => {}, warn: () => {}, error: () => {} }
  const options = {
    address: '127.0.0.1:0',
    servers: [server],
    tls: null,
    origins: [],
    connectionsMax: 10,
    version: '1',
  }
  const app = await createApp(options, log, null)
  onTestFinished(() => app.close())
  return (url: string, token?: string) =>
    app.inject({ url, headers: { host: '127.0.0.1', ...(token && { authorization: `Bearer ${token}` }) } })
}

describe("the console's folder routes", () => {
  it('truncate and filter values, including the most deeply nested ones', async () => {
    const servers = await start()
    await using db = await connect({ servers })
    const deep = `${'['.repeat(30)}7${']'.repeat(30)}`
    await db.put('f/deep', { list: JSON.parse(deep) })
    await db.put('f/emoji', '😀😀😀\u200b"X')
    await db.put('f/raw', new Uint8Array(3))
    await db.put('f/wide', { a: 'at 12:30', b: 2 })
    const get = await httpFor(servers)
    const rows = async (filter: string) =>
      (await get(`/v1/console/rows?cellLength=3&fieldsMax=1&filter=${encodeURIComponent(filter)}`)).json().rows
    const all = await rows('')
    expect(all).toMatchObject([
      { fields: [['list', '[[[']], expiresMs: null, owner: null },
      { json: '"😀😀', size: 20 },
      { size: 3 },
      { fields: [] },
    ])
    for (const [filter, index] of Object.entries({ '[7]': 0, 'list: 7': 0, '\u200b"x': 1, '12:30': 3 })) {
      expect(await rows(filter), filter).toEqual([all[index]])
    }
    for (const filter of ['bytes', 'list', 'b: 30']) expect(await rows(filter), filter).toEqual([])
    expect((await get('/v1/console/rows?filter=2&limit=1&after=f/deep')).json()).toMatchObject({
      reads: 3,
      last: 'f/wide',
    })
  })

  it.each(['rows', 'count'])('continue %s after a page that large values cut short', async (view) => {
    const servers = await start()
    await using db = await connect({ servers })
    for (let n = 0; n < 8; n++) await db.put(`f/${n}`, 'x'.repeat(900_000))
    const get = await httpFor(servers)
    const reads: number[] = []
    for (let after: string | null = ''; after !== null; ) {
      const page: { reads: number; last: string | null } = (await get(`/v1/console/${view}?after=${after}`)).json()
      reads.push(page.reads)
      after = page.last
    }
    expect(reads).toEqual(view === 'rows' ? [2, 2, 2, 2] : [5, 3])
  })

  it('show only the keys and owners that the access token may read', async () => {
    const servers = await start()
    const { secret: ops } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
    const { secret } = await administer({ servers, token: ops }).tokens.add({ name: 'shop', read: ['shop/'] })
    await using db = await connect({ servers, token: ops })
    await db.run('put "secret" 1; put "shop/a" 1 ttl "secret"; put "shop/b" 1 ttl 1h; put "shop/c" 1 ttl "shop/b";')
    const get = await httpFor(servers)
    expect((await get('/v1/console/rows?prefix=shop/', secret)).json().rows).toMatchObject([
      { owner: HIDDEN_OWNER },
      { owner: null, expiresMs: expect.any(Number) },
      { owner: 'shop/b' },
    ])
    for (const view of ['rows', 'count']) {
      expect((await get(`/v1/console/${view}`, secret)).json()).toMatchObject({ status: 403, readable: ['shop/'] })
      expect((await get(`/v1/console/${view}?prefix=shop/`)).statusCode).toBe(401)
    }
  })
})

it('access tokens restrict historical reads, counts and previous values', async () => {
  const servers = await start()
  const { secret: ops } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
  const { tokens } = administer({ servers, token: ops })
  const { secret: token } = await tokens.add({ name: 'shop', read: ['shop/'], write: ['inbox/'] })
  await using admin = await connect({ servers, token: ops })
  await using db = await connect({ servers, token })
  await admin.run('put "secret" 1; put "inbox/a" 1; put "shop/a" 1 ttl "secret";')
  const at = await db.revision()
  await admin.put('shop/a', 2)

  expect([await db.get('shop/a', { at }), await db.count('shop/', { at })]).toEqual([1, 1])
  // Access tokens are stored as internal records, which `count` ignores even for an administrator.
  expect([await admin.count(''), await admin.count('', { at })]).toEqual([3, 3])
  expect(await db.count('shop/', { after: 'a' })).toBe(1)
  expect((await db.scan('shop/', { at, reverse: true, after: 'shop/a' }).next()).done).toBe(true)
  const get = await httpFor(servers)
  for (const name of ['secret', 'inbox/a', 'shop']) {
    const watch = db.watch(name, { after: at, previous: true })[Symbol.asyncIterator]()
    const calls = [
      db.get(name, { at }),
      db.get(name, { at: 0 }),
      db.scan(name, { at }).next(),
      db.count(name),
      watch.next(),
    ]
    expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'not_allowed'))
    const urls = [
      `kv/${name}?at=${at}`,
      `kv?prefix=${name}&at=${at}`,
      `count?prefix=${name}`,
      `watch?prefix=${name}&previous`,
    ]
    for (const url of urls) expect((await get(`/v1/${url}`, token)).statusCode, url).toBe(403)
  }
  expect((await get('/v1/count?prefix=shop/', token)).json()).toEqual({ count: 1 })
  expect((await get('/v1/count?prefix=shop/')).statusCode).toBe(401)

  // `shop/a` is owned by `secret`, which this token may not read. The public API does not expose owners, so check the
  // node's raw response.
  const session = await connectSession({ servers, token })
  onTestFinished(() => session.close())
  expect((await scanPages(requestOf(session, {}), 'shop/', { at }).next()).value?.entries).toMatchObject([
    { owner: HIDDEN_OWNER },
  ])
  const watching = new Watches(session).begin('shop/', {
    after: Promise.resolve(Number(at)),
    deliversEmptyFirstBatch: false,
    previous: true,
  })
  onTestFinished(() => watching.end())
  expect((await watching.next())?.changes).toMatchObject([{ owner: '', previous: { owner: HIDDEN_OWNER } }])

  await tokens.revoke('shop')
  const calls = [
    db.get('shop/a', { at }),
    db.scan('shop/', { at }).next(),
    db.count('shop/', { at }),
    db.count('shop/'),
    watching.next(),
  ]
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'not_allowed'))
})

it('an old revision is compacted when the history exceeds its size limit', async () => {
  const servers = await start({ historyBytes: '16MiB' })
  await using db = await connect(servers)
  const { revision: at } = await db.put('a', 1)
  await db.put('a', 2)
  expect(await db.get('a', { at })).toBe(1)
  for (const letter of 'abcdef') await db.put('large', letter.repeat(2_000_000))
  expect(await codeOf(db.get('a', { at }))).toBe('compacted')
  const get = await httpFor(servers)
  for (const url of ['kv/a', 'kv', 'count']) {
    expect((await get(`/v1/${url}?at=${at}`)).json()).toMatchObject({ status: 410, code: 'compacted' })
  }
  const changes = await firstChanges(db.watch('a', { after: at, previous: true }))
  expect(changes).toStrictEqual([{ key: 'a', value: 2, version: 1n, revision: at + 1n }])
})

it('a node without history rejects the `at` option, but still serves counts and watches', async () => {
  await using db = await connect(await start({ historyTime: 'off' }))
  await db.run('for n in range(600) { put ("a/" + str(1000 + n)) n; }')
  const at = await db.revision()
  const calls = [db.get('a', { at }), db.get('a', { at: 0 }), db.scan('a', { at: 'now' }).next(), db.count('a', { at })]
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'version_mismatch'))
  expect([await db.count('a/'), await db.count('a/', { after: 'a/1009', to: '1020' })]).toEqual([600, 10])
  const { revision } = await db.put('a/1000', 'new')
  const changes = await firstChanges(db.watch('a/', { after: at, previous: true }))
  expect(changes).toStrictEqual([{ key: 'a/1000', value: 'new', version: 1n, revision }])
})

it('the history of a restored cluster starts at the restore', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'decree-history-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const source = await start()
  const target = await start()
  await using old = await connect(source)
  const { revision: first } = await old.put('a', 1)
  await old.put('a', 2)
  await administer({ servers: source }).backup(join(directory, 'backup'))
  await administer({ servers: target }).restore(join(directory, 'backup'))
  await using db = await connect(target)
  const at = await db.revision()
  await db.put('a', 3)
  expect(await db.get('a', { at })).toBe(2)
  expect(await codeOf(db.get('a', { at: first }))).toBe('compacted')
})

describe('over HTTP', () => {
  let node: HttpNode
  let at: number

  const ask = (url: string, headers = {}) => node.app.inject({ url, headers: { host: '127.0.0.1', ...headers } })
  const run = async (program: string): Promise<number> =>
    (await node.app.inject({ method: 'POST', url: '/v1/run', payload: { program } })).json().revision

  beforeAll(async () => {
    node = await startHttpNode()
    at = await run('put "k/a" "old"; put "k/b" 1.0; put "k/c" 3;')
    await run('put "k/a" "new"; delete "k/b"; put "k/d" 4; put "k/e" 5;')
  })

  afterAll(() => node?.stop())

  it('a key read at a revision has the ETag from that revision', async () => {
    const entry = `{"key":"k/b","value":1.0,"version":0,"revision":${at}}`
    expect((await ask(`/v1/kv/k/b?at=${at}`)).body).toBe(entry)
    expect((await ask(`/v1/kv?key=k/b&at=${at}`)).body).toBe(entry)
    const raw = await ask(`/v1/kv/k/a?at=${at}&raw`)
    expect(raw).toMatchObject({ body: 'old', headers: { etag: `"${at}"`, 'cache-control': 'no-cache' } })
    expect((await ask(`/v1/kv/k/a?at=${at}`, { 'if-none-match': `"${at}"` })).statusCode).toBe(304)
    expect((await ask(`/v1/kv/k/d?at=${at}`)).statusCode).toBe(404)
  })

  it('a listing returns its revision, so that the next page can be read from the same state', async () => {
    const first = (await ask('/v1/kv?prefix=k/&limit=2')).json()
    expect((await ask(`/v1/kv?prefix=k/&limit=2&at=${first.revision}`)).json()).toEqual(first)
    const rest = `/v1/kv?prefix=k/&limit=2&after=${first.next}`
    const expected = (await ask(rest)).json()
    await run('put "k/d" "changed";')
    expect((await ask(`${rest}&at=${first.revision}`)).json()).toEqual({ ...expected, next: null })
  })

  it('keys are counted', async () => {
    const count = async (query: string) => (await ask(`/v1/count?prefix=k/${query}`)).json().count
    expect([await count(''), await count(`&at=${at}`), await count('&after=k/c')]).toEqual([4, 3, 2])
  })

  it.each([
    ['kv?at=1&delimiter=/', 'invalid_argument'],
    ['kv/k/a?at=-1', 'invalid_argument'],
    ['kv/k/a?at=', 'invalid_argument'],
    ['kv?at=1e30', 'invalid_argument'],
    ['watch?previous=no', 'invalid_argument'],
    ['count?prefix=%00', 'invalid_key'],
    ['count?at=1000000', 'future_revision'],
  ])('%s is rejected', async (url, code) => {
    expect((await ask(`/v1/${url}`)).json()).toMatchObject({ status: 400, code })
  })

  it('a watch includes previous values on request', async () => {
    const base = await node.app.listen({ host: '127.0.0.1', port: 0 })
    const response = await fetch(`${base}/v1/watch?prefix=k/&after=${at}&previous`)
    let text = ''
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk).toString()
      if (text.includes('"reset"')) break
    }
    expect(text).toContain(`{"key":"k/b","value":null,"version":0,"revision":${at + 1},"previous":1.0}`)
    expect(text).toContain(`{"key":"k/e","value":5,"version":0,"revision":${at + 1},"previous":null}`)
  })
})
