import type { Server, TLSSocket } from 'node:tls'
import {
  isSameIdentity,
  readIdentity,
  SERVER_OPTION_NAMES,
  serverContextOptions,
  TlsError,
  type TlsSettings,
} from '../../../proto/transport/tls/credentials.ts'
import { describeAuthFailure, isTrusted, type Trust, trustOf } from '../../../proto/transport/tls/trust.ts'
import type { ServingLog } from '../../../proto/wire/frontend-options.ts'

/** The interval at which the TLS files are reloaded, in ms. */
const RELOAD_MS = 2_000

/**
 * Loads the server's certificates and reloads them periodically, so that renewal needs no restart. Throws a `TlsError`
 * if a file is missing or invalid at startup.
 *
 * If clients must present certificates, two callbacks enforce that requirement:
 * - `reject` is called when a client connects without a valid certificate.
 * - `dismiss` is called when a connected client's certificate stops being valid.
 */
export function renewIdentity(
  server: Server,
  { files, certifiesClients }: TlsSettings,
  log: ServingLog,
  reject: (socket: TLSSocket, why: string) => void,
  dismiss: (socket: TLSSocket) => void,
): void {
  let identity = readIdentity(files, SERVER_OPTION_NAMES)
  server.setSecureContext(serverContextOptions(identity))
  const trusts = new Map<TLSSocket, Trust>()
  const examine = (socket: TLSSocket) => {
    const isProven = socket.authorized && socket.getPeerCertificate().raw !== undefined
    if (!isProven) return reject(socket, describeAuthFailure(socket))
    trusts.set(socket, trustOf(socket))
    socket.once('close', () => trusts.delete(socket))
  }
  if (certifiesClients) server.on('secureConnection', examine)
  const reload = () => {
    try {
      const found = readIdentity(files, SERVER_OPTION_NAMES)
      if (isSameIdentity(found, identity)) return
      identity = found
      server.setSecureContext(serverContextOptions(identity))
    } catch (error) {
      // Keep using the previous certificates. Do not log a `TlsError`, because the node already reports invalid files.
      if (!(error instanceof TlsError))
        log.error({ err: error }, 'could not reload the certificates for HTTP or etcd clients')
    }
  }
  const timer = setInterval(() => {
    reload()
    for (const [socket, trust] of trusts) {
      if (isTrusted(trust, identity, Date.now())) continue
      trusts.delete(socket)
      dismiss(socket)
    }
  }, RELOAD_MS).unref()
  server.once('close', () => clearInterval(timer))
}
