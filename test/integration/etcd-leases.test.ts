import { afterAll, beforeAll, expect, it } from 'vitest'
import { leaseKey } from '../../client/frontends/etcd/keys.ts'
import { serveEtcd } from '../../client/frontends/etcd/server.ts'
import type { Database } from '../../client/index.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { startFreshNode } from '../conformance/fresh-node.ts'
import { connect } from '../support/patience.ts'
import { statusOf } from '../support/status.ts'

const SILENT = { info: () => {}, warn: () => {}, error: () => {} }

let address: string
let nodeAddress: string
let db: Database
let stop: () => Promise<void>

beforeAll(async () => {
  const node = await startFreshNode()
  nodeAddress = node.address
  address = await freeAddress()
  const options = { address, servers: [node.address], tls: null, origins: [], connectionsMax: 100, version: '1' }
  const close = await serveEtcd(options, SILENT, node.accept)
  db = await connect({ servers: [node.address] })
  stop = async () => {
    await db.close()
    await close()
    await node.stop()
  }
})

afterAll(() => stop?.())

async function leaseRequest(method: string, request: object): Promise<unknown> {
  const init = { method: 'POST', headers: { connection: 'close' }, body: JSON.stringify(request) }
  return (await fetch(`http://${address}/v3/lease/${method}`, init)).json()
}

it('a lease can be inspected and revoked even if its keys do not fit in one result or decree', async () => {
  const keys = Array.from({ length: 5_000 }, (_, n) => String(n).padStart(800, '0'))
  await leaseRequest('grant', { ID: 1, TTL: 600 })
  for (let from = 0; from < keys.length; from += 500) {
    const parameters = { keys: keys.slice(from, from + 500), lease: leaseKey(1n) }
    await db.run('for key in $keys { put (key) 1 ttl $lease; }', parameters)
  }
  expect(await leaseRequest('timetolive', { ID: 1 })).toMatchObject({ grantedTTL: '600' })
  const encoded = keys.map((key) => Buffer.from(key).toString('base64'))
  expect(await leaseRequest('timetolive', { ID: 1, keys: true })).toMatchObject({ keys: encoded })
  expect(await leaseRequest('revoke', { ID: 1 })).toEqual({ header: expect.anything() })
  expect((await db.run('return scan "" limit 1;')).value).toEqual([])
})

it("a lease can have etcd's maximum TTL", async () => {
  expect(await leaseRequest('grant', { ID: 1, TTL: 9_000_000_001 })).toMatchObject({
    error: 'etcdserver: too large lease TTL',
  })
  expect(await leaseRequest('grant', { ID: 1, TTL: 9_000_000_000 })).toMatchObject({ TTL: '9000000000' })
  expect(await leaseRequest('keepalive', { ID: 1 })).toMatchObject({ result: { TTL: '9000000000' } })
  expect(await leaseRequest('timetolive', { ID: 1 })).toMatchObject({ TTL: expect.stringMatching(/^89999999\d\d$/) })
  await leaseRequest('revoke', { ID: 1 })
})

it('the renewals on one stream share decrees, and are answered in order', async () => {
  const ids = Array.from({ length: 600 }, (_, n) => n + 1)
  const keys = ids.map((id) => leaseKey(BigInt(id)))
  await db.run('for key in $keys { put (key) 600 ttl 600000; }', { keys })
  const slots = async () => (await statusOf(nodeAddress)).applied
  const before = await slots()
  const body = ids.map((ID) => JSON.stringify({ ID })).join('\n')
  const init = { method: 'POST', headers: { connection: 'close' }, body }
  const lines = (await (await fetch(`http://${address}/v3/lease/keepalive`, init)).text()).trim().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toMatchObject(
    ids.map((id) => ({ result: { ID: `${id}`, TTL: '600' } })),
  )
  expect((await slots()) - before).toBeLessThan(ids.length / 2)
  await db.run('for key in $keys { delete (key); }', { keys })
})

it('leases are listed in expiry order, even if listing them takes several scans', async () => {
  const ids = Array.from({ length: 4_500 }, (_, n) => BigInt(4_500 - n))
  for (let from = 0; from < ids.length; from += 500) {
    const leases = ids.slice(from, from + 500).map((id, n) => [leaseKey(id), 600 + from + n])
    await db.run('for key, seconds in $leases { put (key) seconds ttl seconds * 1000; }', { leases })
  }
  await db.run('put "etcd/lease/other" 1;')
  expect(await leaseRequest('leases', {})).toMatchObject({ leases: ids.map((id) => ({ ID: String(id) })) })
})
