import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { within } from '../../session/deadline.ts'

// For performance, this file adds event listeners per connection rather than per request. Per-request listeners would
// cost more than the rest of the request handling combined.

/** The grace period for requests in progress at shutdown, in ms. */
const SHUTDOWN_GRACE_MS = 1_000

/**
 * Closes connections that have been silent for too long, e.g. because the client stopped reading. A client that is just
 * waiting for its response stays connected.
 *
 * At shutdown, requests in progress get a grace period. Event streams get none, because they never finish.
 */
export function addConnectionCleanup(app: FastifyInstance): void {
  /** The most recent response on each connection. */
  const latest = new Map<Socket, ServerResponse>()
  const listen = ({ socket }: IncomingMessage, response: ServerResponse) => {
    if (!latest.has(socket)) socket.once('close', () => latest.delete(socket))
    latest.set(socket, response)
  }
  app.server.on('request', listen)
  app.server.on('timeout', (socket: Socket) => {
    const isWaiting = latest.get(socket)?.closed === false
    if (!isWaiting || socket.writableLength > 0) socket.destroy()
  })
  app.addHook('preClose', async () => {
    const open = [...latest.values()].filter((response) => !response.closed && !isEventStream(response))
    await within(SHUTDOWN_GRACE_MS, Promise.all(open.map(untilClosed)))
  })
}

function isEventStream(response: ServerResponse): boolean {
  return String(response.getHeader('content-type')).startsWith('text/event-stream')
}

/** Resolves when the response is complete or the client has disconnected. */
function untilClosed(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    if (response.closed) resolve()
    else response.once('close', resolve)
  })
}

const SIGNALS = new WeakMap<Socket, AbortSignal>()

/** Returns a signal that fires when the client disconnects. All requests on a connection share the same signal. */
export function disconnectSignal({ raw }: Pick<FastifyReply, 'raw'>): AbortSignal {
  const { socket } = raw.req
  const known = SIGNALS.get(socket)
  if (known !== undefined) return known
  const gone = new AbortController()
  SIGNALS.set(socket, gone.signal)
  if (socket.destroyed) gone.abort()
  else socket.once('close', () => gone.abort())
  return gone.signal
}
