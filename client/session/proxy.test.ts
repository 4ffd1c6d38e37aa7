import { once } from 'node:events'
import {
  connect,
  constants,
  createServer,
  type Http2Session,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { TokensResponse } from '../../proto/gen/decree/v1/store.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { receiveBackup } from '../admin/backup/source.ts'
import { LeaderClient } from '../admin/leader-client.ts'
import { LIMITS } from '../limits.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { committed, type FakeServer, programs, type ReceivedRequest } from '../testing/fake-server.ts'

afterEach(closeAll)
afterEach(() => vi.useRealTimers())

const RESET = { revision: 2, changes: [], also: [], reset: true, merged: false, more: false, again: false, refused: '' }

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 20_000, interval: 5 })

/**
 * Starts an HTTP/2 proxy that behaves like nginx. It answers pings instead of forwarding them. It also treats all of
 * the client's messages on a stream as one request body, whose size is limited to `bodyBytesMax`.
 */
async function proxyTo(node: FakeServer, headerTableSize = 4_096) {
  const upstream = connect(`http://${node.address}`).on('error', () => undefined)
  const streams = new Set<ServerHttp2Stream>()
  const frozen = new Set<ServerHttp2Stream>()
  const sockets: Socket[] = []
  let downstream: Http2Session | undefined
  const proxy = {
    address: '',
    /** If set, new streams are rejected with this HTTP status. */
    httpStatus: undefined as number | undefined,
    /** If set, the proxy rejects new streams with the response that Envoy sends when no route matches. */
    lacksRoute: false,
    bodyBytesMax: Number.POSITIVE_INFINITY,
    opened: 0,
    rejected: 0,
    /** Stops delivering data on the open streams without closing them, as if the node had hung. */
    freeze: () => {
      for (const stream of streams) frozen.add(stream)
    },
    /** Rejects all open streams. This simulates a proxy error after the requests have been forwarded to the node. */
    rejectOpen: (httpStatus: number) => {
      for (const stream of streams) reject(stream, httpStatus)
    },
    /** Waits for in-flight requests and responses to arrive, by pinging the client and the node alternately. */
    ping: async () => {
      for (const session of [downstream, upstream, downstream, upstream, downstream]) {
        await new Promise((resolve) => session?.ping(resolve))
      }
    },
    reset: () => {
      for (const stream of streams) stream.destroy()
    },
  }
  const reject = (stream: ServerHttp2Stream, httpStatus: number) => {
    proxy.rejected += 1
    frozen.add(stream)
    if (stream.headersSent) return stream.close(constants.NGHTTP2_INTERNAL_ERROR)
    stream.respond({ ':status': httpStatus, 'content-type': 'text/html' })
    stream.resume().end('<html>rejected</html>')
  }
  const server = createServer({ settings: { headerTableSize } }).on('connection', (socket: Socket) =>
    sockets.push(socket),
  )
  server.on('stream', (outer: ServerHttp2Stream, headers: OutgoingHttpHeaders) => {
    proxy.opened += 1
    downstream = outer.session
    outer.on('error', () => undefined)
    if (proxy.httpStatus !== undefined) return reject(outer, proxy.httpStatus)
    if (proxy.lacksRoute) {
      return outer.respond({ 'content-type': 'application/grpc', 'grpc-status': 12 }, { endStream: true })
    }
    const inner = upstream.request(headers).on('error', () => undefined)
    const isLive = () => !frozen.has(outer) && !outer.destroyed && !outer.closed
    let bodyBytes = 0
    streams.add(outer)
    outer.on('data', (chunk: Buffer) => {
      bodyBytes += chunk.length
      if (!isLive()) return
      if (bodyBytes > proxy.bodyBytesMax) reject(outer, 413)
      else inner.write(chunk)
    })
    inner.on('response', (response) => isLive() && outer.respond(response))
    inner.on('data', (chunk: Buffer) => isLive() && outer.write(chunk))
    outer.on('close', () => {
      streams.delete(outer)
      inner.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  onTestFinished(() => {
    server.close()
    upstream.destroy()
    for (const socket of sockets) socket.destroy()
  })
  return proxy
}

/** Connects a client to a fake node through a proxy, and opens a session. */
async function connectThroughProxy() {
  const node = await serve()
  const proxy = await proxyTo(node)
  const db = await join(proxy.address)
  await db.run('put "a" 1;')
  return { node, proxy, db }
}

/** Fakes `setInterval`, which drives the client's liveness checks. */
const fakeIntervals = () => vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })

describe('a node behind a proxy', () => {
  it.each([0, 1_024])('is reached if the header table has %i bytes', async (bytes) => {
    const db = await join((await proxyTo(await serve(), bytes)).address)
    expect(await db.run('put "a" 1;')).toMatchObject({ status: 'committed' })
  })

  it('is abandoned if it hangs, and the call is retried with the same sequence number', async () => {
    fakeIntervals()
    const { node, proxy, db } = await connectThroughProxy()
    node.behave = programs(({ reply }) => {
      if (proxy.opened === 1) proxy.freeze()
      reply(committed({}))
    })
    const call = db.run('put "a" 2;')
    await until(() => expect(node.programs).toHaveLength(2))
    // Ping after each clock step, so that the connection stays active and only the stream is silent.
    for (let elapsedMs = 0; elapsedMs <= LIMITS.proxySilentMs; elapsedMs += 500) {
      vi.advanceTimersByTime(500)
      await proxy.ping()
    }
    expect(await call).toMatchObject({ status: 'committed' })
    const [, first, second] = node.programs
    expect(second?.number).toBe(first?.number)
  })

  it('keeps its stream during a long call, because it responds to probes', async () => {
    fakeIntervals()
    const { node, proxy, db } = await connectThroughProxy()
    const held: ReceivedRequest[] = []
    node.behave = programs((received) => held.push(received))
    const call = db.run('put "a" 2;', {}, { timeoutMs: 60_000 })
    await until(() => expect(held).toHaveLength(1))
    for (let elapsedMs = 0; elapsedMs <= 3 * LIMITS.proxySilentMs; elapsedMs += 500) {
      vi.advanceTimersByTime(500)
      await proxy.ping()
    }
    held[0]?.reply(committed({}))
    expect(await call).toMatchObject({ status: 'committed' })
    expect(node.probes).toBeGreaterThan(1)
    expect(proxy.opened).toBe(1)
  })
})

describe('an HTTP status from a proxy', () => {
  it.each([400, 404, 429, 500, 502, 503, 504])('%i only delays calls and watches', async (httpStatus) => {
    const { node, proxy, db } = await connectThroughProxy()
    node.behaveWatched = ({ begin }, call) => {
      const batches = begin.map(({ id }) => ({ ...RESET, watch: id }))
      call.write({ batches, revision: 2 })
    }
    proxy.httpStatus = httpStatus
    proxy.reset()
    const watch = db.watch('a', { after: 1 })[Symbol.asyncIterator]()
    const results = Promise.all([db.run('put "a" 2;', {}, { timeoutMs: 30_000 }), watch.next()])
    await until(() => expect(proxy.rejected).toBeGreaterThanOrEqual(2))
    proxy.httpStatus = undefined
    expect(await results).toMatchObject([{ status: 'committed' }, { value: { revision: 2n } }])
    await watch.return?.()
  })

  it('429 is named in the error, and is not followed by a burst of retries', async () => {
    const { proxy, db } = await connectThroughProxy()
    proxy.httpStatus = 429
    proxy.reset()
    const calls = async () => (await failure(db.run('get "a";', {}, { timeoutMs: 200 }))).message
    const startMs = performance.now()
    await until(async () => expect(await calls()).toContain('HTTP status 429'))
    expect(proxy.rejected).toBeLessThanOrEqual(1 + (performance.now() - startMs) / LIMITS.proxyRateLimitMs)
  })

  it.each([
    [401, 'not_allowed'],
    [403, 'not_allowed'],
    [431, 'protocol_error'],
  ])('%i fails a call with %s and an unknown outcome', async (httpStatus, code) => {
    const { node, proxy, db } = await connectThroughProxy()
    proxy.httpStatus = httpStatus
    proxy.reset()
    await failure(db.run('get "a";'))
    proxy.httpStatus = undefined
    node.behave = programs(() => proxy.rejectOpen(httpStatus))
    const error = await failure(db.run('put "a" 2;'))
    expect(node.programs).toHaveLength(2)
    expect(error).toMatchObject({ code, outcome: 'unknown' })
    expect(error.message).toContain(`HTTP status ${httpStatus}`)
  })

  it('413 fails only the call that is too large, after a few attempts', async () => {
    const { proxy, db } = await connectThroughProxy()
    proxy.bodyBytesMax = 100_000
    const put = (bytes: number) => db.run('put "a" $v;', { v: 'x'.repeat(bytes) }, { timeoutMs: 30_000 })
    const [first, error, ...others] = await Promise.all([put(60_000), failure(put(120_000)), put(60_000), put(1)])
    expect([first, ...others].map(({ status }) => status)).toEqual(['committed', 'committed', 'committed'])
    expect(error).toMatchObject({ code: 'protocol_error', retryable: false, outcome: 'unknown' })
    expect(error.message).toMatch(/too large for the proxy.*413/)
    expect(proxy.rejected).toBeLessThan(20)
  })

  it.each([
    [404, { isTemporary: true, error: { code: 'unreachable', outcome: 'unknown' } }],
    [403, { isTemporary: false, error: { code: 'not_allowed', outcome: 'unknown' } }],
  ])('%i is not attributed to the node in administrative calls', async (httpStatus, expected) => {
    const proxy = await proxyTo(await serve())
    proxy.httpStatus = httpStatus
    const leader = new LeaderClient({ servers: [proxy.address], credentials: PLAIN_CREDENTIALS })
    onTestFinished(() => leader.close())
    const result = await leader.attempt<TokensResponse>((client, ...rest) => client.listTokens({}, ...rest))
    expect(result).toMatchObject(expected)
  })

  it.each([{ httpStatus: 404 }, { lacksRoute: true }])('%j is not mistaken for an older node', async (rejection) => {
    const proxy = Object.assign(await proxyTo(await serve()), rejection)
    const access = { servers: [proxy.address], credentials: PLAIN_CREDENTIALS }
    const leader = new LeaderClient(access)
    onTestFinished(() => leader.close())
    const result = await leader.attempt<TokensResponse>((client, ...rest) => client.listTokens({}, ...rest))
    expect.soft(result).toMatchObject({ isTemporary: true, error: { code: 'unreachable' } })
    const backup = receiveBackup(access, { addresses: access.servers, revision: 0 })
    await expect(backup.next()).rejects.toThrow('HTTP status 404')
  })
})
