import type { Http2Server, ServerHttp2Session } from 'node:http2'
import type { Socket } from 'node:net'
import { type Server, ServerCredentials } from '@grpc/grpc-js'
import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { onOpenStream } from './open-streams.ts'

/**
 * Passes a socket to grpc-js, and synchronously calls `onSession` with the new HTTP/2 session. If the client did not
 * offer HTTP/2 in its TLS handshake, `onSession` is not called.
 */
export type Inject = (socket: Socket, onSession: (session: ServerHttp2Session) => void) => void

/** Returns a function that injects connections into `server`. Any TLS handshake must be complete before injection. */
export function injectorFor(server: Server): Inject {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  const http2 = newestHttp2Server(server)
  http2.updateSettings({ initialWindowSize: STREAM_WINDOW_BYTES })
  http2.on('session', (session) => {
    // At this point the session has only Node.js's default listener, which forwards every stream to the server. Replace
    // it with a listener that skips closed streams, because grpc-js cannot handle them.
    session.removeAllListeners('stream')
    onOpenStream(session, (stream, headers) => http2.emit('stream', stream, headers))
  })
  return (socket, onSession) => {
    http2.on('session', onSession)
    injector.injectConnection(socket)
    http2.off('session', onSession)
  }
}

/**
 * Returns the most recently created HTTP/2 server inside grpc-js. This is our only use of a private grpc-js field.
 *
 * The default flow-control windows limit uploads to 64 KiB per round trip. grpc-js has no option to enlarge them and
 * does not expose its sessions, so we configure the HTTP/2 server directly.
 *
 * We could instead manage the sessions ourselves and relay each call to grpc-js, but that halves the throughput of
 * `KV.execute` (from 3,600 to 1,900 calls per second, with 32 callers and one node).
 */
function newestHttp2Server(server: Server): Http2Server {
  const { http2Servers } = server as unknown as { readonly http2Servers?: ReadonlyMap<Http2Server, unknown> }
  const newest = [...(http2Servers?.keys() ?? [])].at(-1)
  if (newest === undefined) throw new Error('this version of @grpc/grpc-js is not supported')
  return newest
}
