import { isUtf8 } from 'node:buffer'
import { status } from '@grpc/grpc-js'
import type { FastifyReply } from 'fastify'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue } from '../../json/value.ts'
import { asBytes, asString } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { type Asked, runCall } from './calls.ts'
import { fieldsOf, parseBody } from './json-body.ts'
import { HttpError, invalid, type Problem } from './problem.ts'
import type { Api } from './schema-types.ts'
import { jsonResponse, KEY, object, REST, some, TEXT, TIMEOUT } from './schemas.ts'

/** Adds the REST API of DKV, for programs that were written for it. docs/reference/compatibility.md describes it. */
export function addDkvRoutes(app: Api, sessions: SessionPool): void {
  // What follows applies only to these routes.
  app.register(async (dkv) => {
    // DKV reads every body as JSON.
    dkv.addContentTypeParser('*', { parseAs: 'buffer' }, async (_request: unknown, body: string | Buffer) =>
      parseBody(Buffer.from(body)),
    )
    dkv.addHook('onSend', async (_request, reply, payload) => {
      if (!String(reply.getHeader('content-type')).startsWith('application/problem+json')) return payload
      reply.type('application/json')
      return gatewayError(JSON.parse(String(payload)) as Problem)
    })
    addRoutes(dkv.withTypeProvider(), sessions)
  })
}

function addRoutes(app: Api, sessions: SessionPool): void {
  const schema = {
    description: 'For programs that were written for DKV. See docs/reference/compatibility.md.',
    querystring: some(TIMEOUT),
  } as const
  const done = (description: string, ...names: string[]) => {
    return { 200: jsonResponse(description, object(Object.fromEntries(names.map((name) => [name, TEXT])))) }
  }
  const failed = { default: jsonResponse('An error of grpc-gateway.', { type: 'object' }) }

  const putSchema = {
    ...schema,
    operationId: 'putDkvKey',
    summary: 'Write a key as with DKV',
    body: { description: 'An object with the `key` and the `value`, both in base64.' },
    response: { ...done('Written.', 'message'), ...failed },
  } as const
  app.post('/v0/kv', { schema: putSchema }, async (request, reply) => {
    const { key, value } = fieldsOf(request.body)
    const parameters = { key: keyOfBytes(bytesIn('key', key)), value: bytesIn('value', value) }
    await runCall(sessions, request, reply, { text: 'put $key $value;', parameters })
    return reply.type('application/json').send('{"message":"success"}')
  })

  const read = async (base64: string, request: Asked, reply: FastifyReply) => {
    const key = bytesIn('key', base64)
    const program = { text: 'get $key;', parameters: { key: keyOfBytes(key) }, reads: true }
    const answer = await runCall(sessions, request, reply, program)
    const value = answer.value.reads[0]?.value
    if (value === undefined) throw new HttpError('not_found', 404, 'There is no such key.')
    const body = { key: key.toString('base64'), value: bytesOf(value).toString('base64') }
    return reply.type('application/json').send(JSON.stringify(body))
  }
  const getSchema = {
    ...schema,
    operationId: 'getDkvKey',
    summary: 'Read a key as with DKV',
    response: { ...done('The key and its value, in base64.', 'key', 'value'), ...failed },
  } as const
  app.get('/v0/kv/key/:key', { schema: { ...getSchema, params: KEY } }, (request, reply) =>
    read(request.params.key, request, reply),
  )
  // Base64 can contain a `/`.
  app.get('/v0/kv/key/*', { schema: { ...getSchema, params: REST, hide: true } }, (request, reply) =>
    read(request.params['*'], request, reply),
  )
}

/** Reads base64 as Protocol Buffers do: of either alphabet, with or without padding. A missing field is empty. */
function bytesIn(field: string, base64: unknown): Buffer {
  if (base64 === undefined || base64 === null) return Buffer.alloc(0)
  const [text, digits = '', padding = ''] = /^([\w+/-]*)(={0,2})$/.exec(String(base64)) ?? []
  const isWhole = padding === '' ? digits.length % 4 !== 1 : (digits.length + padding.length) % 4 === 0
  if (text === base64 && isWhole) return Buffer.from(digits, 'base64')
  throw invalid(`The ${field} must be base64.`)
}

/** A value that was written otherwise is read as text: a string as it is, anything else as JSON. */
function bytesOf(value: WireValue): Buffer {
  return asBytes(value) ?? Buffer.from(asString(value) ?? formatValue(value, 'compact'))
}

/** Begins the keys that stand for bytes which are no key of Decree. */
const PREFIX = '$bytes:'

/**
 * The key in Decree for a key of DKV, which can be any bytes. Those that are UTF-8 without U+0000 are the same key. Others become
 * `$bytes:` and their base64 (URL-safe, without padding), and so do those that begin with `$bytes:`, so that different bytes
 * are always different keys.
 */
export function keyOfBytes(bytes: Buffer): string {
  const text = isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : null
  return text === null || text.startsWith(PREFIX) ? `${PREFIX}${bytes.toString('base64url')}` : text
}

/** The gRPC code for an HTTP status. Others: `UNKNOWN`. */
const CODES: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  409: status.ABORTED,
  413: status.INVALID_ARGUMENT,
  421: status.PERMISSION_DENIED,
  499: status.CANCELLED,
  500: status.INTERNAL,
  502: status.INTERNAL,
  503: status.UNAVAILABLE,
  504: status.DEADLINE_EXCEEDED,
}

/** A problem as JSON in the form of grpc-gateway, which serves the REST APIs of many gRPC services. */
function gatewayError({ status: httpStatus, detail }: Problem): string {
  return JSON.stringify({ code: CODES[httpStatus] ?? status.UNKNOWN, message: detail, details: [] })
}
