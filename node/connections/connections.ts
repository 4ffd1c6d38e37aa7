import type { Http2Server, IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { status } from '@grpc/grpc-js'
import { KVService } from '../../proto/gen/client.ts'
import { ForwardService, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { Http2Connection } from '../../proto/transport/http2/connection.ts'
import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import { Admission } from './admission.ts'
import { Connection, signalsOf } from './connection.ts'
import { DirectCall } from './direct-call.ts'
import type { NodeServer } from './node-server.ts'
import { type Protocol, readOpening } from './opening.ts'
import { listenersOf, type Protection, refuseCall, SecureListener } from './secure-listener.ts'
import { TaskQueue } from './task-queue.ts'

/** Interval in ms at which connections are checked for incoming data. */
const LOOK_MS = 500

/** Calls from other nodes. They are served at once, and do not count as clients when the other end has proved to be a node. */
const OF_PEERS: ReadonlySet<string> = new Set([PeerService.exchange.path, ForwardService.pass.path])

/** Calls that are refused if there are too many clients. Calls for monitoring are still answered. */
const OF_CLIENTS: ReadonlySet<string> = new Set([
  StoreService.session.path,
  StoreService.execute.path,
  StoreService.watch.path,
  KVService.execute.path,
])

/**
 * Takes over the connections made to `server`. It limits their number, how many are handled per turn of the event loop,
 * how long they may be silent, and how much data may be in flight; grpc-js leaves this to the defaults of Node.js. Must
 * be called in the same turn of the event loop in which the server began to listen. `onFull` is called when there are
 * `clientsMax` clients and further ones are refused. `protection`: null: without TLS. Returns a function that counts the
 * clients.
 */
export function takeConnections(
  server: NodeServer,
  clientsMax: number,
  onFull: () => void,
  protection: Protection | null = null,
): () => number {
  const listeners = [...listenersOf(server)]
  const secured = protection === null ? null : new SecureListener(server, protection)
  const limits: Limits = { admission: new Admission(clientsMax, onFull), tasks: new TaskQueue(), clientsMax, secured }
  const open = new Set<Connection>()
  let accepted: Socket
  /** `carrier`: the socket below TLS, or else `socket` itself. `serve` leaves the connection to grpc-js. */
  const begin = (socket: Socket, carrier: Socket, protocol: Protocol, serve: () => void): void => {
    accepted = carrier
    server.opening.delete(carrier)
    if (socket.destroyed || carrier.destroyed) return
    if (protocol === 'direct') takeDirect(server, socket, carrier, open, limits)
    else serve()
  }
  for (const listener of listeners) {
    interpose(listener, 'connection', (serve, socket: Socket) => {
      // While the connection waits, nothing else listens for its errors.
      socket.on('error', () => undefined)
      if (!limits.admission.admit(socket)) return
      server.opening.add(socket)
      socket.once('close', () => server.opening.delete(socket))
      readOpening(socket, (protocol) => {
        const plain = () => begin(socket, socket, protocol, serve)
        limits.tasks.run(() =>
          secured === null || socket.destroyed ? plain() : secured.enter(socket, protocol, plain),
        )
      })
    })
  }
  if (secured !== null) {
    interpose(secured.http2, 'secureConnection', (serve, socket: TLSSocket) => {
      socket.on('error', () => undefined)
      const carrier = secured.admit(socket)
      if (carrier !== null) readOpening(socket, (protocol) => begin(socket, carrier, protocol, serve))
    })
  }
  for (const listener of secured === null ? listeners : [...listeners, secured.http2]) {
    // Emitted synchronously within `serve`, so `accepted` is the socket of this session.
    takeSessions(listener, () => accepted, open, limits)
  }
  const timer = setInterval(() => {
    if (server.isClosed) clearInterval(timer)
    for (const connection of open) {
      connection.showProgress()
      if (secured?.isTrusted(connection.socket) === false) connection.dismiss()
    }
  }, LOOK_MS).unref()
  return () => limits.admission.clients
}

interface Limits {
  readonly admission: Admission
  readonly tasks: TaskQueue
  readonly clientsMax: number
  /** Null: without TLS. */
  readonly secured: SecureListener | null
}

/** A call that has arrived, on either kind of connection. */
interface Arrival {
  readonly path: string
  serve(): void
  refuse(why: Status): void
  /** Calls `accepted` when the service begins to respond. If it refuses the call, it only sends a status. */
  onAccepted(accepted: () => void): void
}

/** Serves or refuses a call on the connection that `carrier` carries. */
function route(call: Arrival, carrier: Socket, { admission, tasks, clientsMax, secured }: Limits): void {
  if (OF_PEERS.has(call.path)) {
    if (secured?.isProven(carrier) === false) {
      return call.refuse({ code: status.UNAUTHENTICATED, details: 'Nodes need a certificate.' })
    }
    call.onAccepted(() => {
      if (secured?.mayBeNode(carrier) !== false) admission.isOfPeer(carrier)
    })
    return call.serve()
  }
  if (admission.isRefused(carrier) && OF_CLIENTS.has(call.path)) {
    const details = `It serves ${clientsMax} connections, as many as its limit on open files has room for.`
    return call.refuse({ code: status.UNAVAILABLE, details })
  }
  tasks.run(call.serve)
}

/** Serves a connection without grpc-js. It is in `open` until it is closed. */
function takeDirect(server: NodeServer, socket: Socket, carrier: Socket, open: Set<Connection>, limits: Limits): void {
  const direct = new Http2Connection({
    called: (headers, accept) => {
      const call = new DirectCall(socket, headers, accept)
      const arrival: Arrival = {
        path: call.path,
        serve: () => call.hasEnded || server.serve(call),
        refuse: (why) => call.refuse(why),
        onAccepted: (accepted) => {
          call.onAccepted = accepted
        },
      }
      route(arrival, carrier, limits)
    },
    closed: () => {
      open.delete(connection)
      server.direct.delete(direct)
    },
  })
  const connection = new Connection(carrier, direct)
  open.add(connection)
  server.direct.add(direct)
  direct.attach(socket)
}

/** Watches the connections that grpc-js serves. `accepted` returns the socket of the session that begins. */
function takeSessions(listener: Http2Server, accepted: () => Socket, open: Set<Connection>, limits: Limits): void {
  listener.updateSettings({ initialWindowSize: STREAM_WINDOW_BYTES })
  const connections = new WeakMap<ServerHttp2Session, Connection>()
  listener.on('session', (session: ServerHttp2Session) => {
    const connection = new Connection(accepted(), signalsOf(session))
    connections.set(session, connection)
    open.add(connection)
    session.once('close', () => open.delete(connection))
  })
  interpose(listener, 'stream', (serve, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const connection = connections.get(stream.session as ServerHttp2Session)
    if (connection === undefined) return serve()
    const path = headers[':path'] ?? ''
    stream.on('error', () => undefined)
    if (!OF_PEERS.has(path)) stream.once('close', () => connection.ended(stream))
    const arrival: Arrival = {
      path,
      serve: () => stream.destroyed || serve(),
      refuse: ({ code, details }) => refuseCall(stream, code, details),
      onAccepted: (accepted) => onAccepted(stream, accepted),
    }
    route(arrival, connection.socket, limits)
  })
}

function onAccepted(stream: ServerHttp2Stream, accepted: () => void): void {
  const respond = stream.respond.bind(stream)
  stream.respond = (headers, options) => {
    if (options?.endStream !== true) accepted()
    respond(headers, options)
  }
}

/** Replaces the event's listeners by `act`. Its argument `serve` calls the original listeners. */
function interpose<A extends readonly unknown[]>(
  listener: Http2Server,
  event: string,
  act: (serve: () => void, ...about: A) => void,
): void {
  const before = listener.listeners(event)
  listener.removeAllListeners(event)
  listener.on(event, (...about: unknown[]) => {
    const serve = () => {
      for (const hear of before) hear.apply(listener, about)
    }
    act(serve, ...(about as unknown as A))
  })
}
