import { randomBytes } from 'node:crypto'
import { promises as dns } from 'node:dns'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { constants, createServer, type ServerHttp2Stream, type ServerOptions } from 'node:http2'
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from 'node:net'
import { createSecureContext } from 'node:tls'
import { promisify } from 'node:util'
import { status } from '@grpc/grpc-js'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { randomHosts } from '../../testing/names.ts'
import { credentialsFor, PLAIN_CREDENTIALS } from '../channel.ts'
import { MESSAGE_BYTES_MAX } from './frames.ts'
import type { Headers } from './hpack.ts'
import { OutgoingConnection } from './outgoing.ts'

// These tests connect to the HTTP/2 server built into Node.js. Older Decree nodes use that server too.

let cleanups: (() => unknown)[] = []

afterEach(() => {
  for (const end of cleanups.reverse()) end()
  cleanups = []
})

async function connectTo(server: Server, credentials = PLAIN_CREDENTIALS): Promise<OutgoingConnection> {
  server.on('connection', (socket: Socket) => cleanups.push(() => socket.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const connection = new OutgoingConnection(`127.0.0.1:${(server.address() as AddressInfo).port}`, credentials)
  cleanups.push(
    () => server.close(),
    () => connection.close(),
  )
  return connection
}

function serving(serve: (stream: ServerHttp2Stream, headers: Headers) => void, options: ServerOptions = {}) {
  return createServer(options).on('stream', (stream, headers) => {
    stream.on('error', () => undefined)
    serve(stream, headers as Headers)
  })
}

function echo(stream: ServerHttp2Stream): void {
  stream.respond({}, { waitForTrailers: true })
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
  stream.pipe(stream)
}

function call(connection: OutgoingConnection) {
  const seen = { headers: {} as Headers, messages: [] as Buffer[] }
  let end = (_: object) => {}
  const ended = new Promise<object>((resolve) => {
    end = resolve
  })
  const made = connection.call('/test/Echo', {
    accepted: (headers) => Object.assign(seen, { headers }),
    message: (bytes) => seen.messages.push(bytes),
    ended: (how, wasSent) => end({ ...how, wasSent }),
  })
  return { made, seen, ended }
}

describe('a call to another HTTP/2 implementation', () => {
  it.each<[string, ServerOptions]>([
    ['its defaults', {}],
    ['a small window', { settings: { initialWindowSize: 9_999 } }],
    ['a large window', { settings: { initialWindowSize: 2 ** 24 } }],
    ['padding', { paddingStrategy: constants.PADDING_STRATEGY_MAX }],
  ])('carries messages of every size in order, with %s', async (_, options) => {
    const { made, seen, ended } = call(await connectTo(serving(echo, options)))
    const sent = [0, 1, 16_379, 16_380, 65_536, 7, MESSAGE_BYTES_MAX, 3].map((size) => randomBytes(size))
    const written: number[] = []
    for (const [index, message] of sent.entries()) made.write(message, () => written.push(index))
    made.end()
    expect(await ended).toEqual({ code: status.OK, details: '', wasSent: true })
    expect(seen.messages.map((message, index) => message.equals(sent[index]!))).toEqual(sent.map(() => true))
    expect(written).toEqual([...sent.keys()])
  })

  it('carries headers that span several frames and contain every character', async () => {
    const token = 't'.repeat(40_000)
    const characters = Array.from({ length: 256 }, (_, code) => code).filter((code) => code > 32 && code !== 127)
    // We want the server to Huffman-encode this header, so we pad it with `e`, which has a short Huffman code.
    const text = `${String.fromCharCode(...characters)}${'e'.repeat(2_000)}`
    const server = serving((stream, { authorization }) => stream.respond({ text, got: authorization }))
    const { seen } = call(await connectTo(server, credentialsFor({ tls: null, token })))
    await vi.waitFor(() => expect(seen.headers).toMatchObject({ text, got: `Bearer ${token}` }), 30_000)
  })

  it.each<[object, object]>([
    [
      { 'grpc-status': 7, 'grpc-message': 'not%20%C3%A4 100%' },
      { code: status.PERMISSION_DENIED, details: 'not ä 100%' },
    ],
    [{ ':status': 404 }, { code: status.UNAVAILABLE, httpStatus: 404 }],
    [
      { ':status': 204, 'grpc-status': 12, 'grpc-message': 'no route' },
      { code: status.UNAVAILABLE, httpStatus: 204 },
    ],
    [{ 'grpc-status': 12 }, { code: status.UNAVAILABLE, httpStatus: 404 }],
    [{ 'grpc-status': 12, 'grpc-message': 'no such method' }, { code: status.UNIMPLEMENTED }],
    [{ ':status': 502 }, { code: status.UNAVAILABLE, details: 'Received HTTP status code 502' }],
  ])('fails with the matching status, without being accepted, if the response is %j', async (headers, expected) => {
    const { seen, ended } = call(
      await connectTo(serving((stream) => stream.respond({ ...headers }, { endStream: true }))),
    )
    expect(await ended).toMatchObject(expected)
    expect(seen.headers).toEqual({})
  })

  it('fails as soon as a length prefix announces an oversized message', async () => {
    const server = serving((stream) => {
      stream.respond()
      stream.write(Buffer.of(0, 0, 0x80, 0, 1))
    })
    expect(await call(await connectTo(server)).ended).toMatchObject({ code: status.RESOURCE_EXHAUSTED })
  })

  it('continues after GOAWAY, and the connection closes when the call finishes', async () => {
    const server = serving((stream) => {
      echo(stream)
      stream.session?.goaway(constants.NGHTTP2_NO_ERROR, 2 ** 31 - 1)
    })
    const closed = once(server, 'connection').then(([socket]) => once(socket, 'close'))
    const connection = await connectTo(server)
    const { made, seen, ended } = call(connection)
    await vi.waitFor(() => expect(connection.isUsable).toBe(false), 30_000)
    expect(await call(connection).ended).toMatchObject({ code: status.UNAVAILABLE, wasSent: false })
    made.write(Buffer.from('late'))
    made.end()
    expect(await ended).toMatchObject({ code: status.OK })
    expect(seen.messages.map(String)).toEqual(['late'])
    await closed
  })

  it('is never sent if cancelled before the connection is ready, and leaves the connection usable', async () => {
    const served = vi.fn(echo)
    const connection = await connectTo(serving(served))
    const first = call(connection)
    first.made.cancel()
    expect(await first.ended).toMatchObject({ wasSent: false })
    const second = call(connection)
    second.made.end()
    expect(await second.ended).toMatchObject({ code: status.OK })
    expect(served).toHaveBeenCalledOnce()
  })

  it('counts as sent if the connection breaks', async () => {
    const { ended } = call(await connectTo(serving((stream) => stream.session?.destroy())))
    expect(await ended).toMatchObject({ code: status.UNAVAILABLE, wasSent: true })
  })

  it('counts as unsent if the server speaks HTTP/1', async () => {
    const { ended } = call(await connectTo(createHttpServer()))
    expect(await ended).toMatchObject({ details: expect.stringContaining('protocol error'), wasSent: false })
  })

  it.each(['127.0.0.1:99999', '127.0.0.1'])(
    'fails and counts as unsent if its address is invalid: %s',
    async (address) => {
      const { ended } = call(new OutgoingConnection(address, PLAIN_CREDENTIALS))
      expect(await ended).toMatchObject({ code: status.UNAVAILABLE, wasSent: false })
    },
  )

  it.each<[string, (socket: Socket) => unknown]>([
    ['hangs', (socket) => cleanups.push(() => socket.destroy())],
    ['closes the connection', (socket) => socket.destroy()],
  ])("falls back to a host's second address if the first one %s", async (_, accept) => {
    const hosts = randomHosts(2)
    const second = serving(echo).listen(0, hosts[1])
    await once(second, 'listening')
    const { port } = second.address() as AddressInfo
    const first = createTcpServer(accept).listen(port, hosts[0])
    await once(first, 'listening')
    const lookup = vi.spyOn(dns, 'lookup').mockResolvedValue(hosts.map((address) => ({ address, family: 4 })) as never)
    const connection = new OutgoingConnection(`both:${port}`, PLAIN_CREDENTIALS)
    cleanups.push(
      () => lookup.mockRestore(),
      () => first.close(),
      () => second.close(),
      () => connection.close(),
    )
    const { made, ended } = call(connection)
    made.end()
    expect(await ended).toMatchObject({ code: status.OK })
  })

  it('does not trigger the plaintext fallback if it is abandoned during the TLS handshake', async () => {
    const credentials = credentialsFor({ tls: () => createSecureContext(), token: null, isTlsOptional: true })
    const firstBytes: (number | undefined)[] = []
    const server = createTcpServer((socket) =>
      socket.on('error', () => undefined).once('data', (bytes) => firstBytes.push(bytes[0])),
    )
    const first = await connectTo(server, credentials)
    await vi.waitFor(() => expect(firstBytes).toHaveLength(1), 30_000)
    first.close()
    await vi.waitFor(async () => expect(await promisify(server.getConnections.bind(server))()).toBe(0), 30_000)
    const second = new OutgoingConnection(`127.0.0.1:${(server.address() as AddressInfo).port}`, credentials)
    cleanups.push(() => second.close())
    await vi.waitFor(() => expect(firstBytes).toEqual([0x16, 0x16]), 30_000)
  })

  it('keeps the connection alive by pinging a silent server', async () => {
    let pings = 0
    const server = serving(echo).on('session', (session) => session.on('ping', () => (pings += 1)))
    const connection = await connectTo(server)
    // If the pings went unanswered, the connection would be closed before the third ping.
    await vi.waitFor(() => expect(pings).toBe(3), { timeout: 20_000 })
    expect(connection.isUsable).toBe(true)
  })
})
