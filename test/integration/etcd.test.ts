import { connect as connectHttp2 } from 'node:http2'
import { Etcd3, type IOptions } from 'etcd3'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { serveEtcd } from '../../client/frontends/etcd/server.ts'
import type { Database } from '../../client/index.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { startFreshNode } from '../conformance/fresh-node.ts'
import { connect } from '../support/patience.ts'

let address: string
let db: Database
let etcd: Etcd3
let stop: () => Promise<void>
const logged: string[] = []

function clientOf(options: Partial<IOptions> = {}): Etcd3 {
  const client = new Etcd3({ hosts: `http://${address}`, ...options })
  onTestFinished(() => client.close())
  return client
}

beforeAll(async () => {
  const node = await startFreshNode()
  address = await freeAddress()
  const log = (_: object, message: string) => void logged.push(message)
  const options = { address, servers: [node.address], tls: null, origins: [], connectionsMax: 100, version: '1' }
  const close = await serveEtcd(options, { info: log, warn: log, error: log }, node.accept)
  db = await connect({ servers: [node.address] })
  etcd = new Etcd3({ hosts: `http://${address}` })
  stop = async () => {
    etcd.close()
    await db.close()
    await close()
    await node.stop()
  }
})

afterAll(() => stop?.())

beforeEach(() => db.run('delete scan "";'))

/** Posts a request to the etcd JSON API, and returns the HTTP status and the parsed response body. */
async function postJson(path: string, request: object): Promise<{ readonly status: number; readonly body: unknown }> {
  const response = await fetch(`http://${address}${path}`, { method: 'POST', body: JSON.stringify(request) })
  return { status: response.status, body: await response.json() }
}

describe('etcd clients and Decree programs', () => {
  it('share keys and values', async () => {
    await etcd.put('text').value('ä')
    await etcd.put('bytes').value(Buffer.of(0, 255))
    await db.run('put "int" 5; put "map" {a: [1, 2.0]};')
    const { value } = await db.run('return [get "text", get "bytes"];')
    expect(value).toEqual(['ä', new Uint8Array([0, 255])])
    expect(await etcd.getAll().strings()).toMatchObject({ int: '5', map: '{"a":[1,2.0]}', text: 'ä' })
  })

  it('compare values in the form that etcd clients see', async () => {
    await db.run('put "int" 5; put "map" {a: 1}; put "text" "5";')
    await etcd.put('bytes').value(Buffer.of(0x35, 255))
    const holds = async (key: string, sign: '==' | '<' | '>' | '!=', value: string) =>
      (await etcd.if(key, 'Value', sign, value).commit()).succeeded
    expect(await holds('int', '==', '5')).toBe(true)
    expect(await holds('int', '!=', '5')).toBe(false)
    expect(await holds('map', '==', '{"a":1}')).toBe(true)
    expect(await holds('text', '==', '5')).toBe(true)
    expect(await holds('text', '==', '"5"')).toBe(false)
    expect(await holds('text', '<', '50')).toBe(true)
    expect(await holds('bytes', '>', '5')).toBe(true)
    expect(await holds('absent', '!=', '5')).toBe(false)
  })

  it('share leases: revoking a lease deletes the keys that a program attached to it', async () => {
    const lease = etcd.lease(500, { autoKeepAlive: false })
    await lease.put('by etcd').value('1')
    expect((await db.run('return entry("by etcd").owner;')).value).toMatch(/^etcd\/lease\//)
    await db.run('put "by a program" 1 ttl entry("by etcd").owner;')
    expect(await etcd.getAll().keys()).toEqual(['by a program', 'by etcd'])
    await lease.revoke()
    expect(await etcd.getAll().keys()).toEqual([])
  })
})

describe('unsupported etcd endpoints', () => {
  it.each([
    ['/v3/auth/user/add', { name: 'ann' }, 'client token'],
    ['/v3/cluster/member/add', {}, 'client member'],
    ['/v3/maintenance/snapshot', {}, 'client backup'],
    ['/v3/unknown', {}, 'docs/etcd.md'],
  ])("%s returns an error that points to Decree's alternative", async (path, request, instead) => {
    const { status, body } = await postJson(path, request)
    expect({ status, body }).toMatchObject({
      status: 501,
      body: { code: 12, message: expect.stringContaining(instead) },
    })
  })
})

it('the server is unaffected by a client that cancels its calls', async () => {
  const session = connectHttp2(`http://${address}`)
  onTestFinished(() => session.close())
  const message = Buffer.from('0000000003 0a0161'.replaceAll(' ', ''), 'hex')
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', ':path': '/etcdserverpb.KV/Range' }
  for (let n = 0; n < 200; n += 1) {
    const stream = session.request(headers)
    stream.on('error', () => undefined)
    stream.end(message)
    // Some streams are cancelled after the response has started.
    setImmediate(() => stream.close(8))
  }
  await etcd.put('a').value('1')
  expect(await etcd.get('a').string()).toBe('1')
  expect(logged).toEqual([])
})

it('one connection transfers several large values concurrently', async () => {
  const client = clientOf()
  const value = 'x'.repeat(1_500_000)
  const keys = Array.from({ length: 8 }, (_, n) => `large/${n}`)
  await Promise.all(keys.map((key) => client.put(key).value(value)))
  const found = await Promise.all(keys.map((key) => client.get(key).string()))
  expect(found.map((read) => read?.length)).toEqual(keys.map(() => value.length))
})
