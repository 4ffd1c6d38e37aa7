import type { Server } from 'node:http'
import { Server as TlsServer } from 'node:https'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import type { TlsSettings } from '../../../proto/transport/tls/credentials.ts'
import { ThrottledReporter } from '../../../proto/transport/tls/reports.ts'
import type { ServingLog } from '../../../proto/wire/frontend-options.ts'
import { renewIdentity } from '../shared/renew-identity.ts'
import { LIMITS } from './limits.ts'
import { HttpError } from './problem.ts'

/** When a client's certificate becomes invalid, a request in progress gets this many ms to finish. */
const GRACE_PERIOD_MS = 5_000

/**
 * Returns the TLS server options for client certificates. Asking for a certificate makes browsers prompt the user, so
 * we ask only when necessary. We verify the certificate after the handshake, so that we can send a rejected client an
 * explanation.
 */
export function certificateOptions({ certifiesClients }: TlsSettings) {
  return { requestCert: certifiesClients, rejectUnauthorized: false } as const
}

/**
 * Sets up client certificate checks and TLS file reloading. If the settings require client certificates, clients
 * without a valid one are rejected. Call this before adding any route. Throws a `TlsError` if a file is missing or
 * invalid.
 */
export function setUpTls(app: FastifyInstance, settings: TlsSettings, log: ServingLog): void {
  const server = tlsServerOf(app.server)
  const reports = new ThrottledReporter((address, why) => log.warn({ address, why }, 'TLS connection failed'))
  /** Maps each rejected connection to the reason it was rejected. */
  const rejections = new WeakMap<object, string>()
  /** Connections with a request in progress. */
  const busy = new WeakSet<object>()
  const reject = (socket: TLSSocket, why: string) => {
    rejections.set(socket, why)
    reports.add(socket.remoteAddress ?? 'a client', why)
  }
  /** Closes a connection, after a grace period if a request is in progress. The client may reconnect. */
  const dismiss = (socket: TLSSocket) => {
    setTimeout(() => socket.destroy(), busy.has(socket) ? GRACE_PERIOD_MS : 0).unref()
  }
  rejectPlainHttp(server)
  server.on('request', ({ socket }, response) => {
    busy.add(socket)
    response.on('finish', () => busy.delete(socket))
  })
  app.addHook('onRequest', async ({ raw }) => {
    const why = rejections.get(raw.socket)
    if (why === undefined) return
    const remedy = 'Use a certificate from an authority that the node accepts; see docs/operating/tls.md'
    throw new HttpError('not_allowed', 403, `this node refuses the connection: ${why}. ${remedy}.`)
  })
  renewIdentity(server, settings, log, reject, dismiss)
}

function tlsServerOf(server: Server): TlsServer {
  if (server instanceof TlsServer) return server
  throw new Error('a server without TLS needs no certificates')
}

/** The first byte of every TLS connection, which marks a handshake record. No HTTP request starts with this byte. */
const HANDSHAKE = 0x16

const TEXT = 'This node serves HTTPS: use https:// instead of http://.\n'
const RESPONSE = [
  'HTTP/1.1 400 Bad Request',
  'content-type: text/plain; charset=utf-8',
  `content-length: ${TEXT.length}`,
  'connection: close',
  '',
  TEXT,
].join('\r\n')

/** Responds to plain HTTP with instructions to use HTTPS. Otherwise the connection would close without a response. */
function rejectPlainHttp(server: TlsServer): void {
  const listeners = server.listeners('connection')
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) => {
    const timer = setTimeout(() => socket.destroy(), LIMITS.headersMs)
    socket.once('close', () => clearTimeout(timer))
    // Ignore socket errors until the TLS server takes over the connection and handles them itself.
    const ignore = () => undefined
    socket.on('error', ignore)
    socket.once('readable', () => {
      const first: Buffer | null = socket.read(1)
      if (first === null) return
      if (first[0] !== HANDSHAKE) {
        socket.resume().end(RESPONSE)
        return
      }
      clearTimeout(timer)
      socket.unshift(first)
      socket.off('error', ignore)
      for (const serve of listeners) serve.call(server, socket)
    })
  })
}
