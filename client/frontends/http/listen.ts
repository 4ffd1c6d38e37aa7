import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { Server as TlsServer } from 'node:https'
import { createServer, isIPv6, type Server, type Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { describeListenError } from '../../../proto/util/listen-error.ts'
import type { ServingLog } from '../shared/options.ts'

/** Errors for an address that is in the hosts file but not available, as in containers without IPv6. */
const ABSENT: ReadonlySet<unknown> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT'])

/**
 * Listens on `address` (`host:port`). `localhost` often resolves to both an IPv4 and an IPv6 address, and browsers use
 * either. The name is resolved here, because Fastify would create a separate server for the second address, without the
 * certificate requirement and most limits.
 */
export async function listen(app: FastifyInstance, address: string, log: ServingLog): Promise<void> {
  const host = hostOf(address)
  const found = host === 'localhost' ? await lookup(host, { all: true }) : [{ address: host }]
  const hosts = found.map((each) => each.address)
  await listenAt(app, hosts, portOf(address), log)
}

/**
 * Listens on the first host, and on the others where possible. One server handles all connections, so that its settings
 * apply to all of them.
 */
export async function listenAt(
  app: FastifyInstance,
  [host = '', ...others]: readonly string[],
  port: number,
  log: ServingLog,
): Promise<void> {
  // As in Node.js's own servers, a client may half-close the connection before the response only without TLS.
  const options = { allowHalfOpen: !(app.server instanceof TlsServer), noDelay: true }
  const entrances = others.map((each) => ({
    address: isIPv6(each) ? `[${each}]:${port}` : `${each}:${port}`,
    server: createServer(options, (socket) => pass(socket, app.server)),
  }))
  app.addHook('preClose', async () => {
    for (const { server } of entrances) server.close()
  })
  await app.listen({ host, port })
  for (const { address, server } of entrances) {
    server.listen(port, hostOf(address))
    try {
      await once(server, 'listening')
    } catch (error) {
      if (ABSENT.has((error as NodeJS.ErrnoException).code)) continue
      log.warn({ why: describeListenError(address, error) }, 'HTTP is served on only one of the addresses of localhost')
    }
  }
}

/**
 * Forwards a connection from an additional address to the main server, counting it against that server's connection
 * limit.
 */
function pass(socket: Socket, server: Server): void {
  server.getConnections((_error, open) => {
    // Leave one connection for the first address, because 0 would mean unlimited.
    if (open >= server.maxConnections || server.maxConnections === 1) {
      socket.destroy()
      return
    }
    server.maxConnections -= 1
    socket.once('close', () => {
      server.maxConnections += 1
    })
    server.emit('connection', socket)
  })
}
