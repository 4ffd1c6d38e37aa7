import { performServerHandshake } from 'node:http2'
import type { Socket } from 'node:net'
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls'
import { status } from '@grpc/grpc-js'
import { describeAuthFailure, type Trust, trustOf } from '../../proto/transport/tls/trust.ts'
import type { ClientCertificate } from '../access/index.ts'
import type { NodeIdentity } from '../tls/identity.ts'
import { connectionKey } from './connection.ts'
import { onOpenStream } from './open-streams.ts'
import { detectProtocol, type Protocol } from './opening.ts'

/** The TLS settings for a node's incoming connections. */
export interface ListenerTlsOptions {
  readonly identity: NodeIdentity
  /** Whether connections without TLS are accepted as well. */
  readonly isOptional: boolean
  /** Whether clients need a certificate. */
  readonly certifiesClients: boolean
  /** Called when a connection is rejected. `ip` is the remote address. */
  readonly onRejected: (ip: string, why: string) => void
}

/** Serves an admitted connection. With TLS, `socket` wraps `tcpSocket`. Without TLS, they are the same object. */
export type Serve = (socket: Socket, tcpSocket: Socket, protocol: Protocol) => void

/**
 * How long a rejected connection stays open, in ms, so that the client can make a call and learn why it was rejected.
 */
const REJECTION_GRACE_MS = 1_000
const NAME_LENGTH_MAX = 64
/** Matches a host name or IP address among a certificate's subject alternative names. */
const HOST = /(?:^|, )(?:DNS|IP Address):/

/**
 * Accepts TLS connections. A connection is served if the remote end has a valid certificate or does not need one. On a
 * rejected connection, every call fails with an error that explains the rejection.
 */
export class SecureListener {
  readonly #protection: ListenerTlsOptions
  readonly #serve: Serve
  readonly #onExpired: (certificate: ClientCertificate) => void
  /** A TLS server that is used only to perform handshakes. It does not listen on a port. */
  readonly #tls: Server
  /** The certificates that `#tls` uses. */
  #contextOptions: SecureContextOptions
  /** The underlying TCP sockets of TLS connections, keyed by their local and remote endpoints. */
  readonly #sockets = new Map<string, Socket>()
  /**
   * What is known about each connection's remote certificate, keyed by the underlying TCP socket. `trust` is null for a
   * client without a certificate.
   */
  readonly #remoteCertificates = new WeakMap<
    Socket,
    { readonly trust: (Trust & ClientCertificate) | null; readonly mayBeNode: boolean }
  >()

  /** `onExpired` is called when a connection is rejected because its certificate has expired. */
  constructor(protection: ListenerTlsOptions, serve: Serve, onExpired: (certificate: ClientCertificate) => void) {
    this.#onExpired = onExpired
    this.#protection = protection
    this.#serve = serve
    this.#contextOptions = protection.identity.serverOptions
    // Certificates are checked after the handshake, because a failed handshake would not tell the client the reason.
    const options = { requestCert: true, rejectUnauthorized: false, ALPNProtocols: ['h2'] }
    this.#tls = createServer({ ...this.#contextOptions, ...options }, (socket) => this.#admit(socket))
    this.#tls.on('tlsClientError', (_, socket) => socket.destroy())
  }

  /** Accepts a new connection whose protocol has been detected. */
  accept(socket: Socket, protocol: Protocol): void {
    if (protocol === 'tls') this.#startHandshake(socket)
    else if (this.#protection.isOptional) this.#serve(socket, socket, protocol)
    else this.#reject(socket, 'it does not use TLS')
  }

  /** Whether the connection would still be admitted under the current certificate authorities. */
  isTrusted(tcpSocket: Socket): boolean {
    const trust = this.#remoteCertificates.get(tcpSocket)?.trust
    return !trust || this.#protection.identity.trusts(trust)
  }

  certificateOf(tcpSocket: Socket): ClientCertificate | undefined {
    return this.#remoteCertificates.get(tcpSocket)?.trust ?? undefined
  }

  /** Whether the remote end presented a certificate. Also true for a plaintext connection, which needs none. */
  hasCertificateOrIsPlaintext(tcpSocket: Socket): boolean {
    return this.#remoteCertificates.get(tcpSocket)?.trust !== null
  }

  /**
   * Whether the remote end could be a node. Over TLS, a node must present a certificate with a host name or IP address.
   * If TLS is optional, any plaintext connection could also come from a node.
   */
  mayBeNode(tcpSocket: Socket): boolean {
    return this.#remoteCertificates.get(tcpSocket)?.mayBeNode !== false
  }

  #startHandshake(socket: Socket): void {
    const ends = connectionKey(socket)
    this.#sockets.set(ends, socket)
    socket.once('close', () => this.#sockets.delete(ends))
    const { serverOptions } = this.#protection.identity
    if (serverOptions !== this.#contextOptions) this.#tls.setSecureContext(serverOptions)
    this.#contextOptions = serverOptions
    this.#tls.emit('connection', socket)
  }

  #admit(secured: TLSSocket): void {
    // Errors can be ignored, because an error also closes the socket and the `close` event is handled.
    secured.on('error', () => undefined)
    const { raw, subjectaltname = '', subject, valid_from } = secured.getPeerCertificate()
    const hasCertificate = raw !== undefined
    const isAdmitted = hasCertificate ? secured.authorized : !this.#protection.certifiesClients
    const name = String(subject?.CN ?? '').slice(0, NAME_LENGTH_MAX)
    const trust = hasCertificate ? { ...trustOf(secured), name, createdMs: Date.parse(valid_from) } : null
    const isExpired = trust !== null && trust.expiresMs <= Date.now()
    if (isExpired && this.#protection.identity.trusts({ ...trust, expiresMs: Number.POSITIVE_INFINITY }))
      this.#onExpired(trust)
    if (!isAdmitted) return this.#reject(secured, describeAuthFailure(secured))
    const tcpSocket = this.#sockets.get(connectionKey(secured)) ?? secured
    this.#remoteCertificates.set(tcpSocket, { trust, mayBeNode: HOST.test(subjectaltname) })
    detectProtocol(secured, (protocol) => this.#serve(secured, tcpSocket, protocol))
  }

  #reject(socket: Socket, why: string): void {
    this.#protection.onRejected(socket.remoteAddress ?? 'a client', why)
    const response = {
      'content-type': 'application/grpc+proto',
      'grpc-status': status.UNAUTHENTICATED,
      'grpc-message': encodeURI(`this node refuses the connection: ${why}.`),
    }
    const session = performServerHandshake(socket).on('error', () => socket.destroy())
    onOpenStream(session, (stream) => stream.respond(response, { endStream: true }))
    const timer = setTimeout(() => socket.destroy(), REJECTION_GRACE_MS)
    socket.once('close', () => clearTimeout(timer))
  }
}
