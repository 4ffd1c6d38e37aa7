import { isUtf8 } from 'node:buffer'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { TTL_MS_MAX } from '../../../lang/runtime/ttl.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { readEntryAt } from '../../history/entries.ts'
import { formatValue, type Parsed } from '../../json/value.ts'
import { indexGapsIn } from '../../program/notes.ts'
import { listOf, unexpectedResponse } from '../../program/requests.ts'
import { ttlFor } from '../../program/ttl.ts'
import type { ProgramResult } from '../../session/call.ts'
import { asBool, asBytes, asInt, asString } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { prefersRaw } from './accept.ts'
import { type HttpProgram, runCall, runRead, type TimedRequest } from './calls.ts'
import { exemptIfAmbiguous } from './compression.ts'
import { bodyType, decodeText, mayBeJson, parseBody } from './json-body.ts'
import { CHECK, etagOf, isCurrent, preconditionOf } from './preconditions.ts'
import { HttpError, invalid } from './problem.ts'
import type { Api } from './schema-types.ts'
import {
  AT,
  DELETED,
  ETAG,
  IDEMPOTENCY,
  json,
  jsonResponse,
  KEY,
  optionalFields,
  responses,
  TIMEOUT,
  text,
  VALUE,
  WILDCARD_KEY,
  WRITTEN,
} from './schemas.ts'

const READ = 'get $key; return [version $key, revision $key];'

/**
 * The write programs, by name. Do not rename them: the name is part of how the cluster recognizes a retried request
 * (see `HttpProgram.name`).
 */
const WRITES = {
  put: buildWritePrograms('put $key $value;'),
  /** Kept separate from `put`, so that plain writes still work on servers without `ttl` support. */
  'put with ttl': buildWritePrograms('put $key $value ttl $ttl;'),
  delete: buildWritePrograms('delete $key;'),
} as const

/**
 * Builds two programs for a write statement. `checked` tests the request's precondition before writing. `plain` omits
 * the test, because a shorter program is cheaper to send between nodes.
 */
function buildWritePrograms(statement: string): { readonly checked: string; readonly plain: string } {
  return { checked: `${CHECK} ${statement} return at > 0;`, plain: `at = revision $key; ${statement} return at > 0;` }
}

/** A request to read a single key. */
interface ReadRequest extends TimedRequest {
  readonly query: TimedRequest['query'] & { readonly raw?: string; readonly at?: number }
}

interface WriteRequest extends TimedRequest {
  readonly query: ReadRequest['query'] & { readonly ttlMs?: number; readonly owner?: string }
  readonly body: Parsed | undefined
}

/**
 * The `key` query parameter, which a client can use instead of putting the key in the path. The parameter is safer
 * behind a proxy: proxies may decode and normalize the path, but they leave the query unchanged.
 */
export const KEY_PARAMETER = {
  key: text('The key. Unlike a path, a query reaches the node unchanged through any proxy.'),
} as const

/** The `raw` query parameter, which can be given without a value. */
export const RAW = {
  raw: {
    type: 'string',
    enum: ['', 'true'],
    description: 'The body is only the value: a string as plain text, bytes as they are, anything else as JSON.',
  },
} as const

/** Runs the named write program. The program aborts if the request's precondition fails. */
function runWrite(
  sessions: SessionPool,
  request: TimedRequest,
  reply: FastifyReply,
  name: keyof typeof WRITES,
  parameters: HttpProgram['parameters'],
): Promise<ProgramResult> {
  const { headers } = request
  const { checked, plain } = WRITES[name]
  // If the request has an idempotency key, always include the precondition parameters, as other Decree versions do. The
  // request may be retried on a node that runs another version, and the cluster recognizes a retry only if the
  // parameters are identical.
  const isPlain = (headers['if-match'] ?? headers['if-none-match'] ?? headers['idempotency-key']) === undefined
  const program = isPlain
    ? { name, text: plain, parameters }
    : { name, text: checked, parameters: { ...parameters, ...preconditionOf(headers) } }
  return runCall(sessions, request, reply, program)
}

/** Reads a key's entry. The returned `value` is undefined if the key does not exist. */
async function findEntry(sessions: SessionPool, key: string, request: ReadRequest, reply: FastifyReply) {
  const { at } = request.query
  if (at !== undefined) {
    const entry = await runRead(sessions, request, reply, (session, waiting) =>
      readEntryAt(session, key, { ...waiting, at }),
    )
    return { value: entry?.value, version: entry?.version, revision: BigInt(entry?.revision ?? 0) }
  }
  const response = await runCall(sessions, request, reply, {
    name: 'read',
    text: READ,
    parameters: { key },
    reads: true,
  })
  const [version, revision] = listOf(response.value.value).map(asInt)
  return { value: response.value.reads[0]?.value, version, revision }
}

/** Reads a key and sends its entry as the response. */
export async function readEntry(
  sessions: SessionPool,
  key: string,
  request: ReadRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const { value, version, revision } = await findEntry(sessions, key, request, reply)
  const quoted = JSON.stringify(key)
  if (value === undefined || version === undefined || revision === undefined) {
    throw new HttpError('not_found', 404, `there is no key ${quoted}.`)
  }
  const isRaw = request.query.raw !== undefined
  // A browser may cache a `?raw` response, but must revalidate it each time.
  //
  // Other responses must not be cached, because their JSON and text forms share one ETag. A browser could cache the
  // JSON, ask for text, get a 304 and reuse the JSON. `Vary` does not prevent this.
  reply.header('etag', etagOf(revision)).header('cache-control', isRaw ? 'no-cache' : 'no-store')
  // Append to `Vary` instead of replacing it, because the CORS plugin may already have added `Origin`.
  if (!isRaw) reply.header('vary', [reply.getHeader('vary') ?? [], 'accept'].flat().join(', '))
  const { 'if-match': match, 'if-none-match': none, accept = '' } = request.headers
  if (match !== undefined && !isCurrent(match, revision)) throw preconditionFailed(Number(revision), 'it was not sent')
  if (isCurrent(none, revision)) {
    reply.code(304)
    // A 304 response has no body. For HEAD, build the body anyway, because Fastify derives `Content-Length` from it.
    if (reply.request.method !== 'HEAD') return reply.send()
  }
  if (isRaw || prefersRaw(accept)) return sendRaw(reply, value)
  return reply
    .type('application/json')
    .send(`{"key":${quoted},"value":${formatValue(value, 'compact')},"version":${version},"revision":${revision}}`)
}

/** Sends a bare value as the response: a string as text, bytes unchanged, and anything else as JSON. */
function sendRaw(reply: FastifyReply, value: WireValue): FastifyReply {
  const text = asString(value)
  const bytes = text ?? asBytes(value)
  if (bytes === undefined) return reply.type('application/json').send(formatValue(value, 'compact'))
  const body = Buffer.from(bytes)
  exemptIfAmbiguous(reply.request, body)
  return reply.type(text === undefined ? 'application/octet-stream' : 'text/plain; charset=utf-8').send(body)
}

/**
 * Parses a request body into the value to store. With `?raw`, the body is treated as text or bytes. Otherwise its
 * content type determines the format.
 */
function parseEntry(request: FastifyRequest, body: Buffer): Parsed | undefined {
  const type = bodyType(request)
  const isRaw = (request.query as ReadRequest['query']).raw !== undefined
  if (!isRaw && mayBeJson(type)) return parseBody(body, 0, '; add ?raw to store the body unchanged')
  const isText = isRaw && !type.startsWith('text/') ? isUtf8(body) : type.startsWith('text/')
  return isText ? decodeText(body) : body
}

/** Writes the body as the value of the key, and responds with the revision. */
async function writeEntry(
  sessions: SessionPool,
  key: string,
  request: WriteRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  // Store an empty upload, such as an empty file from `curl -T`, as an empty string. We handle this here because
  // Fastify skips the body parser for an empty body with no content type.
  const isEmptyFile = request.query.raw !== undefined && request.headers['content-length'] === '0'
  const { body: value = isEmptyFile ? '' : undefined } = request
  const ttl = ttlFor(request.query)
  if (value === undefined) throw invalid('the body is missing. It must be the value, as JSON.')
  if (value === null) throw invalid('the value must not be null. To delete the key, use DELETE.')
  const response = await (ttl === undefined
    ? runWrite(sessions, request, reply, 'put', { key, value })
    : runWrite(sessions, request, reply, 'put with ttl', { key, value, ttl }))
  const { revision, existed } = decodeWriteResult(response)
  const [warning] = indexGapsIn(response.value)
  return reply
    .code(existed ? 200 : 201)
    .header('etag', etagOf(revision))
    .type('application/json')
    .send(`{"revision":${revision}${warning === undefined ? '' : `,"warning":${JSON.stringify(warning)}`}}`)
}

/** Adds the routes that read, write and delete single keys. */
export function addEntryRoutes(app: Api, sessions: SessionPool): void {
  // These routes need a separate body parser, because the value in the body can be text or bytes as well as JSON.
  app.register(async (entries) => {
    entries.removeAllContentTypeParsers()
    entries.addContentTypeParser('*', { parseAs: 'buffer' }, async (request: FastifyRequest, body: string | Buffer) =>
      parseEntry(request, Buffer.from(body)),
    )
    addRoutes(entries.withTypeProvider(), sessions)
  })
}

function addRoutes(app: Api, sessions: SessionPool): void {
  const read = (key: string, request: ReadRequest, reply: FastifyReply) => readEntry(sessions, key, request, reply)

  const write = (key: string, request: WriteRequest, reply: FastifyReply) => writeEntry(sessions, key, request, reply)

  const remove = async (key: string, request: TimedRequest, reply: FastifyReply) => {
    const response = await runWrite(sessions, request, reply, 'delete', { key })
    const { revision, existed } = decodeWriteResult(response)
    return reply.type('application/json').send(`{"revision":${revision},"existed":${existed}}`)
  }

  const timeout = optionalFields(TIMEOUT)
  const ttl = {
    ttlMs: {
      type: 'integer',
      minimum: 1,
      maximum: Number(TTL_MS_MAX),
      description: 'The key expires after this time.',
    },
    owner: text('The owner: deleting that key also deletes this key.'),
  } as const
  const conditions = {
    'if-match': text('Only if the key has this `ETag`; `*`: only if it exists.'),
    'if-none-match': text('Only if the key has a different `ETag`; `*`: only if it does not exist.'),
  }
  const headers = optionalFields({ ...conditions, ...IDEMPOTENCY })
  const written = (description: string, more = {}) => ({ description, ...more, content: json(WRITTEN) })
  const failed = ['412', '422'] as const
  const routes = [
    {
      method: 'GET',
      handler: read,
      schema: {
        operationId: 'getEntry',
        summary: 'Read a key',
        querystring: optionalFields({ ...TIMEOUT, ...RAW, ...AT }),
        headers: optionalFields({
          'if-match': text('Only if the key still has this `ETag`, otherwise 412.'),
          'if-none-match': text('Responds with 304 if the key still has this `ETag`.'),
        }),
        response: responses(
          {
            200: { description: 'The entry.', headers: ETAG, content: json({ $ref: 'Entry#' }) },
            304: { description: 'The key still has the `ETag` of `If-None-Match`.', headers: ETAG, type: 'null' },
          },
          ['404', '410', '412'],
        ),
      },
    },
    {
      method: 'PUT',
      handler: write,
      schema: {
        operationId: 'putEntry',
        summary: 'Write a key',
        querystring: optionalFields({ ...TIMEOUT, ...ttl, ...RAW }),
        headers,
        consumes: ['application/json', 'text/plain', 'application/octet-stream'],
        body: VALUE,
        response: responses(
          {
            200: written('The key was updated.', { headers: ETAG }),
            201: written('The key was created.', { headers: ETAG }),
          },
          ['409', ...failed],
        ),
      },
    },
    {
      method: 'DELETE',
      handler: remove,
      schema: {
        operationId: 'deleteEntry',
        summary: 'Delete a key if it exists',
        querystring: timeout,
        headers,
        response: responses({ 200: jsonResponse('The key no longer exists.', DELETED) }, failed),
      },
    },
  ] as const
  for (const { method, handler, schema } of routes) {
    app.route({
      method,
      url: '/v1/kv/:key',
      schema: { ...schema, params: KEY },
      handler: (request, reply) => handler(request.params.key, request, reply),
    })
    app.route({
      method,
      url: '/v1/kv/*',
      schema: { ...schema, params: WILDCARD_KEY, hide: true },
      handler: (request, reply) => handler(request.params['*'], request, reply),
    })
    // Skip GET. The list route already handles `GET /v1/kv`, both with and without a `key` parameter.
    if (method === 'GET') continue
    const operationId = `${schema.operationId}ByParameter`
    const properties = { ...KEY_PARAMETER, ...schema.querystring.properties }
    const querystring = { type: 'object', required: ['key'], properties } as const
    app.route({
      method,
      url: '/v1/kv',
      schema: { ...schema, operationId, querystring },
      handler: (request, reply) => handler(request.query.key, request, reply),
    })
  }
}

function decodeWriteResult(response: ProgramResult): { readonly revision: number; readonly existed: boolean } {
  const { value } = response.value
  if (response.$case === 'committed') return { revision: response.value.revision, existed: asBool(value) === true }
  const revision = asInt(value)
  if (revision === undefined) throw unexpectedResponse('a write')
  throw preconditionFailed(Number(revision), 'nothing was changed')
}

function preconditionFailed(revision: number, effect: string): HttpError {
  const state = revision === 0 ? 'the key does not exist' : `the key is at revision ${revision}`
  return new HttpError('precondition_failed', 412, `${state}; ${effect}.`, { revision })
}
