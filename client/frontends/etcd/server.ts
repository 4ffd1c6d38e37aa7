import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import type { CallNode } from '../shared/node-channel.ts'
import type { ServingLog, ServingOptions } from '../shared/options.ts'
import { renewIdentity } from '../shared/renew-identity.ts'
import { SessionPool } from '../shared/session-pool.ts'
import { acceptCalls, detectProtocol } from './connection.ts'
import { serveGrpc } from './grpc.ts'
import { serveJson } from './json.ts'
import { Leadership } from './leadership.ts'
import { LIMITS } from './limits.ts'
import { methodsOf } from './methods.ts'

/**
 * Serves etcd clients on one port: gRPC over HTTP/2 and JSON over HTTP/1.1. Waits until the server is listening, then
 * returns a function that stops it.
 */
export async function serveEtcd(
  options: ServingOptions,
  log: ServingLog,
  callNode: CallNode | null,
): Promise<() => Promise<void>> {
  const { address, connectionsMax } = options
  const tls = options.tls === null || options.tls.isOptional ? null : options.tls
  const sessions = new SessionPool(options, callNode, { isEtcd: true })
  const methods = methodsOf({ url: `${tls === null ? 'http' : 'https'}://${address}` }, options.hasHistory !== false)
  const port = { methods, sessions, leadership: new Leadership(options.leaderlessMs) }
  const json = createHttpServer((request, response) => {
    request.socket.setTimeout(0)
    void serveJson(request, response, port)
  })
  const open = new Set<Socket>()

  const accept = (socket: Socket) => {
    open.add(socket)
    socket.once('close', () => open.delete(socket))
    socket.on('error', () => socket.destroy())
    socket.setNoDelay(true).setKeepAlive(true, LIMITS.keepAliveMs)
    socket.setTimeout(LIMITS.silentMs, () => socket.destroy())
    detectProtocol(socket, (isHttp2) => {
      if (!isHttp2) return void json.emit('connection', socket)
      socket.setTimeout(0)
      acceptCalls(socket, (call, disconnected) => serveGrpc(call, port, disconnected))
    })
  }

  let server: Server
  if (tls === null) server = createServer(accept)
  else {
    const secure = createTlsServer({
      requestCert: tls.certifiesClients,
      rejectUnauthorized: tls.certifiesClients,
      // Prefer HTTP/1.1. gRPC clients offer only HTTP/2, so a client that offers both protocols must want the JSON API.
      ALPNCallback: ({ protocols }) =>
        protocols.find((name) => name === 'http/1.1') ?? protocols.find((name) => name === 'h2'),
    })
    const end = (socket: TLSSocket) => void socket.destroy()
    renewIdentity(secure, tls, log, end, end)
    secure.on('secureConnection', accept)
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
