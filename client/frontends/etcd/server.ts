import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { performServerHandshake, type ServerHttp2Session } from 'node:http2'
import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import type { CallNode } from '../shared/node-channel.ts'
import type { ServingLog, ServingOptions } from '../shared/options.ts'
import { renewIdentity } from '../shared/renew-identity.ts'
import { SessionPool } from '../shared/session-pool.ts'
import { serveGrpc } from './grpc.ts'
import { serveJson } from './json.ts'
import { LIMITS } from './limits.ts'
import { methodsOf } from './methods.ts'

/** With what a connection with HTTP/2 begins. No method of HTTP/1.1 does. */
const HTTP2 = 'PRI'

/**
 * Serves etcd's clients: gRPC by HTTP/2, and JSON by HTTP/1.1, on one port. Resolves when it listens, with a function that
 * ends it.
 */
export async function serveEtcd(
  options: ServingOptions,
  log: ServingLog,
  callNode: CallNode | null,
): Promise<() => Promise<void>> {
  const { address, servers, connectionsMax } = options
  const tls = options.tls === null || options.tls.isOptional ? null : options.tls
  const sessions = new SessionPool(options, callNode, { isEtcd: true })
  const methods = methodsOf(
    { address: servers[0] ?? '', url: `${tls === null ? 'http' : 'https'}://${address}` },
    options.hasHistory !== false,
  )
  const json = createHttpServer((request, response) => {
    request.socket.setTimeout(0)
    void serveJson(request, response, { methods, sessions })
  })
  const open = new Set<Socket>()

  const accept = (socket: Socket, isHttp2: boolean) => {
    if (!isHttp2) {
      json.emit('connection', socket)
      return
    }
    socket.setTimeout(0)
    const gone = new AbortController()
    const session: ServerHttp2Session = performServerHandshake(socket, {
      maxSessionMemory: LIMITS.connectionMbMax,
    })
    session.on('close', () => gone.abort())
    session.on('error', (error) => log.info({ why: error.message }, 'a client of etcd has broken off'))
    session.on('stream', (stream, headers) => {
      stream.on('error', () => stream.close())
      if (/^application\/grpc/.test(headers['content-type'] ?? '')) {
        void serveGrpc(stream, headers, { methods, sessions, gone: gone.signal })
      } else stream.respond({ ':status': 415 }, { endStream: true })
    })
  }
  const admit = (socket: Socket) => {
    open.add(socket)
    socket.once('close', () => open.delete(socket))
    socket.on('error', () => socket.destroy())
    socket.setNoDelay(true)
    socket.setTimeout(LIMITS.silentMs, () => socket.destroy())
  }

  let server: Server
  if (tls === null) server = createServer((socket) => tellApart(socket, admit, accept))
  else {
    const secure = createTlsServer({
      requestCert: tls.certifiesClients,
      rejectUnauthorized: tls.certifiesClients,
      // Clients that know both send JSON; those of gRPC know HTTP/2 only.
      ALPNCallback: ({ protocols }) =>
        protocols.find((name) => name === 'http/1.1') ?? protocols.find((name) => name === 'h2'),
    })
    const end = (socket: TLSSocket) => void socket.destroy()
    renewIdentity(secure, tls, log, end, end)
    secure.on('secureConnection', (socket: TLSSocket) => {
      admit(socket)
      accept(socket, socket.alpnProtocol === 'h2')
    })
    server = secure
  }
  server.maxConnections = connectionsMax
  server.listen(portOf(address), hostOf(address))
  await once(server, 'listening')

  return async () => {
    server.close()
    const timer = setTimeout(() => {
      for (const socket of open) socket.destroy()
    }, LIMITS.endingMs)
    json.closeIdleConnections()
    await once(server, 'close')
    clearTimeout(timer)
    sessions.close()
  }
}

/** Waits for the first bytes of a connection, which tell its protocol. */
function tellApart(
  socket: Socket,
  admit: (socket: Socket) => void,
  accept: (socket: Socket, isHttp2: boolean) => void,
): void {
  admit(socket)
  const look = () => {
    const first: Buffer | null = socket.read(HTTP2.length)
    if (first === null) return
    socket.off('readable', look)
    socket.unshift(first)
    accept(socket, first.toString('latin1') === HTTP2)
  }
  socket.on('readable', look)
}
