import { isIP } from 'node:net'
import { hostname } from 'node:os'
import cors from '@fastify/cors'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { hostOf } from '../../../proto/transport/address.ts'
import type { ServingOptions } from '../shared/options.ts'
import { ASSETS } from './console.ts'
import { HttpError } from './problem.ts'

/**
 * Keeps web pages of other origins from reading and writing. A browser on the operator's machine can reach the node, and would
 * otherwise act for any page that it shows.
 *
 * - `Origin` and `Sec-Fetch-Site`, which pages cannot change, tell where a request comes from.
 * - `Host` tells for which name the browser has taken this server. A foreign page could have its own name resolved to the
 *   address of the node, and would then be of the same origin.
 */
export function guardOrigins(app: FastifyInstance, { address, servers, origins }: ServingOptions): void {
  const allowed: ReadonlySet<string> = new Set(origins)
  const hosts: ReadonlySet<string> = new Set([
    'localhost',
    hostname().toLowerCase(),
    ...[address, ...servers].map(nameOf),
    ...origins.map((origin) => new URL(origin).hostname),
  ])
  /** The last value of `Host` that was right. Most requests have the same. */
  let known = ''
  const isOwnHost = (host: string): boolean => {
    if (host === known) return true
    const name = nameOf(host)
    // Every browser sends the name. An address was not looked up, so nobody has had it resolved to this node.
    if (name !== '' && isIP(name) === 0 && !hosts.has(name)) return false
    known = host
    return true
  }
  app.addHook('onRequest', (request, _reply, done) => {
    const { host = '', origin } = request.headers
    if (!isOwnHost(host)) {
      const remedy = `add --http-origin ${request.protocol}://${host} if this name belongs to the node`
      throw new HttpError('not_allowed', 421, `This node is not known as ${host}; ${remedy}.`)
    }
    // The console's own files are no secret. A browser names the origin of each script that it loads, and through a proxy that is not
    // the name of this node. So the page can at least show why its requests are refused.
    if (request.url.startsWith(ASSETS)) return done()
    const isOwn = origin === `${request.protocol}://${host}`
    if (origin === undefined ? isEmbedded(request) : !isOwn && !allowed.has(origin)) {
      const from = origin === undefined ? 'other origins' : origin
      throw new HttpError('not_allowed', 403, `Pages of ${from} may not use this node; --http-origin allows an origin.`)
    }
    done()
  })
  if (origins.length > 0) {
    app.register(cors, {
      origin: [...origins],
      methods: ['GET', 'PUT', 'POST', 'DELETE'],
      exposedHeaders: ['etag', 'retry-after', 'www-authenticate'],
      maxAge: 600,
    })
  }
}

/** Whether another site's page has embedded the request, as the source of an image or a frame. Links may lead here. */
function isEmbedded({ headers }: FastifyRequest): boolean {
  const site = headers['sec-fetch-site']
  return (site === 'cross-site' || site === 'same-site') && headers['sec-fetch-dest'] !== 'document'
}

/** As browsers compare hosts. */
function nameOf(address: string): string {
  return hostOf(address).toLowerCase()
}
