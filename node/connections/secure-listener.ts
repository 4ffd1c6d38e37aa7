import { performServerHandshake } from 'node:http2'
import type { Socket } from 'node:net'
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls'
import { status } from '@grpc/grpc-js'
import { sendStatus } from '../../proto/grpc/status.ts'
import { distrustOf, type Trust, trustOf } from '../../proto/tls/trust.ts'
import type { NodeIdentity } from '../tls/identity.ts'
import { peekFirstByte } from './first-byte.ts'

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
/** The first byte of a TLS handshake record. No HTTP/2 connection begins with it. */
const HANDSHAKE = 0x16
/** A host among the subject alternative names of a certificate. */
const HOST = /(?:^|, )(?:DNS|IP Address):/

/**
 * Serves connections with TLS whose other end has a valid certificate, or needs none. Others can make calls, too, but each one is
 * answered with the reason why they are refused.
 */
export class SecureListener {
  readonly #protection: Protection
  readonly #serve: (socket: Socket, carrier: Socket) => void
  /** Performs the handshakes. It does not listen itself. */
  readonly #tls: Server
  /** The certificates that `#tls` uses. */
  #contextOptions: SecureContextOptions
  /** The sockets of connections with TLS, by both their ends. */
  readonly #sockets = new Map<string, Socket>()
  /** By the sockets that carry the connections. A client without a certificate has no `trust`. */
  readonly #others = new WeakMap<Socket, { readonly trust: Trust | null; readonly mayBeNode: boolean }>()

  /** `serve` is called for each connection that is admitted. `carrier` is the socket below TLS, or else `socket` itself. */
  constructor(protection: Protection, serve: (socket: Socket, carrier: Socket) => void) {
    this.#protection = protection
    this.#serve = serve
    this.#contextOptions = protection.identity.serverOptions
    // Certificates are checked after the handshake, because a failed handshake would not tell the client the reason.
    const options = { requestCert: true, rejectUnauthorized: false, ALPNProtocols: ['h2'] }
    this.#tls = createServer({ ...this.#contextOptions, ...options }, (socket) => this.#admit(socket))
    this.#tls.on('tlsClientError', (_, socket) => socket.destroy())
  }

  /** Takes a new connection, whose first byte shows whether it uses TLS. */
  accept(socket: Socket, firstByte: number | undefined): void {
    if (firstByte === HANDSHAKE) this.#secure(socket)
    else if (this.#protection.isOptional) this.#serve(socket, socket)
    else this.#refuse(socket, 'it does not use TLS')
  }

  #admit(secured: TLSSocket): void {
    // An error closes the socket, and everything that depends on the socket listens for that.
    secured.on('error', () => undefined)
    const { raw, subjectaltname = '' } = secured.getPeerCertificate()
    const hasCertificate = raw !== undefined
    if (hasCertificate ? secured.authorized : !this.#protection.certifiesClients) {
      const carrier = this.#sockets.get(endsOf(secured)) ?? secured
      const trust = hasCertificate ? trustOf(secured) : null
      this.#others.set(carrier, { trust, mayBeNode: HOST.test(subjectaltname) })
      peekFirstByte(secured, () => this.#serve(secured, carrier))
    } else this.#refuse(secured, distrustOf(secured))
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
    const { serverOptions } = this.#protection.identity
    if (serverOptions !== this.#contextOptions) this.#tls.setSecureContext(serverOptions)
    this.#contextOptions = serverOptions
    this.#tls.emit('connection', socket)
  }

  #refuse(socket: Socket, why: string): void {
    this.#protection.onRefused(socket.remoteAddress ?? 'a client', why)
    const session = performServerHandshake(socket)
    session.on('error', () => socket.destroy())
    session.on('stream', (stream) => {
      stream.on('error', () => undefined)
      sendStatus(stream, { code: status.UNAUTHENTICATED, details: `This node refuses the connection: ${why}.` })
    })
    const timer = setTimeout(() => socket.destroy(), REFUSAL_MS)
    socket.once('close', () => clearTimeout(timer))
  }
}

function endsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return [localAddress, localPort, remoteAddress, remotePort].join()
}
