import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { Server as TlsServer } from 'node:https'
import { createServer, isIPv6, type Server, type Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { describeListenError } from '../../../proto/util/listen-error.ts'
import type { ServingLog } from '../../../proto/wire/frontend-options.ts'

/**
 * Error codes that mean this machine does not have the requested address. This can happen in a container that has no
 * IPv6 support but still lists `::1` in its hosts file.
 */
const UNAVAILABLE_ADDRESS_CODES: ReadonlySet<unknown> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT'])

/**
 * Listens on `address` (`host:port`).
 *
 * `localhost` often resolves to both an IPv4 and an IPv6 address. Browsers may use either, so this function listens on
 * both. Fastify's built-in support for this is unsuitable, because it creates a second server without the main server's
 * certificate checks and without most of its limits.
 */
export async function listen(app: FastifyInstance, address: string, log: ServingLog): Promise<void> {
  const host = hostOf(address)
  const found = host === 'localhost' ? await lookup(host, { all: true }) : [{ address: host }]
  const hosts = found.map((each) => each.address)
  await listenAt(app, hosts, portOf(address), log)
}

/**
 * Listens on all the given hosts. Only the first host is required; the rest are best effort. A single server handles
 * the connections from every host, so that the same settings apply everywhere.
 */
export async function listenAt(
  app: FastifyInstance,
  [host = '', ...others]: readonly string[],
  port: number,
  log: ServingLog,
): Promise<void> {
  // Allow half-open connections for plain HTTP but not for TLS, as Node.js's own servers do.
  const options = { allowHalfOpen: !(app.server instanceof TlsServer), noDelay: true }
  const listeners = others.map((each) => ({
    address: isIPv6(each) ? `[${each}]:${port}` : `${each}:${port}`,
    server: createServer(options, (socket) => forwardConnection(socket, app.server)),
  }))
  app.addHook('preClose', async () => {
    for (const { server } of listeners) server.close()
  })
  await app.listen({ host, port })
  for (const { address, server } of listeners) {
    server.listen(port, hostOf(address))
    try {
      await once(server, 'listening')
    } catch (error) {
      if (UNAVAILABLE_ADDRESS_CODES.has((error as NodeJS.ErrnoException).code)) continue
      log.warn({ why: describeListenError(address, error) }, 'HTTP is served on only one of the addresses of localhost')
    }
  }
}

/**
 * Passes a connection from a secondary listener to the main server. The connection counts toward the main server's
 * connection limit.
 */
function forwardConnection(socket: Socket, server: Server): void {
  server.getConnections((_error, open) => {
    // A server counts only the connections that it accepted itself. To account for this socket, lower the server's
    // limit by one until the socket closes. The limit must not reach 0, which means unlimited.
    if (open >= server.maxConnections || server.maxConnections === 1) {
      socket.destroy()
      server.emit('drop')
      return
    }
    server.maxConnections -= 1
    socket.once('close', () => {
      server.maxConnections += 1
    })
    server.emit('connection', socket)
  })
}
