import { createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { type Server, status } from '@grpc/grpc-js'
import { distrustOf, type Trust, trustOf } from '../../proto/transport/tls/trust.ts'
import type { NodeIdentity } from '../tls/identity.ts'
import type { Protocol } from './opening.ts'

/** How a node protects its connections. */
export interface Protection {
  readonly identity: NodeIdentity
  /** Whether connections without TLS are accepted as well. */
  readonly isOptional: boolean
  /** Whether clients need a certificate. */
  readonly certifiesClients: boolean
  /** A connection from this IP address was refused. */
  readonly onRefused: (ip: string, why: string) => void
}

/** Time in ms that a refused connection gets to make a call and to receive the reason. */
const REFUSAL_MS = 1_000
/** A host among the subject alternative names of a certificate. */
const HOST = /(?:^|, )(?:DNS|IP Address):/

/**
 * Serves connections with TLS whose other end has a valid certificate, or needs none. Others can make calls, too, but each one is
 * answered with the reason why they are refused.
 */
export class SecureListener {
  /** The HTTP/2 server for connections with TLS. */
  readonly http2: Http2Server
  readonly #protection: Protection
  /** The sockets of connections with TLS, by both their ends. */
  readonly #sockets = new Map<string, Socket>()
  /** By the sockets that carry the connections. A client without a certificate has no `trust`. */
  readonly #others = new WeakMap<Socket, { readonly trust: Trust | null; readonly mayBeNode: boolean }>()

  constructor(server: Server, protection: Protection) {
    const before = new Set(listenersOf(server))
    server.createConnectionInjector(protection.identity.credentials)
    const http2 = [...listenersOf(server)].find((listener) => !before.has(listener))
    if (http2 === undefined) throw new Error('grpc-js made no server for connections with TLS')
    this.http2 = http2
    this.#protection = protection
  }

  /** Passes a new connection on. `serve` serves one without TLS. */
  enter(socket: Socket, protocol: Protocol, serve: () => void): void {
    if (protocol === 'tls') this.#secure(socket)
    else if (this.#protection.isOptional) serve()
    else this.#refuse(socket, 'it does not use TLS')
  }

  /**
   * Returns the socket that carries a connection with TLS. Null: the other end has not proved who it is, so the
   * connection must not be served.
   */
  admit(secured: TLSSocket): Socket | null {
    const { raw, subjectaltname = '' } = secured.getPeerCertificate()
    const hasCertificate = raw !== undefined
    if (hasCertificate ? secured.authorized : !this.#protection.certifiesClients) {
      const carrier = this.#sockets.get(endsOf(secured)) ?? secured
      const trust = hasCertificate ? trustOf(secured) : null
      this.#others.set(carrier, { trust, mayBeNode: HOST.test(subjectaltname) })
      return carrier
    }
    this.#refuse(secured, distrustOf(secured))
    return null
  }

  /** Whether the connection that `carrier` carries would be admitted again, by its certificate and the present authorities. */
  isTrusted(carrier: Socket): boolean {
    const trust = this.#others.get(carrier)?.trust
    return !trust || this.#protection.identity.trusts(trust)
  }

  /** Whether the other end has a certificate, or needs none because the connection has no TLS. */
  isProven(carrier: Socket): boolean {
    return this.#others.get(carrier)?.trust !== null
  }

  /** Whether the other end can be a node: its certificate names a host, or the connection has no TLS because that is optional. */
  mayBeNode(carrier: Socket): boolean {
    return this.#others.get(carrier)?.mayBeNode !== false
  }

  #secure(socket: Socket): void {
    const ends = endsOf(socket)
    this.#sockets.set(ends, socket)
    socket.once('close', () => this.#sockets.delete(ends))
    this.http2.emit('connection', socket)
  }

  #refuse(socket: Socket, why: string): void {
    this.#protection.onRefused(socket.remoteAddress ?? 'a client', why)
    refusing(`This node refuses the connection: ${why}.`).emit('connection', socket)
    const timer = setTimeout(() => socket.destroy(), REFUSAL_MS)
    socket.once('close', () => clearTimeout(timer))
  }
}

/** Answers every call on its connections with `why`. */
function refusing(why: string): Http2Server {
  const server = createServer()
  server.on('sessionError', () => undefined)
  return server.on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => undefined)
    refuseCall(stream, status.UNAUTHENTICATED, why)
  })
}

/** The HTTP/2 servers within `server`, which grpc-js does not make public. */
export function listenersOf(server: Server): Iterable<Http2Server> {
  return (server as unknown as { readonly http2Servers: ReadonlyMap<Http2Server, unknown> }).http2Servers.keys()
}

/** Responds with a gRPC status, without serving the call. `why` is ASCII text. */
export function refuseCall(stream: ServerHttp2Stream, code: status, why: string): void {
  stream.respond(
    { 'content-type': 'application/grpc+proto', 'grpc-status': code, 'grpc-message': encodeURI(why) },
    { endStream: true },
  )
}

function endsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return [localAddress, localPort, remoteAddress, remotePort].join()
}
