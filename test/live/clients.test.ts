import { PassThrough } from 'node:stream'
import { expect, it, onTestFinished, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import { clientCommand } from '../../client/cli/command.ts'
import { createApp } from '../../client/frontends/http/app.ts'
import { openLocal, startCluster } from '../../client/local.ts'
import { startServer } from '../../client/server.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { connect } from '../support/patience.ts'
import { statusOf } from '../support/status.ts'
import { EVENTUALLY, follow } from './follow.ts'

it('reports an outage and its end, without repeating the result', async () => {
  await using cluster = await startCluster()
  const db = await cluster.connect()
  const onStatus = vi.fn()
  const query = follow(db.live('return get "k";', {}, { onStatus }))
  await query.reaches(null)
  for (const node of cluster.nodes) node.isolate()
  await expect.poll(() => onStatus.mock.lastCall, EVENTUALLY).toMatchObject(['stale', { code: 'unreachable' }])
  for (const node of cluster.nodes) node.heal()
  await expect.poll(() => onStatus.mock.lastCall, EVENTUALLY).toEqual(['current'])
  await db.put('k', 1)
  await query.reaches(1)
  expect(query.values).toEqual([null, 1])
})

it('frees a subscription however it ends', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const db = await cluster.connect()
  const expectOpen = (count: number) =>
    expect.poll(async () => (await cluster.nodes[0]!.status())?.held.watches, EVENTUALLY).toBe(count)
  const abort = new AbortController()
  const onStatus = () => {
    throw new Error('a mistake')
  }
  const [left, cancelled, thrown, closed] = [{}, { signal: abort.signal }, { onStatus }, {}].map((options) =>
    follow(db.live('return 1;', {}, options)),
  )
  expect(await thrown!.ended).toMatchObject({ message: 'a mistake' })
  await expectOpen(3)
  await left!.stop()
  abort.abort()
  expect([await left!.ended, await cancelled!.ended]).toMatchObject([undefined, { code: 'cancelled' }])
  await expectOpen(1)
  await db.close()
  for (const { ended } of [closed!, follow(db.live('return 1;'))]) expect(await ended).toMatchObject({ code: 'closed' })
  await expectOpen(0)
})

it('repeats the queries that use now() or owned()', async () => {
  await using db = await openLocal()
  await db.put('lease', 1)
  const clock = follow(db.live('return now();'))
  const owned = follow(db.live('return owned("lease");'))
  await owned.reaches([])
  await db.put('member', 1, { owner: 'lease' })
  await owned.reaches(['member'])
  await expect.poll(() => clock.values.length, EVENTUALLY).toBeGreaterThan(1)
})

it('limits the subscriptions of a connection, and keeps only the newest unread result', async () => {
  await using db = await openLocal()
  const results = db.live('return get "k";')
  const [unread] = Array.from({ length: 9_999 }, () => results[Symbol.asyncIterator]())
  const last = follow(results)
  expect(await follow(results).ended).toMatchObject({ code: 'limit_exceeded' })
  await last.reaches(null)
  await db.put('k', 1)
  await last.reaches(1)
  expect((await unread!.next()).value.value).toBe(1)
})

async function startNode() {
  const [address = ''] = await freeAddresses(1)
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const server = await startServer({ myIp: address, nodeIps: address, memory: true, log })
  const db = await connect({ servers: address })
  onTestFinished(() => db.close().then(() => server.stop()))
  await administer(address).modules.deploy('module m; export program share(k: string) { return 6 / (get k ?? 1); }')
  return { address, log, server, db }
}

it('sends large subscriptions in separate messages', async () => {
  const { db } = await startNode()
  const queries = Array.from({ length: 9 }, () => follow(db.live('return $s != "";', { s: 's'.repeat(1_000_000) })))
  for (const query of queries) await query.reaches(true)
})

it('serves results, failures and outages as server-sent events', async () => {
  const { address, log, server, db } = await startNode()
  const options = { address: '127.0.0.1:0', tls: null, origins: [], connectionsMax: 10, version: '1' }
  const app = await createApp({ ...options, servers: [address] }, log)
  onTestFinished(() => app.close())
  const base = await app.listen({ host: '127.0.0.1', port: 0 })
  const open = async (path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(base + path, { method: 'POST', headers, body: JSON.stringify(body) })
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''
    const receives = async (part: string) => {
      while (!text.includes(part)) text += (await reader.read()).value ?? expect.unreachable(text)
    }
    return { status: response.status, receives, close: () => reader.cancel() }
  }
  expect((await open('/v1/live', { program: 'put "k" 1;' })).status).toBe(400)
  const stored = await open('/v1/live/m.share', { k: 'k' })
  const left = await open('/v1/live', { program: 'abort get $k;', parameters: { k: 'k' } })
  await stored.receives('data: {"status":"committed","value":6}\n\n')
  await db.put('k', 0)
  await stored.receives('event: problem')
  await left.receives('data: {"status":"aborted","value":0}\n\n')
  await left.close()
  await expect.poll(async () => (await statusOf(address)).held?.watches, EVENTUALLY).toBe(0)
  const stranded = await open('/v1/live', { program: 'return 1;' })
  await server.stop()
  await stranded.receives('event: stale')
  await stranded.close()
})

it('call --live prints each result until the program fails', async () => {
  const { address, db } = await startNode()
  const streams = { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() }
  let output = ''
  streams.stdout.on('data', (data) => (output += data))
  const status = clientCommand(['--server-ip', address, '--json', 'call', '--live', 'm.share', 'k=7'], streams)
  await expect.poll(() => output, EVENTUALLY).toBe('{"status":"committed","value":6}\n')
  await db.put('7', 2)
  await expect.poll(() => output, EVENTUALLY).toContain('"value":3}\n')
  await db.put('7', 0)
  expect(await status).toBe(1)
  expect(output).toContain('division_by_zero')
})
