import { isIP, type Socket } from 'node:net'
import { connect, type SecureContext } from 'node:tls'
import { CallCredentials, ChannelCredentials, type experimental, Metadata } from '@grpc/grpc-js'
import { hostOf } from './address.ts'
import { breakWhenSilent } from './silence.ts'

/** Nodes send something every second. */
export const SILENT_MS_MAX = 3_000

/** How long connections without TLS are tried after a failed handshake, if they are allowed, in ms. */
const WITHOUT_TLS_MS = 2_000

/** How connections are protected, and what they prove. */
export interface Access {
  /** Gives the certificates for a new connection; null: without TLS. May throw an Error. */
  readonly tls: (() => SecureContext) | null
  /** Sent with every call; null: none. */
  readonly token: string | null
  /**
   * Whether nodes may be reached without TLS as well. After a failed handshake, this is tried for a short time. Later
   * connections begin with TLS again, because the node may have been restarted with it.
   */
  readonly isTlsOptional?: boolean
  /** A connection that has received nothing for this time is closed, in ms. Default: `SILENT_MS_MAX`. */
  readonly silentMsMax?: number
  /** Called with the address and the error when a connection cannot be secured. */
  readonly onInsecure?: (address: string, error: unknown) => void
}

/** Connections are renewed one after the other, at this interval in ms, so that most of them are always open. */
const RENEWAL_MS = 300

/**
 * Implements the abstract methods of `ChannelCredentials`, which is how grpc-js lets applications secure its sockets. The built-in
 * credentials cannot send a token without TLS, fall back to a connection without TLS, or notice a silent socket.
 */
class NodeConnections extends ChannelCredentials {
  readonly #access: Access
  readonly #callCredentials: CallCredentials
  /** For addresses where a handshake has failed, when that was. */
  readonly #failedMs = new Map<string, number>()
  /** The open connections with TLS, and the certificates with which they were made. */
  readonly #secured = new Map<Socket, SecureContext>()

  constructor(access: Access) {
    super()
    this.#access = access
    this.#callCredentials = this.authorization === null ? CallCredentials.createEmpty() : bearing(this.authorization)
  }

  /** The value of this header in every call; null: there is none. */
  get authorization(): string | null {
    return this.#access.token === null ? null : `Bearer ${this.#access.token}`
  }

  get usesTls(): boolean {
    return this.#access.tls !== null
  }

  override _isSecure(): boolean {
    return this.usesTls
  }

  /** Channels with equal credentials share connections. */
  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(target: experimental.GrpcUri): experimental.SecureConnector {
    return {
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => this.#callCredentials,
      destroy: () => {},
      connect: async (socket) => {
        breakWhenSilent(socket, this.#access.silentMsMax ?? SILENT_MS_MAX)
        const secured = await this.secure(target.path, socket)
        return { socket: secured, secure: secured !== socket }
      },
    }
  }

  /** See `renewConnections`. */
  renew(): void {
    const context = this.#access.tls?.()
    const earlier = [...this.#secured].filter(([, made]) => made !== context)
    for (const [index, [socket]] of earlier.entries()) setTimeout(() => socket.destroy(), index * RENEWAL_MS).unref()
  }

  /**
   * Begins TLS on a new connection to `address`, if that is wanted. Returns the socket to speak on. A handshake that this end has
   * abandoned says nothing about the other one.
   */
  async secure(address: string, socket: Socket, isAbandoned = () => false): Promise<Socket> {
    const { tls, isTlsOptional = false, onInsecure } = this.#access
    const failedMs = this.#failedMs.get(address) ?? Number.NEGATIVE_INFINITY
    if (tls === null || (isTlsOptional && performance.now() - failedMs < WITHOUT_TLS_MS)) return socket
    try {
      const context = tls()
      this.#secured.set(socket, context)
      socket.once('close', () => this.#secured.delete(socket))
      return await secured(socket, hostOf(address), context)
    } catch (error) {
      if (isAbandoned()) throw error
      if (isTlsOptional) this.#failedMs.set(address, performance.now())
      else onInsecure?.(address, error)
      throw error
    }
  }
}

/** Begins TLS on a new connection. Rejects if the other end is not `host`. */
function secured(socket: Socket, host: string, secureContext: SecureContext): Promise<Socket> {
  return new Promise((resolve, reject) => {
    // Servers are told the name that is wanted, unless it is an IP address, which TLS does not allow there.
    const servername = isIP(host) === 0 ? host : ''
    const secure = connect({ socket, host, servername, secureContext, ALPNProtocols: ['h2'] }, () => resolve(secure))
    // Also heard later, when a promise that is settled ignores it.
    secure.on('error', reject)
    secure.once('close', () => reject(new Error('the connection was closed during the TLS handshake')))
  })
}

function bearing(authorization: string): CallCredentials {
  const metadata = new Metadata()
  metadata.set('authorization', authorization)
  return CallCredentials.createFromMetadataGenerator((_, send) => send(null, metadata))
}

/** What a connection without grpc-js needs of credentials that `credentialsFor` has made. */
export function accessBy(
  credentials: ChannelCredentials,
): Pick<NodeConnections, 'authorization' | 'usesTls' | 'secure'> {
  if (credentials instanceof NodeConnections) return credentials
  throw new Error('credentials for nodes must be made by credentialsFor')
}

/** The credentials for all channels to nodes, to be used with `CONNECTION_OPTIONS`. */
export function credentialsFor(access: Access): ChannelCredentials {
  return access.tls === null && access.token === null ? PLAIN_CREDENTIALS : new NodeConnections(access)
}

/**
 * Closes the connections that were made with other certificates than those that `Access.tls` gives now. So both ends prove
 * again who they are.
 */
export function renewConnections(credentials: ChannelCredentials): void {
  if (credentials instanceof NodeConnections) credentials.renew()
}

/** Whether calls with these credentials carry an access token. */
export function hasToken(credentials: ChannelCredentials): boolean {
  return credentials instanceof NodeConnections && credentials.authorization !== null
}

/** Credentials without encryption and without a token. */
export const PLAIN_CREDENTIALS: ChannelCredentials = new NodeConnections({ tls: null, token: null })
