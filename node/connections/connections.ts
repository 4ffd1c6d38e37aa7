import { type IncomingHttpHeaders, performServerHandshake, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type ConnectionInjector, status } from '@grpc/grpc-js'
import { KVService } from '../../proto/gen/client.ts'
import { ForwardService, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { IncomingCall } from '../../proto/grpc/incoming-call.ts'
import { SESSION_OPTIONS } from '../../proto/grpc/limits.ts'
import { isOpen, sendStatus } from '../../proto/grpc/status.ts'
import { Admission } from './admission.ts'
import { Connection } from './connection.ts'
import { peekFirstByte } from './first-byte.ts'
import { type Protection, SecureListener } from './secure-listener.ts'
import { TaskQueue } from './task-queue.ts'

/** Interval in ms at which connections are checked for incoming data. */
const LOOK_MS = 500

/** Calls from other nodes. They are served at once, and do not count as clients when the other end has proved to be a node. */
const OF_PEERS: ReadonlySet<string> = new Set([PeerService.exchange.path, ForwardService.pass.path])

/** The streams of clients. Like the calls from other nodes, they carry many small messages, and are served without grpc-js. */
const CLIENT_STREAMS: ReadonlySet<string> = new Set([StoreService.session.path, StoreService.watch.path])

/** Calls that are refused if there are too many clients. Calls for monitoring are still answered. */
const OF_CLIENTS: ReadonlySet<string> = new Set([...CLIENT_STREAMS, StoreService.execute.path, KVService.execute.path])

/** Which connections are accepted. */
export interface ConnectionPolicy {
  readonly clientsMax: number
  /** Called when there are `clientsMax` clients and further ones are refused. */
  readonly onFull: () => void
  /** Null: without TLS. */
  readonly protection: Protection | null
}

/** Where calls are served. */
interface Services {
  /** Serves a stream of a client or of another node. */
  serve(call: IncomingCall): void
  /** Leads to grpc-js, which serves all other calls. */
  readonly injector: ConnectionInjector
}

/**
 * The incoming connections of a node. It limits their number, how many are handled per turn of the event loop, how long they may be
 * silent, and how much data may be in flight.
 */
export class Connections {
  readonly #services: Services
  readonly #clientsMax: number
  readonly #admission: Admission
  readonly #secured: SecureListener | null
  readonly #tasks = new TaskQueue()
  /** The sockets that are not served yet, or that are being refused. */
  readonly #opening = new Set<Socket>()
  readonly #open = new Set<Connection>()
  readonly #timer = setInterval(() => this.#check(), LOOK_MS).unref()

  constructor(services: Services, { clientsMax, onFull, protection }: ConnectionPolicy) {
    this.#services = services
    this.#clientsMax = clientsMax
    this.#admission = new Admission(clientsMax, onFull)
    this.#secured = protection && new SecureListener(protection, (socket, carrier) => this.#serve(socket, carrier))
  }

  /** The number of connections from clients. */
  get clients(): number {
    return this.#admission.clients
  }

  accept(socket: Socket): void {
    // An error closes the socket, and everything that depends on the socket listens for that.
    socket.on('error', () => undefined)
    if (!this.#admission.admit(socket)) return
    this.#opening.add(socket)
    socket.once('close', () => this.#opening.delete(socket))
    peekFirstByte(socket, (byte) => {
      this.#tasks.run(() => {
        if (socket.destroyed) return
        if (this.#secured === null) this.#serve(socket, socket)
        else this.#secured.accept(socket, byte)
      })
    })
  }

  /** Closes each connection when its calls have ended. */
  drain(): void {
    clearInterval(this.#timer)
    for (const socket of this.#opening) socket.destroy()
    for (const connection of this.#open) connection.drain()
  }

  /** Closes all connections immediately. */
  destroy(): void {
    this.drain()
    for (const connection of this.#open) connection.destroy()
  }

  #check(): void {
    for (const connection of this.#open) {
      connection.showProgress()
      if (this.#secured?.isTrusted(connection.carrier) === false) connection.dismiss()
    }
  }

  /** `carrier`: the socket below TLS, or else `socket` itself. */
  #serve(socket: Socket, carrier: Socket): void {
    if (socket.destroyed || carrier.destroyed) return
    const session = performServerHandshake(socket, SESSION_OPTIONS)
    const connection = new Connection(session, carrier, this.#services.injector)
    this.#opening.delete(carrier)
    this.#open.add(connection)
    carrier.once('close', () => this.#open.delete(connection))
    session.on('stream', (stream, headers) => {
      // An error closes the stream, which cancels its call.
      stream.on('error', () => undefined)
      if (OF_PEERS.has(headers[':path'] ?? '')) this.#servePeer(new IncomingCall(stream, headers, socket), carrier)
      else this.#serveClient(stream, headers, socket, connection)
    })
  }

  #servePeer(call: IncomingCall, carrier: Socket): void {
    if (this.#secured?.isProven(carrier) === false) {
      return call.refuse({ code: status.UNAUTHENTICATED, details: 'Nodes need a certificate.' })
    }
    call.once('accepted', () => {
      if (this.#secured?.mayBeNode(carrier) !== false) this.#admission.isOfPeer(carrier)
    })
    this.#services.serve(call)
  }

  #serveClient(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket, connection: Connection): void {
    const path = headers[':path'] ?? ''
    stream.once('close', () => connection.ended(stream))
    if (this.#admission.isRefused(connection.carrier) && OF_CLIENTS.has(path)) {
      const details = `It serves ${this.#clientsMax} connections, as many as its limit on open files has room for.`
      return sendStatus(stream, { code: status.UNAVAILABLE, details })
    }
    this.#tasks.run(() => {
      if (!isOpen(stream)) return
      if (CLIENT_STREAMS.has(path) && isPlain(headers)) this.#services.serve(new IncomingCall(stream, headers, socket))
      else connection.relay(stream, headers)
    })
  }
}

/** Whether a call has neither a deadline nor compression, which only grpc-js implements. */
function isPlain({ 'grpc-timeout': timeout, 'grpc-encoding': encoding = 'identity' }: IncomingHttpHeaders): boolean {
  return timeout === undefined && encoding === 'identity'
}
