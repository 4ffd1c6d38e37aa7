import type { Caller } from './caller.ts'

export interface ClientCertificate {
  /** The common name. */
  readonly name: string
  readonly createdMs: number
  readonly expiresMs: number
}

/** An open connection of a client. */
export interface ConnectedClient {
  readonly callers: readonly Caller[]
  readonly certificate: ClientCertificate | undefined
}

/** Relates a server's connections to the credentials that they use. */
export interface ClientObserver {
  /** The server sets this function once it listens. */
  listClients: () => Iterable<ConnectedClient>
  /** Whether the caller's token was valid, but no longer is. An unknown token may only be too new for this node. */
  isShutOut(caller: Caller): boolean
  /** Reports an attempt whose token is missing or invalid. */
  rejected(caller: Caller): void
  /** Reports a connection that was rejected because its certificate has expired. */
  rejectedCertificate(certificate: ClientCertificate): void
}
