import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Database, Value } from '../../client/index.ts'
import { KeyvDecree } from '../../client/keyv.ts'
import { openLocal } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { limits } from '../../lang/limits.ts'
import { base64, type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'

// Checks that values at the maximum nesting depth can be read and written through every interface.

vi.mock('../../client/console/cluster/feed.ts', async () => ({
  outage: (await import('@preact/signals')).signal(null),
}))

type Entries = Readonly<Record<string, Value>>

function nested(levels: number, wrap: (inner: Value) => Value, innermost: Value = 1): Value {
  return levels === 0 ? innermost : wrap(nested(levels - 1, wrap, innermost))
}

const ENTRIES: Entries = {
  'd/a': 1,
  'd/empty-list': nested(limits.valueNestingMax, (inner) => [inner], []),
  'd/empty-map': nested(limits.valueNestingMax, (inner) => ({ inner }), {}),
  'd/list': nested(limits.valueNestingMax, (inner) => [inner]),
  'd/m': 'between',
  'd/map': nested(limits.valueNestingMax, (inner) => ({ inner })),
  'd/shallower': nested(limits.valueNestingMax - 1, (inner) => [inner]),
  'd/z': [2],
}
const KEYS = Object.keys(ENTRIES)
const PAIRS = Object.entries(ENTRIES)
const HOUR = { ttlMs: 3_600_000 }
const ANYTHING = { '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value }) } } as const
const RANGE = { key: base64('d/'), range_end: base64('d0') }

let node: NodeWithFrontends
let db: Database
let directory: string
let backup: string

const fill = () => Promise.all(PAIRS.map(([key, value]) => db.put(key, value)))
const stored = async (store = db) => Object.fromEntries(await store.getMany(KEYS))

beforeAll(async () => {
  node = await startWithFrontends()
  db = node.db
  directory = mkdtempSync(join(tmpdir(), 'decree-deep-'))
  backup = join(directory, 'backup.gz')
  await fill()
  await node.admin.backup(backup)
})

afterAll(async () => {
  await node.stop()
  rmSync(directory, { recursive: true })
})

beforeEach(() => db.run('delete scan "";'))

async function eachKey(read: (key: string) => Promise<unknown>) {
  return Object.fromEntries(await Promise.all(KEYS.map(async (key) => [key, await read(key)])))
}

async function collect(entries: AsyncIterable<KeyValue> | Iterable<KeyValue>, prefix = '') {
  const found: Record<string, unknown> = {}
  for await (const { key, value } of entries) found[prefix + key] = value
  return found
}

interface KeyValue {
  readonly key: string
  readonly value: unknown
}

async function client(args: readonly string[], input = ''): Promise<string> {
  const { status, stdout, stderr } = await runClient(args, input)
  expect(status, stderr).toBe(0)
  return stdout
}

const atNode = (...args: readonly string[]) => ['--server-ip', node.address, ...args]
const fromLines = (text: string) =>
  collect(
    text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  )
const httpGet = async (url: string) => (await node.http.inject(url)).json()

/** Sends a request to the etcd JSON API, and returns the key-value pairs found anywhere in the response. */
async function etcd(path: string, request: object) {
  const text = JSON.stringify(await node.etcd(path, request))
  const decode = (encoded = '') => Buffer.from(encoded, 'base64').toString()
  const entries = Array.from(text.matchAll(/"key":"([^"]*)"[^}]*"value":"([^"]*)"/g), ([, key, value]) => ({
    key: decode(key),
    value: /^[[{\d]/.test(decode(value)) ? JSON.parse(decode(value)) : decode(value),
  }))
  expect(entries, text).not.toEqual([])
  return collect(entries)
}

const txn = (...success: readonly object[]) => etcd('kv/txn', { success })

/**
 * Imports a web console module at run time. A typed import is not possible, because the console is compiled against
 * browser type definitions.
 */
async function consoleModule<Module>(name: string): Promise<Module> {
  vi.stubGlobal('sessionStorage', { getItem: () => null })
  vi.stubGlobal('fetch', async (path: string, request: { method: 'POST'; headers: Record<string, string> }) => {
    const { body, statusCode } = await node.http.inject({ ...request, url: `/${path}` })
    return new Response(body, { status: statusCode })
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  return (await vi.importActual(`../../client/console/keys/${name}.ts`)) as Module
}

interface ConsoleEntries {
  readEntry(key: string): Promise<{ readonly json: string }>
  writeEntry(key: string, json: string, revision: null): Promise<unknown>
}

const READS: Readonly<Record<string, () => Promise<unknown>>> = {
  get: () => eachKey((key) => db.get(key)),
  scan: () => collect(db.scan('d/')),
  'scan in reverse': () => collect(db.scan('d/', { reverse: true })),
  'get in a transaction': () => db.transact((tx) => eachKey((key) => tx.get(key))),
  'scan in a transaction': () => db.transact((tx) => collect(tx.scan('d/'))),
  'scan of a collection': () => collect(db.collection('d/', ANYTHING).scan(), 'd/'),
  watch: async () => {
    // The first batch may predate the latest writes, so keep reading until the watch has caught up.
    const found: Record<string, unknown> = {}
    const now = await db.revision()
    for await (const { changes, revision } of db.watch('d/', { after: 0 })) {
      Object.assign(found, await collect(changes))
      if (revision >= now) return found
    }
    return null
  },
  'Keyv get': () => eachKey((key) => new KeyvDecree(db, { prefix: '' }).get(key)),
  'HTTP GET': () => eachKey(async (key) => (await httpGet(`/v1/kv/${key}`)).value),
  'HTTP list': async () => collect((await httpGet('/v1/kv?prefix=d/')).entries),
  'HTTP list with a delimiter': async () => collect((await httpGet('/v1/kv?prefix=d/&delimiter=/')).entries),
  console: async () => {
    const { readEntry } = await consoleModule<ConsoleEntries>('entries')
    return eachKey(async (key) => JSON.parse((await readEntry(key)).json))
  },
  'etcd get': () => eachKey(async (key) => (await etcd('kv/range', { key: base64(key) }))[key]),
  'etcd range': () => etcd('kv/range', RANGE),
  'etcd get in a transaction': () => txn(...KEYS.map((key) => ({ request_range: { key: base64(key) } }))),
  'etcd range after a put in the same transaction': async () => {
    await db.put('d/m', 'old')
    return txn({ request_put: { key: base64('d/m'), value: base64('between') } }, { request_range: RANGE })
  },
  'etcd range after puts that keep the values': () =>
    txn(...KEYS.map((key) => ({ request_put: { key: base64(key), ignore_value: true } })), { request_range: RANGE }),
  'etcd put with prev_kv': () => txn(...KEYS.map((key) => ({ request_put: { key: base64(key), prev_kv: true } }))),
  'etcd delete with prev_kv': () =>
    eachKey(async (key) => (await etcd('kv/deleterange', { key: base64(key), prev_kv: true }))[key]),
  'etcd delete of a range with prev_kv': () => etcd('kv/deleterange', { ...RANGE, prev_kv: true }),
  export: async () => fromLines(await client(atNode('export', 'd/'))),
  'export from a backup': async () => fromLines(await client(['export', 'd/', '--from', backup])),
  'restore and copy': async () => {
    const restored = join(directory, 'restored')
    const copied = join(directory, 'copied')
    await client(['restore', backup, '--directory', restored])
    await client(['copy', restored, copied])
    await using copy = await openLocal({ directory: copied })
    return await stored(copy)
  },
}

const putAll = (options?: { readonly ttlMs: number | null }) =>
  db.transact((tx) => {
    for (const [key, value] of PAIRS) tx.put(key, value, options)
  })

const WRITES: Readonly<Record<string, () => Promise<unknown>>> = {
  touch: () => fill().then(() => eachKey(async (key) => expect(await db.touch(key, HOUR.ttlMs)).toBe(true))),
  change: () => fill().then(() => eachKey((key) => db.change(key, (old) => old))),
  transact: () => putAll(),
  'transact with expiry': () => putAll(HOUR),
  'transact without expiry': () => putAll({ ttlMs: null }),
  'put of a collection': () => eachKey((key) => db.collection('d/', ANYTHING).put(key.slice(2), ENTRIES[key])),
  load: () => db.load(PAIRS),
  'load with expiry and progress': () => db.load(PAIRS, { ...HOUR, progressKey: 'progress' }),
  'Keyv setMany': () => new KeyvDecree(db, { prefix: '' }).setMany(PAIRS.map(([key, value]) => ({ key, value }))),
  'HTTP PUT': () =>
    eachKey((key) => node.http.inject({ method: 'PUT', url: `/v1/kv/${key}`, body: JSON.stringify(ENTRIES[key]) })),
  console: async () => {
    const { writeEntry } = await consoleModule<ConsoleEntries>('entries')
    await eachKey((key) => writeEntry(key, JSON.stringify(ENTRIES[key]), null))
  },
  import: () => client(atNode('import', '-'), PAIRS.map(([key, value]) => JSON.stringify({ key, value })).join('\n')),
  'restore of a prefix': () => node.admin.restorePrefix(backup, 'd/'),
  'exact restore of a prefix': async () => {
    await Promise.all(['d/a', 'd/list', 'd/added'].map((key) => db.put(key, ENTRIES['d/map']!)))
    await node.admin.restorePrefix(backup, 'd/', { exact: true })
    expect(await db.has('d/added')).toBe(false)
  },
}

describe('values at the maximum nesting depth', () => {
  test.each(Object.entries(READS))('are read by %s', async (_, read) => {
    await fill()
    expect(await read()).toEqual(ENTRIES)
  })

  test.each(Object.entries(WRITES))('are written by %s', async (_, write) => {
    await write()
    expect(await stored()).toEqual(ENTRIES)
  })

  test('are deleted with their prefix', async () => {
    await fill()
    await client(atNode('delete', 'd/', '--yes'))
    expect(await stored()).toEqual({})
  })

  test("are listed in the console's tree and table", async () => {
    await fill()
    type Functions<Name extends string, Result> = Record<Name, (...args: unknown[]) => Promise<Result>>
    const { find } = await consoleModule<Functions<'find', { items: { name: string }[] }>>('find')
    type Pages = AsyncIterator<unknown, { rows: { key: string }[] }>
    const { readPage } = await consoleModule<{ readPage: (...args: unknown[]) => Pages }>('rows')
    const { items } = await find({ prefix: 'd/', text: '', separator: '/' }, { after: null, from: null })
    expect(items.map(({ name }) => name)).toEqual(KEYS)
    const rows = KEYS.map((key) => ({ key, size: expect.any(Number) }))
    expect(await readPage('d/', '', null).next()).toMatchObject({ done: true, value: { rows } })
  })

  test('can be read alongside an empty string without altering it', async () => {
    await fill()
    await db.put('d/m', '')
    expect(await collect(db.scan('d/'))).toEqual({ ...ENTRIES, 'd/m': '' })
    expect(await collect((await httpGet('/v1/kv?prefix=d/')).entries)).toEqual({ ...ENTRIES, 'd/m': '' })
    const { readEntry } = await consoleModule<ConsoleEntries>('entries')
    expect(await readEntry('d/m')).toMatchObject({ json: '""' })
  })

  test('can be the value of an etcd leader', async () => {
    await db.put('d/map', ENTRIES['d/map']!)
    expect(await etcd('election/leader', { name: base64('d') })).toEqual({ 'd/map': ENTRIES['d/map'] })
  })

  test('are written a thousand at a time by one transaction', async () => {
    await db.transact((tx) => {
      for (let n = 0; n < 1_000; n++) tx.put(`many/${n}`, ENTRIES['d/list']!)
    })
    expect(Object.values(await collect(db.scan('many/')))).toEqual(Array(1_000).fill(ENTRIES['d/list']))
  })
})

describe.each(['1', '[]', '{}'])('the nesting limit counts only the lists around %s', (innermost) => {
  const deepest = '['.repeat(limits.valueNestingMax) + innermost + ']'.repeat(limits.valueNestingMax)
  const httpPut = async (body: string) => {
    const response = await node.http.inject({ method: 'PUT', url: '/v1/kv/k', body })
    if (response.statusCode >= 400) throw new Error(response.body)
  }

  test.each([
    ['a program', (json: string) => db.run(`put "k" ${json};`), 'valueNestingMax'],
    ['the library', (json: string) => db.put('k', JSON.parse(json)), 'nested deeper than 31'],
    ['HTTP', httpPut, 'nested deeper than 31'],
  ])('in %s', async (_, put, message) => {
    await put(deepest)
    await expect(put(`[${deepest}]`)).rejects.toThrow(message)
    expect(await db.get('k')).toEqual(JSON.parse(deepest))
  })
})
