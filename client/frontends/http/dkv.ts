import { isUtf8 } from 'node:buffer'
import { status } from '@grpc/grpc-js'
import type { FastifyReply } from 'fastify'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue } from '../../json/value.ts'
import { asBytes, asString } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { runCall, type TimedRequest } from './calls.ts'
import { fieldsOf, parseBody } from './json-body.ts'
import { HttpError, invalid, type Problem } from './problem.ts'
import type { Api } from './schema-types.ts'
import { jsonResponse, KEY, object, optionalFields, TEXT, TIMEOUT, WILDCARD_KEY } from './schemas.ts'

/** Adds routes that emulate the REST API of DKV, another key-value store. See docs/reference/compatibility.md. */
export function addDkvRoutes(app: Api, sessions: SessionPool): void {
  // The parser and hook below apply only to these routes.
  app.register(async (dkv) => {
    // Like DKV, parse every body as JSON, regardless of its content type.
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
    description: 'For applications written for DKV. See docs/reference/compatibility.md.',
    querystring: optionalFields(TIMEOUT),
  } as const
  const done = (description: string, ...names: string[]) => {
    return { 200: jsonResponse(description, object(Object.fromEntries(names.map((name) => [name, TEXT])))) }
  }
  const failed = { default: jsonResponse('An error in the format of grpc-gateway.', { type: 'object' }) }

  const putSchema = {
    ...schema,
    operationId: 'putDkvKey',
    summary: 'Write a key through the DKV API',
    body: { description: 'An object with the `key` and the `value`, both in base64.' },
    response: { ...done('Written.', 'message'), ...failed },
  } as const
  app.post('/v0/kv', { schema: putSchema }, async (request, reply) => {
    const { key, value } = fieldsOf(request.body)
    const parameters = { key: keyOfBytes(bytesIn('key', key)), value: bytesIn('value', value) }
    await runCall(sessions, request, reply, { text: 'put $key $value;', parameters })
    return reply.type('application/json').send('{"message":"success"}')
  })

  const read = async (base64: string, request: TimedRequest, reply: FastifyReply) => {
    const key = bytesIn('key', base64)
    const program = { text: 'get $key;', parameters: { key: keyOfBytes(key) }, reads: true }
    const response = await runCall(sessions, request, reply, program)
    const value = response.value.reads[0]?.value
    if (value === undefined) throw new HttpError('not_found', 404, 'there is no such key.')
    const body = { key: key.toString('base64'), value: bytesOf(value).toString('base64') }
    return reply.type('application/json').send(JSON.stringify(body))
  }
  const getSchema = {
    ...schema,
    operationId: 'getDkvKey',
    summary: 'Read a key through the DKV API',
    response: { ...done('The key and its value, in base64.', 'key', 'value'), ...failed },
  } as const
  app.get('/v0/kv/key/:key', { schema: { ...getSchema, params: KEY } }, (request, reply) =>
    read(request.params.key, request, reply),
  )
  // A base64-encoded key can contain `/`, so a wildcard route is needed too.
  app.get('/v0/kv/key/*', { schema: { ...getSchema, params: WILDCARD_KEY, hide: true } }, (request, reply) =>
    read(request.params['*'], request, reply),
  )
}

/**
 * Decodes base64. Like Protocol Buffers, it accepts the standard and URL-safe alphabets, with or without padding. A
 * missing field decodes to an empty buffer.
 */
function bytesIn(field: string, base64: unknown): Buffer {
  if (base64 === undefined || base64 === null) return Buffer.alloc(0)
  const [text, digits = '', padding = ''] = /^([\w+/-]*)(={0,2})$/.exec(String(base64)) ?? []
  const isWhole = padding === '' ? digits.length % 4 !== 1 : (digits.length + padding.length) % 4 === 0
  if (text === base64 && isWhole) return Buffer.from(digits, 'base64')
  throw invalid(`the ${field} must be base64.`)
}

/** Converts a stored value to bytes. Strings written through other APIs become UTF-8, and other types become JSON. */
function bytesOf(value: WireValue): Buffer {
  return asBytes(value) ?? Buffer.from(asString(value) ?? formatValue(value, 'compact'))
}

/** The prefix that marks a base64-encoded key. DKV keys are encoded if they are not valid Decree keys. */
const PREFIX = '$bytes:'

/**
 * Maps a DKV key, which can be any bytes, to a Decree key. UTF-8 without U+0000 is used unchanged. Other keys become
 * `$bytes:` followed by URL-safe, unpadded base64. Keys that start with `$bytes:` are encoded too, so that distinct
 * keys never collide.
 */
export function keyOfBytes(bytes: Buffer): string {
  const text = isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : null
  return text === null || text.startsWith(PREFIX) ? `${PREFIX}${bytes.toString('base64url')}` : text
}

/** Maps HTTP statuses to gRPC codes. Unlisted statuses become `UNKNOWN`. */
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

/** Formats a problem in the JSON error format of grpc-gateway, which serves the REST APIs of many gRPC services. */
function gatewayError({ status: httpStatus, detail }: Problem): string {
  return JSON.stringify({ code: CODES[httpStatus] ?? status.UNKNOWN, message: detail, details: [] })
}
