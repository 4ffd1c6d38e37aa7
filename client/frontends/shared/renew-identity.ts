import type { Server, TLSSocket } from 'node:tls'
import {
  isSameIdentity,
  readIdentity,
  SERVER_NAMES,
  serverContextOptions,
  TlsError,
  type TlsSettings,
} from '../../../proto/transport/tls/credentials.ts'
import { distrustOf, isTrusted, type Trust, trustOf } from '../../../proto/transport/tls/trust.ts'
import type { ServingLog } from './options.ts'

/** Interval at which the files are read again, in ms. */
const RELOAD_MS = 2_000

/**
 * Loads the server's certificates, and reloads the files until the server closes, so that a renewal needs no restart.
 * If client certificates are required, `refuse` is called for a new connection without a valid one, and `dismiss` for
 * an open connection that would no longer be accepted. Throws a `TlsError` if a file is missing or invalid.
 */
export function renewIdentity(
  server: Server,
  { files, certifiesClients }: TlsSettings,
  log: ServingLog,
  refuse: (socket: TLSSocket, why: string) => void,
  dismiss: (socket: TLSSocket) => void,
): void {
  let identity = readIdentity(files, SERVER_NAMES)
  server.setSecureContext(serverContextOptions(identity))
  const trusts = new Map<TLSSocket, Trust>()
  const examine = (socket: TLSSocket) => {
    const isProven = socket.authorized && socket.getPeerCertificate().raw !== undefined
    if (!isProven) return refuse(socket, distrustOf(socket))
    trusts.set(socket, trustOf(socket))
    socket.once('close', () => trusts.delete(socket))
  }
  if (certifiesClients) server.on('secureConnection', examine)
  const look = () => {
    try {
      const found = readIdentity(files, SERVER_NAMES)
      if (isSameIdentity(found, identity)) return
      identity = found
      server.setSecureContext(serverContextOptions(identity))
    } catch (error) {
      // The node itself reports invalid files. The previous certificates stay in use.
      if (!(error instanceof TlsError)) log.error({ err: error }, 'the certificates for HTTP cannot be replaced')
    }
  }
  const timer = setInterval(() => {
    look()
    for (const [socket, trust] of trusts) {
      if (isTrusted(trust, identity, Date.now())) continue
      trusts.delete(socket)
      dismiss(socket)
    }
  }, RELOAD_MS).unref()
  server.once('close', () => clearInterval(timer))
}
