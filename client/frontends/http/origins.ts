import { isIP } from 'node:net'
import { hostname } from 'node:os'
import cors from '@fastify/cors'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { hostOf } from '../../../proto/transport/address.ts'
import type { ServingOptions } from '../../../proto/wire/frontend-options.ts'
import { ASSETS } from './console.ts'
import { HttpError } from './problem.ts'

/**
 * Blocks reads and writes by web pages from other origins. A browser on the operator's machine can reach the node, and
 * would otherwise send requests on behalf of any page.
 *
 * - `Origin` and `Sec-Fetch-Site`, which pages cannot change, identify the source of a request.
 * - `Host` is the name that the browser used for this server. Checking it prevents DNS rebinding, where a foreign page
 *   resolves its own name to the node's address and so becomes same-origin.
 */
export function guardOrigins(app: FastifyInstance, { address, servers, origins }: ServingOptions): void {
  const allowed: ReadonlySet<string> = new Set(origins)
  const hosts: ReadonlySet<string> = new Set([
    'localhost',
    hostname().toLowerCase(),
    ...[address, ...servers].map(nameOf),
    ...origins.map((origin) => new URL(origin).hostname),
  ])
  /** Caches the last valid `Host`, which most requests share. */
  let known = ''
  const isOwnHost = (host: string): boolean => {
    if (host === known) return true
    const name = nameOf(host)
    // IP addresses are safe, because DNS rebinding requires a host name. Requests without a `Host` header are also
    // safe, because they cannot come from a browser.
    if (name !== '' && isIP(name) === 0 && !hosts.has(name)) return false
    known = host
    return true
  }
  app.addHook('onRequest', (request, _reply, done) => {
    const { host = '', origin } = request.headers
    if (!isOwnHost(host)) {
      const remedy = `add --http-origin ${request.protocol}://${host} if this name belongs to the node`
      throw new HttpError('not_allowed', 421, `this node is not known as ${host}; ${remedy}.`)
    }
    // The console's assets are not secret, so serve them to any origin. If the operator sets up a proxy but forgets
    // `--http-origin`, the console can still load and explain the mistake.
    if (request.url.startsWith(ASSETS)) return done()
    const isOwn = origin === `${request.protocol}://${host}`
    if (origin === undefined ? isEmbedded(request) : !isOwn && !allowed.has(origin)) {
      const from = origin === undefined ? 'other origins' : origin
      throw new HttpError(
        'not_allowed',
        403,
        `pages from ${from} may not use this node; --http-origin allows an origin.`,
      )
    }
    done()
  })
  if (origins.length > 0) {
    app.register(cors, {
      origin: [...origins],
      methods: ['GET', 'PUT', 'POST', 'PATCH', 'DELETE'],
      exposedHeaders: ['etag', 'retry-after', 'www-authenticate'],
      maxAge: 600,
    })
  }
}

/**
 * Whether the request loads a resource, such as an image or frame, into another site's page. Returns false if the user
 * merely followed a link from another site.
 */
function isEmbedded({ headers }: FastifyRequest): boolean {
  const site = headers['sec-fetch-site']
  return (site === 'cross-site' || site === 'same-site') && headers['sec-fetch-dest'] !== 'document'
}

/** Normalizes a host name for comparison, as browsers do. */
function nameOf(address: string): string {
  return hostOf(address).toLowerCase()
}
