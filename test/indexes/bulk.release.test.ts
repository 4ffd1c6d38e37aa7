import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { status as grpcStatus } from '@grpc/grpc-js'
import { afterEach, beforeAll, expect, it } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { base64, type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { checkEntries, keysIn, READY, rowsOf, SHOP, tags, user, users } from './shop.ts'

/** More upkeep than one transaction allows, even for a deletion. */
const HEAVY = users(12, () => ({ tags: tags(900) }))

let node: NodeWithFrontends
let file: string
beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-indexes-'))
  file = join(directory, 'backup.gz')
  node = await startWithFrontends({ historyTime: '300s' })
  await node.admin.modules.deploy(SHOP)
  return () => node.stop().then(() => rmSync(directory, { recursive: true }))
})

const client = (args: readonly string[], input?: string) => runClient(['--server-ip', node.address, ...args], input)
const check = async () => expect(checkEntries(await rowsOf([node.address]))).toEqual(READY)
const contents = () => keysIn(node.db.scan('user/')).then((keys) => node.db.getMany(keys))

afterEach(async () => {
  await check()
  for (const prefix of ['user/', 'seat/', 'migration/']) await client(['delete', prefix, '--yes'])
})

it('load, migrate, delete and a prefix restore split their batches for records with many entries', async () => {
  const { db, admin } = node
  await expect(db.run('for k, v in $all { put k v; }', { all: HEAVY })).rejects.toMatchObject({
    code: 'limit_exceeded',
  })
  expect(await db.load(HEAVY, { progressKey: 'progress' })).toMatchObject({ stored: 12 })
  const older = 'module older; export program p(name: string, value: any) { put name merge(value, {age: 99}); }'
  expect(await admin.migrate('user/', older)).toMatchObject({ keys: 12 })
  await admin.backup(file)
  await expect(db.run('delete scan "user/";')).rejects.toMatchObject({ code: 'limit_exceeded' })
  expect(await client(['delete', 'user/', '--yes'])).toMatchObject({ status: 0 })
  expect(await db.count('user/')).toBe(0)
  expect(await admin.restorePrefix(file, 'user/')).toMatchObject({ written: 12 })
})

it('load names the entry that an index rejects, or skips it', async () => {
  const entries = [
    ...users(3),
    ['user/o/twin', user('m1')],
    ['user/o/many', user('many', { tags: tags(1_001) })],
  ] as const
  await expect(node.db.load(entries)).rejects.toMatchObject({
    code: 'duplicate',
    subject: 'shop.byEmail',
    indexHash: expect.any(String),
    message: expect.stringMatching(/^entry 4, "user\/o\/twin": .* "user\/o\/u1001" in the unique index shop.byEmail$/),
  })
  const rejected: unknown[] = []
  const loaded = await node.db.load(entries, { onRejected: ({ subject }, [key]) => rejected.push([key, subject]) })
  expect(loaded).toMatchObject({ stored: 3, rejected: 2 })
  expect(rejected).toEqual([
    ['user/o/twin', 'shop.byEmail'],
    ['user/o/many', 'indexEntriesMax'],
  ])
})

it('import reports the line of a duplicate, stores the other lines, and fails', async () => {
  const entries = [['user/o/first', user('m1')], ...HEAVY]
  const lines = entries.map(([key, value]) => `${JSON.stringify({ key, value })}\n`)
  const { status, stdout, stderr } = await client(['import', '-'], lines.join(''))
  expect(stderr).toMatch(/:3: "user\/o\/u1001" would have the same value as "user\/o\/first"/)
  expect([status, stdout]).toEqual([1, expect.stringMatching(/imported 12 entries.*1 line was rejected/)])
})

it('a migration stops at the key that would be a duplicate', async () => {
  await node.db.load(users(5))
  const same = 'module same; export program p(name: string, value: any) { put name merge(value, {email: "m0"}); }'
  await expect(node.admin.migrate('user/', same)).rejects.toMatchObject({ code: 'duplicate', subject: 'user/o/u1001' })
})

it('a prefix restore moves unique values back, in whichever order the records have passed them on', async () => {
  const { db, admin } = node
  await db.load(users(8))
  await db.put('lease', 1)
  await db.put('user/o/u1005', user('m5'), { owner: 'lease' })
  await admin.backup(file)
  const saved = await contents()
  for (const chain of [
    [0, 1, 2, 3],
    [7, 6, 5, 4],
  ]) {
    for (const [step, n] of chain.entries())
      await db.put(`user/o/u${1_000 + n}`, user(step === 0 ? `new ${n}` : `m${chain[step - 1]}`))
  }
  await db.put('user/o/z', user('m3'))
  expect(await client(['restore', file, 'user/', '--exact'])).toMatchObject({ status: 0 })
  expect(await contents()).toEqual(saved)
})

it('a prefix restore reports the records whose unique values are taken, and restores the others', async () => {
  const { db, admin } = node
  await db.load(users(4))
  await admin.backup(file)
  await db.run('delete scan "user/";')
  await db.put('user/elsewhere/a', user('m2'))
  const { status, stdout } = await client(['restore', file, 'user/o/'])
  expect(stdout).toMatch(/^3 entries .*Z; 1 entry rejected by an index\n {2}"user\/o\/u1002" .* "user\/elsewhere\/a"/)
  expect(status).toBe(5)

  // The rejected record does not keep two others from swapping their values back.
  await db.run('delete "user/o/u1000"; put "user/o/u1001" $a; put "user/o/u1000" $b;', { a: user('m0'), b: user('m1') })
  const { rejected = [], concurrent } = await admin.restorePrefix(file, 'user/o/', { exact: true })
  expect(rejected.map(({ key }) => key)).toEqual(['user/o/u1002'])
  expect(concurrent).toBe(0)
})

it('HTTP responds to a duplicate with 409, as its description says', async () => {
  await node.db.put('user/o/a', user('taken'))
  const value = user('taken')
  for (const [method, url, payload] of [
    ['PUT', '/v1/kv/user/o/b', value],
    ['POST', '/v1/run', { program: 'put "user/o/b" $value;', parameters: { value } }],
  ] as const) {
    const response = await node.http.inject({ method, url, payload })
    expect(response.statusCode).toBe(409)
    expect(response.json()).toMatchObject({ code: 'duplicate', subject: 'shop.byEmail', retryable: false })
  }
  expect(node.http.swagger()).toHaveProperty(['paths', '/v1/run', 'post', 'responses', '409'])
})

it('the etcd port maintains indexes, explains their rejections, and shows none of their keys', async () => {
  const put = (key: string) => node.etcd('kv/put', { key: base64(key), value: base64('v') })
  const { revision } = await node.db.put('seat/a/first', 'v')
  await put('seat/a/ann')
  const message = expect.stringMatching(/"seat\/b\/ann" .* in the unique index shop.byName$/)
  expect(await put('seat/b/ann')).toMatchObject({ code: grpcStatus.ALREADY_EXISTS, message })
  const success = [{ request_put: { key: base64('seat/b/ann') } }, { request_put: { key: base64('seat/b/ben') } }]
  expect(await node.etcd('kv/txn', { success })).toMatchObject({ code: grpcStatus.ALREADY_EXISTS, message })
  expect(await put(`seat/a/${'n'.repeat(800)}`)).toMatchObject({
    code: grpcStatus.INVALID_ARGUMENT,
    message: expect.stringContaining('indexedBytesMax'),
  })

  const visible = await keysIn(node.db.scan(''))
  expect(visible.filter((key) => key.startsWith('\0'))).toEqual([])
  const all = { key: base64('\0'), range_end: base64('\0') }
  expect(await node.etcd('kv/range', all)).toMatchObject({ kvs: visible.map((key) => ({ key: base64(key) })) })
  expect(await node.etcd('kv/deleterange', all)).toMatchObject({ deleted: String(visible.length) })
  expect(await keysIn(node.db.scan('', { at: revision }))).toEqual(visible.filter((key) => key !== 'seat/a/ann'))
})
