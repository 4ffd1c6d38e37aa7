import type { Server } from 'node:http'
import { Server as TlsServer } from 'node:https'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import type { TlsSettings } from '../../../proto/transport/tls/credentials.ts'
import { Reports } from '../../../proto/transport/tls/reports.ts'
import type { ServingLog } from '../shared/options.ts'
import { renewIdentity } from '../shared/renew-identity.ts'
import { LIMITS } from './limits.ts'
import { HttpError } from './problem.ts'

/** How long a response may go on when the certificate of its client is not valid any more, in ms. */
const LEAVE_MS = 5_000

/**
 * The part of the server's options about certificates of clients. One that they need is checked after the handshake,
 * because a refusal within it would not tell them the reason. Browsers ask their users for one if the server does.
 */
export function certificateOptions({ certifiesClients }: TlsSettings) {
  return { requestCert: certifiesClients, rejectUnauthorized: false } as const
}

/**
 * Refuses clients without a valid certificate if they need one, and uses new files when they change. Call it before the
 * first route is added. Throws a `TlsError` if a file is missing or wrong.
 */
export function protect(app: FastifyInstance, settings: TlsSettings, log: ServingLog): void {
  const server = tlsServerOf(app.server)
  const reports = new Reports((address, why) => log.warn({ address, why }, 'no connection by TLS'))
  /** Why the client at the other end is not served. */
  const refusals = new WeakMap<object, string>()
  /** Connections with a request in progress. */
  const busy = new WeakSet<object>()
  const refuse = (socket: TLSSocket, why: string) => {
    refusals.set(socket, why)
    reports.add(socket.remoteAddress ?? 'a client', why)
  }
  /** The client can open another connection. */
  const dismiss = (socket: TLSSocket) => {
    setTimeout(() => socket.destroy(), busy.has(socket) ? LEAVE_MS : 0).unref()
  }
  refusePlainHttp(server)
  server.on('request', ({ socket }, response) => {
    busy.add(socket)
    response.on('finish', () => busy.delete(socket))
  })
  app.addHook('onRequest', async ({ raw }) => {
    const why = refusals.get(raw.socket)
    if (why === undefined) return
    const remedy = 'Use a certificate from an authority that the node accepts; see docs/operating/tls.md'
    throw new HttpError('not_allowed', 403, `This node refuses the connection: ${why}. ${remedy}.`)
  })
  renewIdentity(server, settings, log, refuse, dismiss)
}

function tlsServerOf(server: Server): TlsServer {
  if (server instanceof TlsServer) return server
  throw new Error('a server without TLS needs no certificates')
}

/** The first byte of a connection with TLS: that of a handshake record. No HTTP request begins with it. */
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

/** Tells clients that use HTTP without TLS what to do. Otherwise the connection would end without a word. */
function refusePlainHttp(server: TlsServer): void {
  const listeners = server.listeners('connection')
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) => {
    const timer = setTimeout(() => socket.destroy(), LIMITS.headersMs)
    socket.once('close', () => clearTimeout(timer))
    // Whoever serves the connection handles its later errors.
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
