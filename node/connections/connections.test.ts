import { once } from 'node:events'
import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectSocket, type Socket } from 'node:net'
import { promisify } from 'node:util'
import {
  compressionAlgorithms,
  credentials,
  Metadata,
  type ServerDuplexStream,
  type ServiceError,
  status,
} from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { hostOf, portOf } from '../../proto/address.ts'
import { PLAIN_CREDENTIALS } from '../../proto/channel.ts'
import { ForwardService, PeerFrame, type PeerHello, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { ClientFrame, type ExecuteRequest, StoreClient, StoreService } from '../../proto/gen/decree/v1/store.ts'
import { CONNECTION_WINDOW_BYTES, STREAM_WINDOW_BYTES } from '../../proto/grpc/limits.ts'
import { frameMessage } from '../../proto/grpc/messages.ts'
import { OutgoingConnection } from '../../proto/grpc/outgoing.ts'
import type { Status } from '../../proto/grpc/status.ts'
import { drawHosts } from '../../proto/testing/names.ts'
import { serveClients } from '../api/index.ts'
import { COMMITTED, FakeHandler } from '../api/testing/fixture.ts'
import { grpcPeers } from '../peer/index.ts'
import { LIMITS } from '../shared/limits.ts'
import { NodeServer } from './node-server.ts'

const CLIENTS_MAX = 4
const EXECUTE: ExecuteRequest = { program: { text: 'get "a";', parameters: [] }, timeoutMs: 60_000, requestId: '' }
const GREETING = ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests: [] }).finish()

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

describe('the connections of a server', () => {
  let handler: FakeHandler
  let server: NodeServer
  let address: string
  let full: number
  let ends: (() => void)[]

  beforeEach(async () => {
    full = 0
    handler = new FakeHandler()
    server = new NodeServer()
    const peers = grpcPeers(server)
    serveClients(server, handler)
    const [host] = drawHosts(1)
    const port = await server.listen(`${host}:0`, {
      clientsMax: CLIENTS_MAX,
      onFull: () => (full += 1),
      protection: null,
    })
    address = `${host}:${port}`
    const transport = peers(address, { received: () => {}, unreachable: () => {}, misbehaved: () => {} })
    ends = [() => server.forceShutdown(), () => void transport.close()]
  })

  afterEach(() => {
    for (const end of ends.reverse()) end()
  })

  async function open(): Promise<{ readonly session: ClientHttp2Session; readonly socket: Socket }> {
    const [host = '', port = ''] = address.split(':')
    const socket = connectSocket(Number(port), host)
    await once(socket, 'connect')
    const session = connect(`http://${address}`, { createConnection: () => socket })
    session.on('error', () => undefined)
    ends.push(() => session.destroy())
    return { session, socket }
  }

  async function openClients(count: number): Promise<readonly ClientHttp2Session[]> {
    const opened = await Promise.all(Array.from({ length: count }, open))
    await Promise.all(opened.map(({ session }) => once(session, 'remoteSettings')))
    return opened.map(({ session }) => session)
  }

  function call(session: ClientHttp2Session, path: string, message: Uint8Array, more: object = {}) {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...more })
    stream.on('error', () => undefined).resume()
    stream.write(frameMessage(message))
    return stream
  }

  function execute(client: StoreClient, timeoutMs = 10_000): Promise<unknown> {
    const options = { deadline: Date.now() + timeoutMs }
    return new Promise((resolve) => {
      client.execute(EXECUTE, new Metadata(), options, (error, response) => resolve(error ?? response.kind?.$case))
    })
  }

  function newClient(options: object = {}): StoreClient {
    const client = new StoreClient(address, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      ...options,
    })
    ends.push(() => client.close())
    return client
  }

  /** Makes a call as the library does, on a new connection. Resolves when it is accepted, or with the status that ends it before. */
  function callStream(path: string, message: Uint8Array) {
    const connection = new OutgoingConnection(address, PLAIN_CREDENTIALS)
    ends.push(() => connection.close())
    return new Promise<Status | { readonly connection: OutgoingConnection; end(): void }>((resolve) => {
      const made = connection.call(path, {
        accepted: () => resolve({ connection, end: () => made.end() }),
        ended: resolve,
      })
      made.write(message)
    })
  }

  it('pass compressed calls to grpc-js, even those of streams', async () => {
    handler.answer = () => COMMITTED
    const client = newClient({ 'grpc.default_compression_algorithm': compressionAlgorithms.gzip })
    expect(await execute(client)).toBe('committed')
    const session = client.session()
    session.write(ClientFrame.decode(GREETING))
    session.resume().end()
    expect(await once(session, 'status')).toMatchObject([{ code: status.OK }])
  })

  it('end a stream at its deadline', async () => {
    const { session } = await open()
    const stream = call(session, StoreService.session.path, GREETING, { 'grpc-timeout': '200m' })
    const [trailers] = await once(stream, 'trailers')
    expect(trailers['grpc-status']).toBe(String(status.DEADLINE_EXCEEDED))
  })

  it('report unknown methods', async () => {
    for (const path of ['/test/Unknown', ForwardService.pass.path]) {
      const { session } = await open()
      const [headers] = await once(call(session, path, Buffer.alloc(0)), 'response')
      expect(headers['grpc-status']).toBe(String(status.UNIMPLEMENTED))
    }
  })

  it.each(['reset', 'disconnected'])('cancel a call in grpc-js when its client has %s', async (how) => {
    const events: string[] = []
    const handle = (served: ServerDuplexStream<Buffer, Buffer>) => {
      for (const event of ['data', 'cancelled']) served.on(event, () => events.push(event))
    }
    server.addService({ handle: { ...ForwardService.pass, path: '/test/Handle' } }, { handle })
    const { session, socket } = await open()
    const stream = call(session, '/test/Handle', Buffer.alloc(0))
    await until(() => expect(events).toEqual(['data']))
    if (how === 'reset') stream.close(constants.NGHTTP2_CANCEL)
    else socket.destroy()
    await until(() => expect(events).toEqual(['data', 'cancelled']))
  })

  it('refuse the streams of the library where there are too many, but not those of nodes', async () => {
    for (let count = 0; count < CLIENTS_MAX; count += 1) {
      expect(await callStream(StoreService.session.path, GREETING)).toHaveProperty('connection')
    }
    expect(await callStream(StoreService.session.path, GREETING)).toEqual({
      code: status.UNAVAILABLE,
      details: 'It serves 4 connections, as many as its limit on open files has room for.',
    })
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    const frame = PeerFrame.encode({ hello, messages: [] }).finish()
    expect(await callStream(PeerService.exchange.path, frame)).toHaveProperty('connection')
    expect(server.clients).toBe(CLIENTS_MAX)
  })

  it('end only the call whose handler throws', async () => {
    server.addService(ForwardService, {
      pass: () => {
        throw new Error('a defect')
      },
    })
    expect(await callStream(ForwardService.pass.path, Buffer.alloc(0))).toEqual({
      code: status.UNKNOWN,
      details: 'The call could not be served: a defect',
    })
    expect(await callStream(StoreService.session.path, GREETING)).toHaveProperty('connection')
  })

  it('take no more calls when the server stops, and end after the last one', async () => {
    const made = await callStream(StoreService.session.path, GREETING)
    if (!('connection' in made)) throw new Error(made.details)
    const stopped = promisify(server.tryShutdown.bind(server))()
    await until(() => expect(made.connection.isUsable).toBe(false))
    expect(server.clients).toBe(1)
    made.end()
    await stopped
  })

  it('that have said nothing do not delay the end of the server', async () => {
    const socket = connectSocket(portOf(address), hostOf(address))
    ends.push(() => socket.destroy())
    await until(() => expect(server.clients).toBe(1))
    await promisify(server.tryShutdown.bind(server))()
    await until(() => expect(server.clients).toBe(0))
  })

  it('take a large decree without asking for permission, and more on other streams', async () => {
    const { session } = await open()
    await until(() => expect(session.remoteSettings.initialWindowSize).toBe(STREAM_WINDOW_BYTES))
    await until(() => expect(session.state.remoteWindowSize).toBe(CONNECTION_WINDOW_BYTES))
  })

  it('are refused with the reason where there are too many, until others are closed', async () => {
    handler.answer = () => COMMITTED
    const others = await openClients(CLIENTS_MAX)
    const refused = (await execute(newClient())) as ServiceError
    expect(refused.code).toBe(status.UNAVAILABLE)
    expect(refused.details).toBe('It serves 4 connections, as many as its limit on open files has room for.')
    expect(full).toBe(1)
    expect(server.clients).toBe(CLIENTS_MAX)
    others[0]?.close()
    await until(async () => expect(await execute(newClient())).toBe('committed'))
  })

  it('are closed without a word where there is not even room for the reason', async () => {
    await openClients(CLIENTS_MAX + LIMITS.refusedConnectionsMax)
    const { socket } = await open()
    await once(socket, 'close')
    expect(full).toBe(1)
  })

  it('of other nodes, and of those who ask how the node is, are served in any case', async () => {
    await openClients(CLIENTS_MAX)
    const { session } = await open()
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    const stream = call(session, PeerService.exchange.path, PeerFrame.encode({ hello, messages: [] }).finish())
    const [headers] = (await once(stream, 'response')) as [IncomingHttpHeaders]
    expect(headers['grpc-status']).toBeUndefined()
    const found = await new Promise((resolve) =>
      newClient().status({ hash: false, load: false }, (_, answer) => resolve(answer)),
    )
    expect(found).toMatchObject({ role: 'leader' })
    const refused = await open()
    await once(refused.socket, 'close')
    expect(session.destroyed).toBe(false)
  })

  it('are those of clients until a node has accepted them as those of another one', async () => {
    const { session } = await open()
    const greet = async (hello?: PeerHello) => {
      const frame = PeerFrame.encode({ hello, messages: [] }).finish()
      await once(call(session, PeerService.exchange.path, frame), 'response')
      return server.clients
    }
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    expect(await greet()).toBe(1)
    expect(await greet({ ...hello, address: 'nowhere' })).toBe(1)
    expect(await greet(hello)).toBe(0)
  })

  it('bear any number of calls that are broken off: another one on the same connection goes on', async () => {
    const client = newClient()
    const long = execute(client, 60_000)
    await until(() => expect(handler.asked).toHaveLength(1))
    for (let calls = 0; calls < 2_000; calls += 100) {
      const ended = (await Promise.all(Array.from({ length: 100 }, () => execute(client, 20)))) as ServiceError[]
      expect(new Set(ended.map(({ code }) => code))).toEqual(new Set([status.DEADLINE_EXCEEDED]))
    }
    handler.asked[0]?.respond(COMMITTED)
    expect(await long).toBe('committed')
  })

  it('give a sign of life to those who send for long without an answer', async () => {
    const { session, socket } = await open()
    const stream = call(session, '/decree.v1.Store/Session', Buffer.alloc(0))
    const head = Buffer.from([0, 0, 16, 0, 0])
    stream.write(head)
    const sending = setInterval(() => stream.write(Buffer.alloc(1_000)), 50)
    ends.push(() => clearInterval(sending))
    const heard = new Set<number>()
    await until(() => {
      heard.add(socket.bytesRead)
      expect(heard.size).toBeGreaterThan(5)
    })
  })
})
