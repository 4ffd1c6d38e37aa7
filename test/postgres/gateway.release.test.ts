import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { credentials } from '@grpc/grpc-js'
import { Etcd3 } from 'etcd3'
import { Client } from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { leaderCallCounter } from '../../client/admin/background.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { TestAuthority } from '../support/certificates.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { expireBehindBacklog } from '../support/expiry-backlog.ts'
import { fetch } from '../support/openapi.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

const CLIENT = fileURLToPath(new URL('../../dist/client/main.js', import.meta.url))

let server: PostgresServer
let directory: string
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-gateway-'))
  server = await PostgresServer.start()
})
afterAll(async () => {
  await server.stop()
  rmSync(directory, { recursive: true })
})

function client(address: string, ...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [CLIENT, '--server-ip', address, ...args], {
    encoding: 'utf8',
  })
  return { status, said: `${stdout}${stderr}` }
}

test('a server on PostgreSQL serves HTTP, metrics and access tokens, and has no members', async () => {
  const [http = '', metrics = ''] = await freeAddresses(2)
  await using gateways = ProcessCluster.gateways(await freeAddresses(1), server.url(), [
    '--http',
    http,
    '--metrics',
    metrics,
  ])
  await using more = ProcessCluster.gateways(await freeAddresses(1), server.url())
  const [address = '', other = ''] = [...gateways.addresses, ...more.addresses]
  const output = () => gateways.output(address)
  await waitFor('the server', () => output().includes('listening') && output().includes('serving HTTP'))
  const url = `http://${http}/v1/kv/greeting`
  const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '"hello"' }
  await waitFor('HTTP', async () => (await fetch(url, put)).ok)
  expect(await (await fetch(url)).json()).toMatchObject({ value: 'hello' })
  expect((await fetch(`http://${metrics}/readyz`)).status).toBe(200)
  // Poll, because the key count in the status lags slightly behind writes.
  await waitFor('the status', () => {
    const { status, said } = client(address, 'status')
    return status === 0 && / keys .*\n\S+ \S+ +leader +0 +1 /.test(said)
  })
  const command = async (line: string) => (await runClient(['--server-ip', address, ...line.split(' ')])).stdout
  await command('put guest ann --ttl 1h')
  expect([await command('get guest'), await command('scan g')]).toEqual(['ann', 'greeting\thello\nguest\tann\n'])
  expect(client(address, 'handoff').said).toContain('this server keeps its data in PostgreSQL and has no members.')
  expect(client(address, 'backup', join(directory, 'backup')).status).toBe(0)
  const { said } = client(address, 'token', 'add', 'ops', '--admin')
  const [token = ''] = /decree_\S+/.exec(said) ?? []
  expect(token).not.toBe('')
  // The token must take effect both on a server that is already running and on a newly started one.
  await using others = ProcessCluster.gateways(await freeAddresses(1), server.url())
  for (const servers of [other, ...others.addresses]) {
    await using db = await connect({ servers, token })
    expect(await db.get('greeting')).toBe('hello')
    for (const args of [
      ['backup', join(directory, 'none')],
      ['-e', 'get "greeting";'],
    ]) {
      expect(client(servers, ...args).said).toMatch(/access token/)
    }
  }
})

test('an application can start a server on PostgreSQL, and stop it without leaking connections', async () => {
  server.query('CREATE DATABASE embedded')
  const [address = ''] = await freeAddresses(1)
  const options = { myIp: address, nodeIps: address, logLevel: 'silent' } as const
  const started = await startServer({ ...options, store: server.url('embedded') })
  const db = await connect({ servers: started.address })
  await db.put('k', 1)
  await db.close()
  await started.stop()
  expect(await started.ended).toEqual({ reason: 'stopped', message: '' })
  // PostgreSQL's backend processes exit shortly after their connections close.
  const connections = `SELECT count(*) FROM pg_stat_activity WHERE datname = 'embedded'`
  await waitFor('the database connections to close', () => server.query(connections) === '0')
  await expect(startServer({ ...options, store: server.url('nowhere') })).rejects.toMatchObject({
    code: 'invalid_argument',
    message: expect.stringMatching(/Create it first/),
  })
})

test('with TLS, clients need a certificate, and their sessions fail over to another server', async () => {
  server.query('CREATE DATABASE secure')
  const addresses = await freeAddresses(2)
  const [first = '', second = ''] = addresses
  const authority = await TestAuthority.create(directory, 'ca')
  const hosts = addresses.map((address) => address.slice(0, address.lastIndexOf(':')))
  const own = await authority.certify('server', { type: 'node', hosts })
  const alice = await authority.certify('alice', { type: 'client', name: 'alice' })
  const options = ['--tls-cert', own.cert, '--tls-key', own.key, '--tls-ca', own.ca]
  await using gateways = ProcessCluster.gateways(addresses, server.url('secure'), options)
  const tls = { ca: readFileSync(alice.ca), cert: readFileSync(alice.cert), key: readFileSync(alice.key) }
  await using db = await connect({ servers: addresses, tls })
  const add = 'put "n" (get "n" ?? 0) + 1;'
  await db.run(add)
  await gateways.kill(first)
  await db.run(add)
  gateways.start(first)
  await waitFor('the server', () => connect({ servers: first, tls }).then((other) => other.close().then(() => true)))
  await gateways.kill(second)
  await db.run(add)
  expect(await db.get('n')).toBe(3)
  await expect(connect({ servers: first, timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'not_allowed' })
})

test('bulk commands count the calls of all servers, so that an idle store is not taken for a busy one', async () => {
  server.query('CREATE DATABASE counted')
  await using gateways = ProcessCluster.gateways(await freeAddresses(2), server.url('counted'))
  await using first = await connect({ servers: gateways.addresses[0]! })
  await using second = await connect({ servers: gateways.addresses[1]! })
  const countCalls = leaderCallCounter({ servers: gateways.addresses, credentials: credentials.createInsecure() })
  // Each connection's first call follows its greeting, which is counted too.
  await Promise.all([first.get('k'), second.get('k')])
  const before = await countCalls()
  expect(before).not.toBeNull()
  await Promise.all([first.get('k'), second.get('k'), second.get('k')])
  expect(await countCalls()).toBe(before! + 3)
})

test("an etcd header's revision is never below those of the returned keys", async () => {
  server.query('CREATE DATABASE etcd')
  const [etcd = ''] = await freeAddresses(1)
  await using gateways = ProcessCluster.gateways(await freeAddresses(1), server.url('etcd'), ['--etcd', etcd])
  await waitFor('the server', () => gateways.output(gateways.addresses[0]!).includes("serving etcd's clients"))
  const client = new Etcd3({ hosts: etcd })
  await client.put('k').value('0')
  // An unfinished transaction on the store holds back the revision of reads.
  const older = new Client(server.url('etcd'))
  await older.connect()
  onTestFinished(() => older.end().finally(() => client.close()))
  await older.query('BEGIN; SELECT pg_current_xact_id() FROM decree.meta')
  const { header } = await client.put('k').value('1')
  const read = { request_range: { key: Buffer.from('k') } }
  const reads = [client.get('k').exec(), client.getAll().exec(), client.kv.txn({ success: [read] })]
  expect((await Promise.all(reads)).map((response) => response.header.revision)).toEqual(Array(3).fill(header.revision))
})

test('an etcd range of several pages does not include expired keys', async () => {
  const [address = '', etcd = ''] = await freeAddresses(2)
  server.query('CREATE DATABASE expiring')
  await using gateways = ProcessCluster.gateways([address], server.url('expiring'), ['--etcd', etcd])
  await waitFor('the server', () => gateways.output(address).includes('listening'))
  await using db = await connect(address)
  await db.run('for n in range(2100) { put key("a", n) "permanent"; }')
  await expireBehindBacklog(db, 5, 'put "code" "expiring" ttl ms;')
  const body = JSON.stringify({ key: btoa('a'), range_end: btoa('d'), count_only: true })
  const init = { method: 'POST', headers: { connection: 'close' }, body }
  const response = await waitFor('the etcd port', () => globalThis.fetch(`http://${etcd}/v3/kv/range`, init))
  expect(await response.json()).toMatchObject({ count: '2100' })
})
