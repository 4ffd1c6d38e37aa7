import { once } from 'node:events'
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectSocket, type Socket } from 'node:net'
import { promisify } from 'node:util'
import { credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { ForwardService, PeerFrame, type PeerHello, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { ClientFrame, type ExecuteRequest, StoreClient, StoreService } from '../../proto/gen/decree/v1/store.ts'
import { randomHosts } from '../../proto/testing/names.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { OPENINGS, STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import { nextTurn } from '../../proto/util/timers.ts'
import { serveClients } from '../api/index.ts'
import { COMMITTED, FakeHandler } from '../api/testing/fixture.ts'
import { grpcPeers } from '../peer/index.ts'
import { LIMITS } from '../shared/limits.ts'
import { manageConnections } from './connections.ts'
import { NodeServer } from './node-server.ts'

const CLIENTS_MAX = 4
const EXECUTE: ExecuteRequest = { program: { text: 'get "a";', parameters: [] }, timeoutMs: 60_000, requestId: '' }
const GREETING = ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests: [] }).finish()

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

describe("a node's server", () => {
  let handler: FakeHandler
  let server: NodeServer
  let address: string
  let full: number
  let countClients: () => number
  let cleanups: (() => void)[]

  beforeEach(async () => {
    full = 0
    handler = new FakeHandler()
    server = new NodeServer()
    const peers = grpcPeers(server)
    serveClients(server, handler)
    countClients = manageConnections(server, CLIENTS_MAX, () => (full += 1))
    const [host] = randomHosts(1)
    address = `${host}:${await server.listen(`${host}:0`)}`
    const transport = peers(address, { received: () => {}, unreachable: () => {}, misbehaved: () => {} })
    cleanups = [() => server.forceShutdown(), () => void transport.close()]
  })

  afterEach(() => {
    for (const cleanup of cleanups.reverse()) cleanup()
  })

  async function open(): Promise<{ readonly session: ClientHttp2Session; readonly socket: Socket }> {
    const [host = '', port = ''] = address.split(':')
    const socket = connectSocket(Number(port), host)
    await once(socket, 'connect')
    const session = connect(`http://${address}`, { createConnection: () => socket })
    session.on('error', () => undefined)
    cleanups.push(() => session.destroy())
    return { session, socket }
  }

  async function openClients(count: number): Promise<readonly ClientHttp2Session[]> {
    const opened = await Promise.all(Array.from({ length: count }, open))
    await Promise.all(opened.map(({ session }) => once(session, 'remoteSettings')))
    return opened.map(({ session }) => session)
  }

  function call(session: ClientHttp2Session, path: string, message: Uint8Array) {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    stream.on('error', () => undefined).resume()
    const head = Buffer.alloc(5)
    head.writeUInt32BE(message.length, 1)
    stream.write(Buffer.concat([head, message]))
    return stream
  }

  function execute(client: StoreClient, timeoutMs = 10_000): Promise<unknown> {
    const options = { deadline: Date.now() + timeoutMs }
    return new Promise((resolve) => {
      client.execute(EXECUTE, new Metadata(), options, (error, response) => resolve(error ?? response.kind?.$case))
    })
  }

  function newClient(): StoreClient {
    const client = new StoreClient(address, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 })
    cleanups.push(() => client.close())
    return client
  }

  /**
   * Starts a gRPC call on a new direct connection. Resolves with a handle if the server accepts the call, and with the
   * gRPC status otherwise.
   */
  function callDirectly(path: string, message: Uint8Array) {
    const connection = new OutgoingConnection(address, PLAIN_CREDENTIALS)
    cleanups.push(() => connection.close())
    return new Promise<Status | { readonly connection: OutgoingConnection; end(): void }>((resolve) => {
      const made = connection.call(path, {
        accepted: () => resolve({ connection, end: () => made.end() }),
        ended: resolve,
      })
      made.write(message)
    })
  }

  it("bypasses grpc-js for a connection that starts with Decree's preface, even if sent byte by byte", async () => {
    await openClients(1)
    expect(server.direct.size).toBe(0)
    const socket = connectSocket({ port: portOf(address), host: hostOf(address), noDelay: true })
    cleanups.push(() => socket.destroy())
    for (const byte of OPENINGS.client) {
      await promisify(socket.write.bind(socket))(Buffer.of(byte))
      await nextTurn()
    }
    await until(() => expect(server.direct.size).toBe(1))
    socket.destroy()
    await until(() => expect([server.direct.size, countClients()]).toEqual([0, 1]))
  })

  it('lets the client detect that a connection is direct, so that the client can rely on pings', async () => {
    const connection = new OutgoingConnection(address, PLAIN_CREDENTIALS)
    cleanups.push(() => connection.close())
    const made = connection.call(StoreService.session.path, { ended: () => {} })
    await until(() => expect(connection.isReady).toBe(true))
    expect(made.proxiedBytes()).toBeUndefined()
  })

  it('serves only streaming calls on direct connections, and applies the connection limit to them', async () => {
    expect(await callDirectly(StoreService.execute.path, Buffer.alloc(0))).toMatchObject({ code: status.UNIMPLEMENTED })
    for (let count = 1; count < CLIENTS_MAX; count += 1) {
      expect(await callDirectly(StoreService.session.path, GREETING)).toHaveProperty('connection')
    }
    expect(await callDirectly(StoreService.session.path, GREETING)).toEqual({
      code: status.UNAVAILABLE,
      details: 'it serves 4 connections, the maximum that its limit on open files allows.',
    })
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    const frame = PeerFrame.encode({ hello, messages: [] }).finish()
    expect(await callDirectly(PeerService.exchange.path, frame)).toHaveProperty('connection')
    expect(countClients()).toBe(CLIENTS_MAX)
  })

  it('fails only the affected call when a handler on a direct connection throws', async () => {
    server.addService(ForwardService, {
      pass: () => {
        throw new Error('a defect')
      },
    })
    expect(await callDirectly(ForwardService.pass.path, Buffer.alloc(0))).toEqual({
      code: status.UNKNOWN,
      details: 'the call could not be served: a defect',
    })
    expect(await callDirectly(StoreService.session.path, GREETING)).toHaveProperty('connection')
  })

  it('accepts no new direct calls during shutdown, and closes the connection after the last call', async () => {
    const made = await callDirectly(StoreService.session.path, GREETING)
    if (!('connection' in made)) throw new Error(made.details)
    const stopped = promisify(server.tryShutdown.bind(server))()
    await until(() => expect(made.connection.isUsable).toBe(false))
    expect(server.direct.size).toBe(1)
    made.end()
    await stopped
  })

  it('does not delay shutdown for a connection that has sent nothing', async () => {
    const socket = connectSocket(portOf(address), hostOf(address))
    cleanups.push(() => socket.destroy())
    await until(() => expect(countClients()).toBe(1))
    const [accepted] = server.opening
    server.forceShutdown()
    expect(accepted?.destroyed).toBe(true)
  })

  it('advertises flow-control windows that fit a large decree plus traffic on other streams', async () => {
    const { session } = await open()
    await until(() => expect(session.remoteSettings.initialWindowSize).toBe(STREAM_WINDOW_BYTES))
    await until(() => expect(session.state.remoteWindowSize).toBe(LIMITS.connectionWindowBytes))
  })

  it('rejects excess clients with a reason until other connections close', async () => {
    handler.respond = () => COMMITTED
    const others = await openClients(CLIENTS_MAX)
    const rejected = (await execute(newClient())) as ServiceError
    expect(rejected.code).toBe(status.UNAVAILABLE)
    expect(rejected.details).toBe('it serves 4 connections, the maximum that its limit on open files allows.')
    expect(full).toBe(1)
    expect(countClients()).toBe(CLIENTS_MAX)
    others[0]?.close()
    await until(async () => expect(await execute(newClient())).toBe('committed'))
  })

  it('closes a connection without a response if too many are already being rejected', async () => {
    await openClients(CLIENTS_MAX + LIMITS.rejectedConnectionsMax)
    const { socket } = await open()
    await once(socket, 'close')
    expect(full).toBe(1)
  })

  it('serves peers and status requests even at the connection limit', async () => {
    await openClients(CLIENTS_MAX)
    const { session } = await open()
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    const stream = call(session, PeerService.exchange.path, PeerFrame.encode({ hello, messages: [] }).finish())
    const [headers] = (await once(stream, 'response')) as [IncomingHttpHeaders]
    expect(headers['grpc-status']).toBeUndefined()
    const found = await new Promise((resolve) =>
      newClient().status({ hash: false, load: false }, (_, response) => resolve(response)),
    )
    expect(found).toMatchObject({ role: 'leader' })
    const rejected = await open()
    await once(rejected.socket, 'close')
    expect(session.destroyed).toBe(false)
  })

  it('counts a connection as a client until it sends a valid peer hello', async () => {
    const { session } = await open()
    const greet = async (hello?: PeerHello) => {
      const frame = PeerFrame.encode({ hello, messages: [] }).finish()
      await once(call(session, PeerService.exchange.path, frame), 'response')
      return countClients()
    }
    const hello = { protocolVersion: 1, address: '127.0.0.9:1', liveness: true }
    expect(await greet()).toBe(1)
    expect(await greet({ ...hello, address: 'nowhere' })).toBe(1)
    expect(await greet(hello)).toBe(0)
  })

  it('keeps a call alive however many other calls on its connection are reset', async () => {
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

  it('sends keepalives to a client during a long upload', async () => {
    const { session, socket } = await open()
    const stream = call(session, '/decree.v1.Store/Session', Buffer.alloc(0))
    const head = Buffer.from([0, 0, 16, 0, 0])
    stream.write(head)
    const sending = setInterval(() => stream.write(Buffer.alloc(1_000)), 50)
    cleanups.push(() => clearInterval(sending))
    const byteCounts = new Set<number>()
    await until(() => {
      byteCounts.add(socket.bytesRead)
      expect(byteCounts.size).toBeGreaterThan(5)
    })
  })
})
