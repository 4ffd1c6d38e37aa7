import type { IncomingMessage, ServerResponse } from 'node:http'
import type { FastifyInstance } from 'fastify'
import type { Parsed } from '../json/value.ts'
import type { SessionPool } from '../serving/session-pool.ts'
import { tokenOf } from './calls.ts'
import { parseEntry, readEntry, writeEntry } from './entries.ts'
import type { HttpLimits } from './limits.ts'
import type { Problem } from './problem.ts'
import { COMPRESSED_BYTES_MIN, type Reply, sendProblem } from './reply.ts'
import { TIMEOUT } from './schemas.ts'

/** What the direct path shares with the routes. */
export interface DirectContext {
  readonly sessions: SessionPool
  readonly limits: HttpLimits
  /** What the hooks add to the response to a plain request. */
  readonly headers: Readonly<Record<string, string>>
  /** Whether no hook would refuse the request for its connection, its host or its origin. */
  isWelcome(request: IncomingMessage): boolean
  isClosing(): boolean
  describe(error: unknown): Problem
}

/** A key without a query, and without characters that have a meaning for the router. */
const PLAIN_PATH = /^\/v1\/kv\/[\w%/.~:@+,=-]+$/
const KEY_AT = '/v1/kv/'.length
/** Media types that are certainly well-formed. */
const PLAIN_TYPE = /^[\w.+-]+\/[\w.+-]+(?:; ?charset=[\w-]+)?$/
/** Fastify reads larger bodies, because it bounds the memory of those that come in tiny pieces. */
const BODY_BYTES_MAX = 16 * 1024
/** What the schemas make of a request without a query. */
const NO_QUERY = { timeoutMs: TIMEOUT.timeoutMs.default } as const

/**
 * Serves plain `GET` and `PUT` requests for single keys in front of fastify, with the handlers of their routes. Hooks, validation and
 * fastify's reply would take a fifth of the thread's time. Every request for which one of them has something to do takes the route.
 */
export function serveDirectly(app: FastifyInstance, context: DirectContext): void {
  const { sessions, limits, headers: common, isWelcome, isClosing, describe } = context
  const bodyBytesMax = Math.min(BODY_BYTES_MAX, limits.bodyBytesMax)

  /** Responses that are ready, and pass through fastify to be compressed. */
  const ready = new WeakMap<IncomingMessage, DirectReply>()
  app.addHook('onRequest', (request, reply, done) => {
    const direct = ready.get(request.raw)
    if (direct === undefined) done()
    else reply.code(direct.status).headers(direct.headers).send(direct.body)
  })
  const compress = (reply: DirectReply): boolean => {
    // Fastify would refuse the request, although it has been executed.
    if (isClosing()) return false
    ready.set(reply.raw.req, reply)
    app.routing(reply.raw.req, reply.raw)
    return true
  }

  const put = (key: string, request: IncomingMessage, reply: Reply, fail: (error: unknown) => void): void => {
    const { headers } = request
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      let body: Parsed | undefined
      try {
        body = parseEntry({ headers, query: NO_QUERY }, Buffer.concat(chunks))
      } catch (error) {
        // As fastify does after any body that it cannot parse.
        reply.header('connection', 'close')
        return fail(error)
      }
      writeEntry(sessions, key, { headers, query: NO_QUERY, body }, reply).catch(fail)
    })
  }

  app.server.off('request', app.routing).prependListener('request', (request, response) => {
    const isPlain = hasPlainHeaders(request, bodyBytesMax) && !isClosing() && isWelcome(request)
    const key = isPlain ? keyIn(request.url ?? '', limits.pathLengthMax) : undefined
    if (key === undefined) return app.routing(request, response)
    const reply = new DirectReply(response, common, compress)
    const fail = (error: unknown) => void sendProblem(reply, describe(error))
    if (request.method === 'GET') {
      return void readEntry(sessions, key, { headers: request.headers, query: NO_QUERY }, reply).catch(fail)
    }
    try {
      sessions.admit(tokenOf(request), (error) => (error === undefined ? put(key, request, reply, fail) : fail(error)))
    } catch (error) {
      fail(error)
    }
  })
}

function hasPlainHeaders({ method, headers }: IncomingMessage, bodyBytesMax: number): boolean {
  if ((headers['transfer-encoding'] ?? headers['content-encoding'] ?? headers['idempotency-key']) !== undefined) {
    return false
  }
  const { 'content-length': length, 'content-type': type } = headers
  if (method === 'GET') return length === undefined
  const bytes = Number(length)
  return method === 'PUT' && bytes > 0 && bytes <= bodyBytesMax && (type === undefined || PLAIN_TYPE.test(type))
}

/** Undefined: the router has to look at the URL. */
function keyIn(url: string, lengthMax: number): string | undefined {
  if (url.length > lengthMax || !PLAIN_PATH.test(url)) return undefined
  const key = url.slice(KEY_AT)
  try {
    return key.includes('%') ? decodeURIComponent(key) : key
  } catch {
    return undefined
  }
}

/** Writes a response as fastify does. `compress` gets one that may have to be compressed, and returns whether it sends it. */
class DirectReply implements Reply {
  readonly raw: ServerResponse
  readonly headers: Record<string, string | number>
  status = 200
  body: string | Buffer | undefined
  readonly #compress: (reply: DirectReply) => boolean

  constructor(raw: ServerResponse, headers: DirectContext['headers'], compress: (reply: DirectReply) => boolean) {
    this.raw = raw
    // V8 adds properties more slowly to an object that was made by spreading.
    this.headers = Object.assign({}, headers)
    this.#compress = compress
  }

  code(status: number): this {
    this.status = status
    return this
  }

  header(name: string, value: string | number): this {
    this.headers[name] = value
    return this
  }

  type(contentType: string): this {
    return this.header('content-type', contentType.endsWith('json') ? `${contentType}; charset=utf-8` : contentType)
  }

  send(body?: string | Buffer): this {
    const { raw } = this
    if (body === undefined) {
      raw.writeHead(this.status, this.headers).end()
      return this
    }
    this.body = body
    const bytes = Buffer.byteLength(body)
    const mayCompress = bytes >= COMPRESSED_BYTES_MIN && raw.req.headers['accept-encoding'] !== undefined
    if (mayCompress && this.#compress(this)) return this
    this.header('content-length', String(bytes))
    // `end(body)` adds an empty chunk, and Node takes longer to write two chunks than one.
    raw.socket?.cork()
    raw.writeHead(this.status, this.headers).write(body)
    raw.socket?.uncork()
    raw.end()
    return this
  }
}
