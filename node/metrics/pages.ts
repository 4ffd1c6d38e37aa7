import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { describeListenError } from '../../proto/util/listen-error.ts'

/**
 * The maximum number of connections to the metrics server. The limit is low so that the node has enough file
 * descriptors left for its data files and peer connections.
 */
const CONNECTIONS_MAX = 8
/** The minimum interval between reports of rejected connections. */
const REPORT_MS = 60_000

/**
 * How long a client may take to send its request, in ms. With the Node.js defaults, idle clients could occupy all
 * available connections for a minute.
 */
const HTTP_TIMEOUTS = { headersTimeout: 3_000, requestTimeout: 3_000, connectionsCheckingInterval: 500 } as const

/** The socket inactivity timeout, in ms. It disconnects clients that do not read their response. */
const SOCKET_TIMEOUT_MS = 5_000

const TEXT_CONTENT_TYPE = 'text/plain; charset=utf-8'

export interface Page {
  readonly status: number
  readonly type?: string
  readonly text: string
}

/** The pages, by path. */
export type Pages = Readonly<Record<string, (request: IncomingMessage) => Page | Promise<Page>>>

/**
 * Serves pages at `address` (`host:port`) until the server is closed. `onError` receives errors from rendering a page
 * or accepting a connection.
 *
 * Throws an Error if listening fails. The message is a sentence fragment that callers can include in their own message.
 */
export async function servePages(address: string, pages: Pages, onError: (error: unknown) => void): Promise<Server> {
  const server = createServer(HTTP_TIMEOUTS, (request, response) => {
    pageFor(request, pages)
      .catch((error: unknown): Page => {
        onError(error)
        return { status: 500, text: 'This page could not be generated; see the log of the node.\n' }
      })
      .then((page) => send(response, page))
  })
  server.maxConnections = CONNECTIONS_MAX
  let reportedAtMs = Number.NEGATIVE_INFINITY
  server.on('drop', () => {
    if (performance.now() < reportedAtMs + REPORT_MS) return
    reportedAtMs = performance.now()
    onError(new Error(`rejected a connection, because ${CONNECTIONS_MAX} are open`))
  })
  server.setTimeout(SOCKET_TIMEOUT_MS)
  server.listen(portOf(address), hostOf(address))
  try {
    await once(server, 'listening')
  } catch (error) {
    throw new Error(describeListenError(address, error))
  }
  // An `error` event without a listener would crash the process.
  server.on('error', onError)
  // The metrics server must not keep the process alive after the node stops.
  server.unref()
  return server
}

async function pageFor(request: IncomingMessage, pages: Pages): Promise<Page> {
  const { method = '', url = '' } = request
  const path = url.replace(/\?.*$/, '')
  const page = Object.hasOwn(pages, path) ? pages[path] : undefined
  if (page === undefined) {
    return { status: 404, text: `There is no such page. The pages are ${Object.keys(pages).join(', ')}.\n` }
  }
  if (method !== 'GET' && method !== 'HEAD') return { status: 405, text: 'Only GET and HEAD are allowed.\n' }
  return page(request)
}

function send(response: ServerResponse, { status, type = TEXT_CONTENT_TYPE, text }: Page): void {
  const body = Buffer.from(text)
  response.writeHead(status, {
    'content-type': type,
    'content-length': body.length,
    'cache-control': 'no-store',
    ...(status === 405 && { allow: 'GET, HEAD' }),
  })
  // Node.js sends no body in response to HEAD.
  response.end(body)
}
