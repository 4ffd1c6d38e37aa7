import { once } from 'node:events'
import { connect as connectHttp2, type OutgoingHttpHeaders, type Settings } from 'node:http2'
import { connect } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS } from '../../client/frontends/etcd/limits.ts'
import { LeaseKeepAliveRequest, RangeRequest, WatchRequest, WatchResponse } from '../../proto/gen/etcd.ts'
import { LeaderRequest, LeaderResponse } from '../../proto/gen/etcd-election.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { Http2Connection } from '../../proto/transport/http2/connection.ts'
import { OPENINGS } from '../../proto/transport/http2/frames.ts'
import { frameMessage, MessageReader } from '../../proto/transport/messages.ts'
import { EtcdNodes } from '../harness/systems/etcd.ts'
import { stopOnError } from '../support/commands.ts'
import { base64, type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'

let etcd: EtcdNodes
let decree: NodeWithFrontends

beforeAll(async () => {
  etcd = new EtcdNodes(await freeAddresses(1))
  for (const address of etcd.addresses) etcd.start(address)
  decree = await stopOnError(etcd, () => startWithFrontends({ historyTime: '300s' }))
  await etcd.leader()
})

afterAll(() => Promise.all([etcd?.stop(), decree?.stop()]))

const RANGE = '/etcdserverpb.KV/Range'
const WATCH = '/etcdserverpb.Watch/Watch'
const KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive'
const RANGE_REQUEST = RangeRequest.encode(RangeRequest.fromJSON({ key: base64('a') })).finish()
const metadata = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`m${n}`, 'x'.repeat(50_000)]))
const watchRequest = (key: string) =>
  WatchRequest.encode(WatchRequest.fromJSON({ create_request: { key: base64(key) } })).finish()

/**
 * Makes a raw gRPC call, sends the given messages, and half-closes the stream. In the result, `messages` collects the
 * responses, and `ended` resolves with the gRPC status code and status message.
 */
function grpc(
  address: string,
  path: string,
  sent: readonly Uint8Array[],
  more: OutgoingHttpHeaders = {},
  settings: Settings = {},
) {
  const session = connectHttp2(`http://${address}`, { settings, maxSendHeaderBlockLength: 2 ** 22 })
  onTestFinished(() => session.destroy())
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...more })
  stream.end(Buffer.concat(sent.map((message) => frameMessage(message))))
  const reader = new MessageReader()
  const messages: Buffer[] = []
  stream.on('data', (chunk: Buffer) => {
    reader.add(chunk)
    for (let next = reader.next(); next instanceof Buffer; next = reader.next()) messages.push(next)
  })
  const ended = new Promise<string>((resolve) => {
    const end = (headers: OutgoingHttpHeaders) => {
      if ('grpc-status' in headers) resolve(`${headers['grpc-status']} ${headers['grpc-message'] ?? ''}`.trim())
    }
    stream
      .on('response', end)
      .on('trailers', end)
      .on('error', ({ message }) => resolve(message))
  })
  return { messages, ended }
}

function post(address: string, path: string, body: object | string, headers = {}): Promise<Response> {
  const gone = new AbortController()
  onTestFinished(() => gone.abort())
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  return fetch(`http://${address}/v3/${path}`, { method: 'POST', body: text, headers, signal: gone.signal })
}

async function json(address: string, path: string, body: object | string): Promise<Record<string, unknown>> {
  const response = await post(address, path, body)
  return { status: response.status, ...((await response.json()) as object) }
}

async function firstLines({ body }: Response, count: number): Promise<unknown[]> {
  let text = ''
  for await (const chunk of body ?? []) {
    text += Buffer.from(chunk).toString()
    if (text.split('\n').length > count) break
  }
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

/** Queues a client for a lock or an election, and resolves once the client's key exists. */
async function enqueue(address: string, path: string, name: string) {
  const { ID } = await json(address, 'lease/grant', { TTL: 600 })
  const key = base64(`${name}/${BigInt(String(ID)).toString(16)}`)
  const response = json(address, path, { name: base64(name), lease: ID })
  await waitFor('the key', async () => (await json(address, 'kv/range', { key })).count === '1')
  return { key, response, revoke: () => json(address, 'lease/revoke', { ID }) }
}

describe.each(['etcd', 'Decree'])('%s', (system) => {
  const address = () => (system === 'etcd' ? (etcd.addresses[0] ?? '') : decree.etcdAddress)

  test('does not escape colons in error messages', async () => {
    expect(await grpc(address(), RANGE, [Buffer.of()]).ended).toBe('3 etcdserver: key is not provided')
  })

  test('rejects a malformed message', async () => {
    expect(await grpc(address(), RANGE, [Buffer.of(10, 200)]).ended).toMatch(/^13 grpc: error unmarshalling request/)
  })

  test("serves gRPC's health service", async () => {
    const [check, watch] = ['Check', 'Watch'].map((name) =>
      grpc(address(), `/grpc.health.v1.Health/${name}`, [Buffer.of()]),
    )
    for (const call of [check, watch])
      expect(await waitFor('the status', () => call?.messages[0])).toEqual(Buffer.of(8, 1))
    expect(await grpc(address(), '/grpc.health.v1.Health/Check', [Buffer.of(10, 1, 97)]).ended).toBe(
      '5 unknown service',
    )
  })

  test('serves a call with 150 KB of metadata', async () => {
    expect(await grpc(address(), RANGE, [RANGE_REQUEST], metadata(3)).ended).toBe('0')
  })

  test('serves a client whose HPACK table size is 0', async () => {
    expect(await grpc(address(), RANGE, [RANGE_REQUEST], {}, { headerTableSize: 0 }).ended).toBe('0')
  })

  test('serves a client whose :authority header is a list of endpoints', async () => {
    const socket = connect(portOf(address()), hostOf(address()))
    await once(socket, 'connect')
    socket.write(OPENINGS.client)
    const connection = new Http2Connection({})
    connection.attach(socket)
    onTestFinished(() => connection.close())
    const authority = `#initially=[http://${address()}]`
    const request = { ':method': 'POST', ':scheme': 'http', ':path': RANGE, ':authority': authority }
    const status = await new Promise((resolve) => {
      const stream = connection.open(
        { ...request, 'content-type': 'application/grpc' },
        {
          headers: (headers, isLast) => isLast && resolve(headers['grpc-status']),
          message: () => {},
          finished: () => {},
          misread: resolve,
          closed: resolve,
        },
      )
      stream.write(RANGE_REQUEST)
      stream.end()
    })
    expect(status).toBe('0')
  })

  test('continues a watch after the client has half-closed the stream', async () => {
    const { messages } = grpc(address(), WATCH, [watchRequest('half')])
    await waitFor('the watch', () => messages.length === 1)
    await json(address(), 'kv/put', { key: base64('half') })
    expect(WatchResponse.decode(await waitFor('the event', () => messages[1])).events).toHaveLength(1)
  })

  test('closes a keep-alive stream after the last response', async () => {
    const renewal = LeaseKeepAliveRequest.encode({ ID: 1n }).finish()
    const { messages, ended } = grpc(address(), KEEP_ALIVE, [renewal, renewal])
    expect(await ended).toBe('0')
    await waitFor('both responses', () => messages.length === 2)
  })

  test('serves every request in the body of a JSON stream', async () => {
    const body = ['YQ==', 'Yg=='].map((key) => JSON.stringify({ create_request: { key }, note: '"}' })).join('\n')
    const created = { result: { created: true } }
    expect(await firstLines(await post(address(), 'watch', body), 2)).toMatchObject([created, created])
  })

  test.each([
    '{',
    '[]',
    '{"key":"not base64!"}',
    '{"key":5}',
    '{"key":"YQ==","limit":"x"}',
    '{"key":"YQ==","sort_order":"UP"}',
    '{"key":"YQ==","keys_only":"false"}',
    '{"key":"YQ==","keys_only":"no"}',
    '{"key":"YQ==","limit":"18446744073709551617"}',
    '{"key":"YQ==","limit":true}',
  ])('rejects the JSON request %s', async (body) => {
    expect(await json(address(), 'kv/range', body)).toMatchObject({ status: 400, code: 3 })
  })

  test('rejects a long malformed key', async () => {
    const body = { key: `${'\n'.repeat(1_000_000)}!` }
    expect(await json(address(), 'kv/range', body)).toMatchObject({ status: 400, code: 3 })
  })

  test('rejects a malformed field within a transaction', async () => {
    const body = { success: [{ requestPut: { key: 'YQ==', value: 'plain text' } }] }
    expect(await json(address(), 'kv/txn', body)).toMatchObject({ status: 400, code: 3 })
  })

  test.each(['GET', 'DEACTIVATE'])('reports no alarm for %s', async (action) => {
    const { status, alarms } = await json(address(), 'maintenance/alarm', { action, alarm: 'NOSPACE', memberID: '1' })
    expect({ status, alarms }).toEqual({ status: 200, alarms: undefined })
  })

  test('reports every proclamation to an observer, and then the next leader', async () => {
    const first = await enqueue(address(), 'election/campaign', 'observed')
    const { leader } = await first.response
    const second = await enqueue(address(), 'election/campaign', 'observed')
    const request = LeaderRequest.encode({ name: Buffer.from('observed') }).finish()
    const { messages } = grpc(address(), '/v3electionpb.Election/Observe', [request])
    await waitFor('the first leader', () => messages.length === 1)
    await Promise.all(Array.from({ length: 20 }, () => json(address(), 'election/proclaim', { leader })))
    await first.revoke()
    await second.response
    const entries = () => messages.map((message) => LeaderResponse.decode(message).kv)
    await waitFor('the second leader', () => entries().at(-1)?.key.toString('base64') === second.key)
    expect(entries().map((kv) => Number(kv?.version))).toEqual([...Array.from({ length: 21 }, (_, n) => n + 1), 1])
  })

  test("attaches a leader's key to the lease specified in its proclamation", async () => {
    const { key, response } = await enqueue(address(), 'election/campaign', 'moved')
    const request = { leader: { ...((await response).leader as object), lease: '77' } }
    expect(await json(address(), 'election/proclaim', request)).toMatchObject({
      code: 2,
      message: 'etcdserver: requested lease not found',
    })
    await json(address(), 'lease/grant', { ID: '77', TTL: 600 })
    await json(address(), 'election/proclaim', request)
    expect(await json(address(), 'kv/range', { key })).toMatchObject({ kvs: [{ lease: '77' }] })
  })

  test('cancels a watch that starts at a negative revision', async () => {
    const response = await post(address(), 'watch', { create_request: { key: base64('a'), start_revision: -5 } })
    expect(await firstLines(response, 2)).toMatchObject([{ result: { created: true } }, { result: { canceled: true } }])
  })

  test('grants a lock in queue order, skipping a client that has lost its lease', async () => {
    const holder = await enqueue(address(), 'lock/lock', 'order')
    const loser = await enqueue(address(), 'lock/lock', 'order')
    const next = await enqueue(address(), 'lock/lock', 'order')
    await loser.revoke()
    const { header } = await holder.revoke()
    await loser.response
    const revisionOf = (of: unknown) => Number((of as { readonly revision: string }).revision)
    const granted = await next.response
    expect(granted.key).toBe(next.key)
    expect(revisionOf(granted.header)).toBeGreaterThanOrEqual(revisionOf(header))
  })
})

describe('Decree', () => {
  function openHttp2(address = decree.etcdAddress) {
    const session = connectHttp2(`http://${address}`, { maxSendHeaderBlockLength: 2 ** 22 })
    onTestFinished(() => session.destroy())
    return {
      session,
      request: (path: string, more = {}) => session.request({ ':method': 'POST', ':path': path, ...more }),
    }
  }

  test('serves the JSON API and the probes over HTTP/2', async () => {
    const { request } = openHttp2()
    const key = base64('h2')
    const value = base64('x'.repeat(200_000))
    let events = ''
    request('/v3/watch')
      .end(JSON.stringify({ create_request: { key } }))
      .on('data', (chunk) => {
        events += chunk
      })
    await waitFor('the watch', () => events.includes('created'))
    await readText(request('/v3/kv/put').end(JSON.stringify({ key, value })))
    await waitFor('the event', () => events.includes(value))
    expect(await readText(request('/v3/kv/range').end('{'))).toContain('malformed request')
    expect(await readText(request('/v3/auth/status').end())).toMatch(/^{"header":{[^}]*}}$/)
    expect(await readText(request('/version').end())).toBe('{"etcdserver":"3.5.24","etcdcluster":"3.5.0"}')
    expect(await readText(request('/readyz').end())).toBe('ok\n')
    decree.leaderlessMs.fill(1_000)
    onTestFinished(() => void decree.leaderlessMs.fill(0))
    const probes = ['/readyz', '/livez', '/health?serializable=true'].map((path) => readText(request(path).end()))
    expect(await Promise.all(probes)).toEqual(['failed\n', 'ok\n', '{"health":"true"}'])
  })

  test('rejects only the call whose metadata is too large, and logs each limit once', async () => {
    const { etcdAddress, etcdWarnings, stop } = await startWithFrontends()
    onTestFinished(stop)
    const { request } = openHttp2(etcdAddress)
    await expect(readText(request('/health', metadata(20)).end())).rejects.toThrow('ENHANCE_YOUR_CALM')
    await readText(request('/v3/kv/put').end(JSON.stringify({ key: base64('k'.repeat(2_000)) })))
    const sockets = Array.from({ length: 101 }, () => connect(portOf(etcdAddress), hostOf(etcdAddress)))
    await waitFor('dropped connections', () => sockets.filter(({ destroyed }) => destroyed).length === 3)
    for (const socket of sockets) socket.destroy()
    const reasons = [
      'headers that are too large',
      'a key, value or transaction is too large',
      '99 connections are open',
    ]
    expect(etcdWarnings).toEqual(reasons.map((why) => ({ why })))
  })

  test('announces a shutdown, finishes the calls in progress and ends the watches', async () => {
    const { etcdAddress, stop } = await startWithFrontends()
    const { session, request } = openHttp2(etcdAddress)
    const put = request('/v3/kv/put')
    await readText(request('/health').end())
    const watch = grpc(etcdAddress, WATCH, [watchRequest('w')])
    await waitFor('the watch', () => watch.messages.length === 1)
    const stopped = stop()
    await once(session, 'goaway')
    expect(await readText(put.end('{"key":"YQ=="}'))).toContain('"revision":"2"')
    expect(await watch.ended).toBe('14 etcdserver: server stopped')
    await stopped
  })

  test('reports revision 1 while it is empty, and revision 2 for the first write', async () => {
    const { etcdAddress, stop } = await startWithFrontends()
    onTestFinished(stop)
    expect(await json(etcdAddress, 'kv/range', { key: base64('a') })).toMatchObject({ header: { revision: '1' } })
    expect(await json(etcdAddress, 'kv/put', { key: base64('a') })).toMatchObject({ header: { revision: '2' } })
  })

  test.each([
    ['a key', ''],
    ['a range', 'unread0'],
  ])('rejects concurrent reads of %s when unread responses exceed the per-connection limit', async (_, end) => {
    using _limit = vi.spyOn(LIMITS as { connectionMbMax: number }, 'connectionMbMax', 'get').mockReturnValue(1)
    await decree.db.put('unread', new Uint8Array(200_000))
    const request = RangeRequest.encode(
      RangeRequest.fromJSON({ key: base64('unread'), range_end: base64(end) }),
    ).finish()
    const session = connectHttp2(`http://${decree.etcdAddress}`, {
      settings: { initialWindowSize: 0 },
    })
    onTestFinished(() => session.destroy())
    const statuses = Array.from({ length: 50 }, async () => {
      const stream = session.request({ ':method': 'POST', ':path': RANGE, 'content-type': 'application/grpc' })
      const [headers] = await once(stream.end(frameMessage(request)), 'response')
      return headers['grpc-status'] ?? 'served'
    })
    expect(new Set(await Promise.all(statuses))).toEqual(new Set(['served', '8']))
  })

  test('serves a queue with thousands of clients', async () => {
    const { db, etcdAddress } = decree
    // The oldest key wins the election, but the server reads keys in name order. Put the winner in the middle of that
    // order, so that reading only the first or last page would miss it.
    await db.run('put "long/waiter-3" "leader";')
    const prefixes = [1, 2, 3, 4, 5].map((n) => `long/waiter-${n}`)
    for (const prefix of prefixes) {
      const keys = Array.from({ length: 900 }, (_, n) => `${prefix}-${n}`)
      await db.run('for key in $keys { put (key) ""; }', { keys })
    }
    const { kv } = await json(etcdAddress, 'election/leader', { name: base64('long') })
    expect(kv).toMatchObject({ key: base64('long/waiter-3'), value: base64('leader') })

    const last = await enqueue(etcdAddress, 'lock/lock', 'long')
    for (const prefix of prefixes.toReversed()) await db.run('delete scan $prefix;', { prefix })
    const { header } = await json(etcdAddress, 'kv/range', { key: last.key })
    expect(await last.response).toMatchObject({ key: last.key, header })
  })

  // If a waiting client's key is deleted, Decree returns an error. In contrast, etcd 3.4 reports success, even though
  // the client has not acquired the lock or won the election.
  test.each([
    ['lock/lock', 'mutex: session is expired'],
    ['election/campaign', 'election: not leader'],
  ])('fails %s if the key was deleted while the client waited', async (path, message) => {
    const holder = await enqueue(decree.etcdAddress, path, path)
    const waiter = await enqueue(decree.etcdAddress, path, path)
    await json(decree.etcdAddress, 'kv/deleterange', { key: waiter.key })
    await holder.revoke()
    expect(await waiter.response).toMatchObject({ code: 2, message })
  })

  test('rejects the activation of an alarm', async () => {
    const request = { action: 'ACTIVATE', alarm: 'NOSPACE' }
    expect(await json(decree.etcdAddress, 'maintenance/alarm', request)).toMatchObject({ status: 501, code: 12 })
  })

  test('fails calls that require a leader when there is none, but tolerates a brief election', async () => {
    const { etcdAddress, leaderlessMs } = decree
    onTestFinished(() => void leaderlessMs.fill(0))
    const needsLeader = { hasleader: 'true' }
    leaderlessMs.fill(1_000)
    const [strict, patient] = [needsLeader, {}].map((headers) => grpc(etcdAddress, WATCH, [watchRequest('l')], headers))
    const request = { create_request: { key: base64('l') } }
    const stream = await post(etcdAddress, 'watch', request, { 'grpc-metadata-hasleader': 'true' })
    expect(await grpc(etcdAddress, RANGE, [RANGE_REQUEST], needsLeader).ended).toBe('0')
    await waitFor('the watches', () => strict?.messages.length === 1 && patient?.messages.length === 1)

    leaderlessMs.fill(3_000)
    expect(await grpc(etcdAddress, RANGE, [RANGE_REQUEST], needsLeader).ended).toBe('14 etcdserver: no leader')
    expect(await strict?.ended).toBe('14 etcdserver: no leader')
    expect((await firstLines(stream, 2)).at(-1)).toEqual({
      error: { grpc_code: 14, http_code: 503, message: 'etcdserver: no leader', http_status: 'Service Unavailable' },
    })
    await json(etcdAddress, 'kv/put', { key: base64('l') })
    await waitFor('an event on the other watch', () => patient?.messages.length === 2)
  })
})
