import { once } from 'node:events'
import { createServer as createHttpServer, type ServerResponse } from 'node:http'
import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { Http2Connection } from '../../../proto/transport/http2/connection.ts'
import { HEADER_LIST_BYTES_MAX } from '../../../proto/transport/http2/hpack.ts'
import type { ServingLog, ServingOptions } from '../../../proto/wire/frontend-options.ts'
import { limitLogger } from '../shared/limit-log.ts'
import type { CallNode } from '../shared/node-channel.ts'
import { streamsMaxOf } from '../shared/rejection.ts'
import { renewIdentity } from '../shared/renew-identity.ts'
import { SessionPool } from '../shared/session-pool.ts'
import { acceptCalls, detectProtocol, type Http2Call } from './connection.ts'
import { serverStopped } from './errors.ts'
import { http1Exchange, http2Exchange } from './exchange.ts'
import { serveGrpc } from './grpc.ts'
import { serveJson } from './json.ts'
import { Leadership } from './leadership.ts'
import { LIMITS } from './limits.ts'
import { methodsOf, type Port } from './methods.ts'

/**
 * Serves etcd clients on one port: gRPC over HTTP/2, and JSON over HTTP/1.1 or HTTP/2. Waits until the server is
 * listening, then returns a function that stops it.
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
  const onLimit = limitLogger(log, 'rejected an etcd request or connection; see docs/reference/limits.md')
  const port: Port = {
    methods,
    sessions,
    leadership: new Leadership(options.leaderlessMs),
    onLimit,
    streams: new Set(),
  }
  /** Each open socket, with its HTTP/2 connection or its latest HTTP/1.1 response. Null before the first request. */
  const open = new Map<Socket, Http2Connection | ServerResponse | null>()
  const json = createHttpServer({ keepAliveTimeout: LIMITS.idleMs, maxHeaderSize: HEADER_LIST_BYTES_MAX })
  const places = { left: streamsMaxOf(connectionsMax) }
  json.on('request', (request, response) => {
    open.set(request.socket.setTimeout(0), response)
    void serveJson(
      http1Exchange(request, response, () => !server.listening, places),
      port,
    )
  })
  const serveHttp2 = (call: Http2Call, disconnected: AbortSignal) =>
    call.isGrpc ? serveGrpc(call, port, disconnected) : serveJson(http2Exchange(call), port)

  const accept = (socket: Socket) => {
    open.set(socket, null)
    socket.once('close', () => open.delete(socket))
    socket.on('error', () => socket.destroy())
    socket.setNoDelay(true).setKeepAlive(true, LIMITS.keepAliveMs)
    socket.setTimeout(LIMITS.silentMs, () => socket.destroy())
    detectProtocol(socket, (isHttp2) => {
      if (!isHttp2) return void json.emit('connection', socket)
      socket.setTimeout(0)
      const connection = acceptCalls(socket, serveHttp2, onLimit)
      open.set(socket, connection)
      if (!server.listening) connection.goAway()
    })
  }

  let server: Server
  if (tls === null) server = createServer(accept)
  else {
    const secure = createTlsServer({
      requestCert: tls.certifiesClients,
      rejectUnauthorized: tls.certifiesClients,
      // A proxy offers both protocols, and only HTTP/2 can carry both gRPC and JSON.
      ALPNProtocols: ['h2', 'http/1.1'],
    })
    const end = (socket: TLSSocket) => void socket.destroy()
    renewIdentity(secure, tls, log, end, end)
    secure.on('secureConnection', accept)
    server = secure
  }
  server.maxConnections = connectionsMax
  server.on('drop', () => onLimit(`${connectionsMax} connections are open`))
  server.listen(portOf(address), hostOf(address))
  await once(server, 'listening')

  return async () => {
    server.close()
    for (const use of open.values()) if (use instanceof Http2Connection) use.goAway()
    for (const fail of port.streams) fail(serverStopped())
    // HTTP/1.1 can announce the shutdown only in a response, so give active clients time for one more request.
    const closingIdle = setTimeout(() => {
      for (const [socket, use] of open)
        if (!(use instanceof Http2Connection) && use?.writableFinished !== false) socket.destroy()
    }, LIMITS.endingMs / 4)
    const closingAll = setTimeout(() => {
      for (const socket of open.keys()) socket.destroy()
    }, LIMITS.endingMs)
    await once(server, 'close')
    clearTimeout(closingIdle)
    clearTimeout(closingAll)
    sessions.close()
  }
}
