import { isIP, type Socket } from 'node:net'
import { connect, type SecureContext } from 'node:tls'
import { CallCredentials, ChannelCredentials, type experimental, Metadata } from '@grpc/grpc-js'
import { hostOf } from './address.ts'
import { closeWhenSilent } from './silence.ts'

/** How long a connection may be silent before it is closed, in ms. A live node sends something every second. */
export const SILENT_MS_MAX = 3_000

/** If TLS is optional, new connections use plaintext for this many ms after a failed TLS handshake. */
const PLAINTEXT_FALLBACK_MS = 2_000

/** How connections are encrypted and authenticated. */
export interface Access {
  /** Returns the certificates for each new connection, and may throw. Set this field to null to disable TLS. */
  readonly tls: (() => SecureContext) | null
  /** The access token sent with every call, if any. */
  readonly token: string | null
  /**
   * Whether to fall back to plaintext for a short time after a failed handshake. Later connections try TLS again,
   * because the node may have been restarted with TLS enabled.
   */
  readonly isTlsOptional?: boolean
  /** A connection is closed after it has received nothing for this many ms. Default: `SILENT_MS_MAX`. */
  readonly silentMsMax?: number
  /** Called with the address and the error when a connection cannot be secured. */
  readonly onInsecure?: (address: string, error: unknown) => void
}

/**
 * After a certificate change, we close the old connections one by one at this interval, so that they are not all down
 * at the same time.
 */
const RENEWAL_MS = 300

/**
 * Custom grpc-js credentials. Unlike the built-in credentials, they can send a token without TLS, fall back to
 * plaintext, and detect an unresponsive peer.
 */
class NodeCredentials extends ChannelCredentials {
  readonly #access: Access
  readonly #callCredentials: CallCredentials
  /** The time of the last failed handshake, by address. */
  readonly #failedMs = new Map<string, number>()
  /** The open TLS connections, and the certificates that each one used. */
  readonly #secured = new Map<Socket, SecureContext>()

  constructor(access: Access) {
    super()
    this.#access = access
    this.#callCredentials =
      this.authorization === null ? CallCredentials.createEmpty() : callCredentialsFor(this.authorization)
  }

  /** The `authorization` header sent with every call, if any. */
  get authorization(): string | null {
    return this.#access.token === null ? null : `Bearer ${this.#access.token}`
  }

  get usesTls(): boolean {
    return this.#access.tls !== null
  }

  override _isSecure(): boolean {
    return this.usesTls
  }

  /**
   * gRPC shares connections between channels that have equal credentials. Compare by identity, so that each instance
   * gets its own connections.
   */
  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(target: experimental.GrpcUri): experimental.SecureConnector {
    return {
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => this.#callCredentials,
      destroy: () => {},
      connect: async (socket) => {
        closeWhenSilent(socket, this.#access.silentMsMax ?? SILENT_MS_MAX)
        const secured = await this.secure(target.path, socket)
        return { socket: secured, secure: secured !== socket }
      },
    }
  }

  /** Closes the connections that use outdated certificates. See `renewConnections`. */
  renew(): void {
    const context = this.#access.tls?.()
    const earlier = [...this.#secured].filter(([, made]) => made !== context)
    for (const [index, [socket]] of earlier.entries()) setTimeout(() => socket.destroy(), index * RENEWAL_MS).unref()
  }

  /**
   * Starts TLS on a new connection to `address`, if TLS is enabled. Returns the socket to use.
   *
   * `isAbandoned` must return true if the caller has cancelled the connection attempt. A cancelled attempt does not
   * count as a TLS failure.
   */
  async secure(address: string, socket: Socket, isAbandoned = () => false): Promise<Socket> {
    const { tls, isTlsOptional = false, onInsecure } = this.#access
    const failedMs = this.#failedMs.get(address) ?? Number.NEGATIVE_INFINITY
    if (tls === null || (isTlsOptional && performance.now() - failedMs < PLAINTEXT_FALLBACK_MS)) return socket
    try {
      const context = tls()
      this.#secured.set(socket, context)
      socket.once('close', () => this.#secured.delete(socket))
      return await startTls(socket, hostOf(address), context)
    } catch (error) {
      if (isAbandoned()) throw error
      if (isTlsOptional) this.#failedMs.set(address, performance.now())
      else onInsecure?.(address, error)
      throw error
    }
  }
}

/** Starts TLS on a new connection. Rejects if the peer's certificate is not valid for `host`. */
function startTls(socket: Socket, host: string, secureContext: SecureContext): Promise<Socket> {
  return new Promise((resolve, reject) => {
    // Send the host name for SNI. Omit it if the host is an IP address, which SNI does not allow.
    const servername = isIP(host) === 0 ? host : ''
    const secure = connect({ socket, host, servername, secureContext, ALPNProtocols: ['h2'] }, () => resolve(secure))
    // This listener stays attached after the handshake. That is harmless, because `reject` has no effect once the
    // promise has resolved.
    secure.on('error', reject)
    secure.once('close', () => reject(new Error('the connection was closed during the TLS handshake')))
  })
}

function callCredentialsFor(authorization: string): CallCredentials {
  const metadata = new Metadata()
  metadata.set('authorization', authorization)
  return CallCredentials.createFromMetadataGenerator((_, send) => send(null, metadata))
}

/**
 * Extracts the token and TLS settings from `credentials`, so that they can be used without grpc-js. The credentials
 * must come from `credentialsFor`.
 */
export function accessFromCredentials(
  credentials: ChannelCredentials,
): Pick<NodeCredentials, 'authorization' | 'usesTls' | 'secure'> {
  if (credentials instanceof NodeCredentials) return credentials
  throw new Error('credentials for nodes must be made by credentialsFor')
}

/** The credentials for all channels to nodes, to be used with `CONNECTION_OPTIONS`. */
export function credentialsFor(access: Access): ChannelCredentials {
  return access.tls === null && access.token === null ? PLAIN_CREDENTIALS : new NodeCredentials(access)
}

/**
 * Closes the connections that still use old certificates, so that both ends must authenticate again. `Access.tls`
 * supplies the current certificates.
 */
export function renewConnections(credentials: ChannelCredentials): void {
  if (credentials instanceof NodeCredentials) credentials.renew()
}

/** Whether calls with these credentials carry an access token. */
export function hasToken(credentials: ChannelCredentials): boolean {
  return credentials instanceof NodeCredentials && credentials.authorization !== null
}

/** Credentials without encryption and without a token. */
export const PLAIN_CREDENTIALS: ChannelCredentials = new NodeCredentials({ tls: null, token: null })
