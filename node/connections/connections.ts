import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type Metadata, ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js'
import { KVService } from '../../proto/gen/client.ts'
import { ForwardService, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { Http2Connection } from '../../proto/transport/http2/connection.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import {
  ANONYMOUS,
  type Caller,
  type ClientObserver,
  type ConnectedClient,
  callerOf,
  withAddress,
} from '../access/index.ts'
import { Admission } from './admission.ts'
import { Connection, connectionKey, signalsOf } from './connection.ts'
import { DirectCall } from './direct-call.ts'
import { injectorFor } from './injector.ts'
import type { NodeServer } from './node-server.ts'
import { detectProtocol } from './opening.ts'
import { type ListenerTlsOptions, SecureListener, type Serve } from './secure-listener.ts'
import { TaskQueue } from './task-queue.ts'

/**
 * How often the server checks its connections. Each check sends any keepalives that are due, and closes connections
 * whose certificates or tokens are no longer valid.
 */
const ACTIVITY_CHECK_MS = 500

/**
 * The methods that other nodes call. Unlike client calls, these calls are never queued. Once a caller has proved that
 * it is a node, its connection no longer counts towards the limit on client connections.
 */
const PEER_METHODS: ReadonlySet<string> = new Set([PeerService.exchange.path, ForwardService.pass.path])

/** The methods that are rejected when there are too many clients. Monitoring calls are still answered. */
const CLIENT_METHODS: ReadonlySet<string> = new Set([
  StoreService.session.path,
  StoreService.execute.path,
  StoreService.watch.path,
  KVService.execute.path,
])

/**
 * Takes over connection management for `server`, replacing the Node.js defaults that grpc-js would use. Must be called
 * before the server listens. Enforces limits on:
 * - the number of open connections
 * - the number of connections handled per event loop turn
 * - idle time
 * - the amount of data in flight
 *
 * `onFull` is called when `clientsMax` is reached and new clients are rejected. `protection` is null if TLS is
 * disabled. `callers` is notified of the clients. Returns a function that reports the current number of clients.
 */
export function manageConnections(
  server: NodeServer,
  clientsMax: number,
  onFull: () => void,
  protection: ListenerTlsOptions | null = null,
  callers?: ClientObserver,
): () => number {
  const inject = injectorFor(server)
  const open = new Set<Connection>()
  /** The underlying TCP sockets of the connections that grpc-js serves, keyed by their endpoints. */
  const tcpSockets = new Map<string, Socket>()
  const serve: Serve = (socket, tcpSocket, protocol) => {
    server.opening.delete(tcpSocket)
    if (socket.destroyed || tcpSocket.destroyed) return
    if (protocol === 'direct') return serveDirect(server, socket, tcpSocket, open, limits)
    const ends = connectionKey(socket)
    tcpSockets.set(ends, tcpSocket)
    tcpSocket.once('close', () => tcpSockets.get(ends) === tcpSocket && tcpSockets.delete(ends))
    inject(socket, (session) => watchSession(session, tcpSocket, open))
  }
  const secured =
    protection === null
      ? null
      : new SecureListener(protection, serve, (expired) => callers?.rejectedCertificate(expired))
  const limits: Limits = { admission: new Admission(clientsMax, onFull), tasks: new TaskQueue(), clientsMax, secured }
  server.intake = {
    accept: (socket) => {
      if (!limits.admission.admit(socket)) return
      server.opening.add(socket)
      socket.once('close', () => server.opening.delete(socket))
      detectProtocol(socket, (protocol) => {
        limits.tasks.run(() =>
          secured === null || socket.destroyed ? serve(socket, socket, protocol) : secured.accept(socket, protocol),
        )
      })
    },
    interceptor: routingInterceptor(tcpSockets, limits),
  }
  const isShutOut = (caller: Caller): boolean => callers?.isShutOut(caller) === true
  const timer = setInterval(() => {
    if (server.isClosed) clearInterval(timer)
    for (const connection of open) {
      connection.sendKeepaliveIfNeeded()
      const { socket } = connection
      const isUnwanted = limits.admission.isUsedOnlyBy(socket, isShutOut)
      if (isUnwanted) limits.admission.markAsUnwanted(socket)
      if (isUnwanted || secured?.isTrusted(socket) === false) connection.closeGracefully()
    }
  }, ACTIVITY_CHECK_MS).unref()
  if (callers !== undefined) callers.listClients = () => listClients(limits)
  return () => limits.admission.clients.size
}

/** A connection that has made no call is attributed to its address. */
function* listClients({ admission, secured }: Limits): Generator<ConnectedClient> {
  for (const socket of admission.clients) {
    const callers = admission.callersOf(socket)
    yield {
      callers: callers.length > 0 ? callers : [withAddress(ANONYMOUS, socket.remoteAddress)],
      certificate: secured?.certificateOf(socket),
    }
  }
}

interface Limits {
  readonly admission: Admission
  readonly tasks: TaskQueue
  readonly clientsMax: number
  /** The TLS listener, or null if TLS is disabled. */
  readonly secured: SecureListener | null
}

/** An incoming call. Its connection is served either by grpc-js or by our own HTTP/2 code (see `serveDirect`). */
interface IncomingCall {
  readonly path: string
  readonly metadata: Metadata
  serve(): void
  reject(why: Status): void
  /** Registers a callback that runs when the response starts. It does not run if the call is rejected outright. */
  onAccepted(accepted: () => void): void
}

/** Serves or rejects a call. `tcpSocket` is the connection's underlying socket, below any TLS layer. */
function route(call: IncomingCall, tcpSocket: Socket, { admission, tasks, clientsMax, secured }: Limits): void {
  if (PEER_METHODS.has(call.path)) {
    if (secured?.hasCertificateOrIsPlaintext(tcpSocket) === false) {
      return call.reject({ code: status.UNAUTHENTICATED, details: 'nodes need a certificate.' })
    }
    call.onAccepted(() => {
      if (secured?.mayBeNode(tcpSocket) !== false) admission.markAsPeer(tcpSocket)
    })
    return call.serve()
  }
  if (admission.isRejected(tcpSocket) && CLIENT_METHODS.has(call.path)) {
    const details = `it serves ${clientsMax} connections, the maximum that its limit on open files allows.`
    return call.reject({ code: status.UNAVAILABLE, details })
  }
  admission.addCaller(tcpSocket, withAddress(callerOf(call.metadata), tcpSocket.remoteAddress))
  tasks.run(call.serve)
}

/**
 * Serves a connection with our own HTTP/2 code instead of grpc-js. The connection stays in the `open` set until it
 * closes.
 */
function serveDirect(
  server: NodeServer,
  socket: Socket,
  tcpSocket: Socket,
  open: Set<Connection>,
  limits: Limits,
): void {
  const direct = new Http2Connection({
    called: (headers, accept) => {
      const call = new DirectCall(socket, headers, accept)
      const arrival: IncomingCall = {
        path: call.path,
        metadata: call.metadata,
        serve: () => call.hasEnded || server.serve(call),
        reject: (why) => call.reject(why),
        onAccepted: (accepted) => {
          call.onAccepted = accepted
        },
      }
      route(arrival, tcpSocket, limits)
    },
    closed: () => {
      open.delete(connection)
      server.direct.delete(direct)
    },
  })
  const connection = new Connection(tcpSocket, direct)
  open.add(connection)
  server.direct.add(direct)
  direct.attach(socket)
}

/** Monitors a connection that grpc-js serves. The connection stays in the `open` set until it closes. */
function watchSession(session: ServerHttp2Session, tcpSocket: Socket, open: Set<Connection>): void {
  const connection = new Connection(tcpSocket, signalsOf(session))
  open.add(connection)
  session.once('close', () => open.delete(connection))
  session.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (!PEER_METHODS.has(headers[':path'] ?? '')) stream.once('close', () => connection.onCallFinished(stream))
  })
}

/**
 * Returns a grpc-js interceptor that passes each call through `route`. grpc-js does not start a handler until the
 * request headers (metadata) arrive, so we delay a call by holding back its headers.
 */
function routingInterceptor(tcpSockets: ReadonlyMap<string, Socket>, limits: Limits): ServerInterceptor {
  return ({ path }, call) => {
    let isCancelled = false
    let onAccepted = () => {}
    const arrived = (metadata: Metadata, serve: () => void): void => {
      const tcpSocket = tcpSockets.get(connectionKey(call.getConnectionInfo()))
      if (tcpSocket === undefined)
        return call.sendStatus({ code: status.UNAVAILABLE, details: 'the connection is closed.' })
      const arrival: IncomingCall = {
        path,
        metadata,
        serve: () => isCancelled || serve(),
        reject: (why) => call.sendStatus(why),
        onAccepted: (accepted) => {
          onAccepted = accepted
        },
      }
      route(arrival, tcpSocket, limits)
    }
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (metadata, passOn) => arrived(metadata, () => passOn(metadata)),
          onCancel: () => {
            isCancelled = true
          },
        }),
      sendMetadata: (metadata, next) => {
        onAccepted()
        next(metadata)
      },
    })
  }
}
