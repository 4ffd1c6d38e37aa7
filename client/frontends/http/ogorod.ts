import type { FastifyReply } from 'fastify'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue, type Parsed } from '../../json/value.ts'
import { unexpectedResponse } from '../../program/requests.ts'
import type { ProgramResult } from '../../session/call.ts'
import { encodeValue } from '../../value.ts'
import { asInt, isNull, NULL_VALUE } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { type HttpProgram, runCall, type TimedRequest } from './calls.ts'
import { fieldsOf } from './json-body.ts'
import { HttpError, invalid } from './problem.ts'
import type { Api } from './schema-types.ts'
import { jsonResponse, KEY, object, optionalFields, responses, TIMEOUT, VALUE } from './schemas.ts'

const READ = 'get $key; return version $key;'
const PUT = 'put $key $value; return version $key;'
/**
 * The compare-and-swap program. It sends back the current value only on a conflict.
 *
 * Do not simplify `key = $key; get key` to `get $key`. When `get` is applied directly to a parameter, the server
 * includes the key's value in every response, whichever branch runs.
 */
const CAS = `
if version $key != $expected { key = $key; get key; abort version key; }
put $key $value;
return version $key;
`

const DESCRIPTION = 'For applications written for Ogorod. See docs/reference/compatibility.md.'

const ENTRY = object({ version: { type: 'integer', format: 'int64' }, value: VALUE })

const CHANGE = {
  description: 'An object with the `version` that was read, or null to create the key, and the new `value`.',
} as const

interface KeyRequest extends TimedRequest {
  readonly params: { readonly key: string }
}

/** Adds routes that emulate the Ogorod key-value store. See docs/reference/compatibility.md. */
export function addOgorodRoutes(app: Api, sessions: SessionPool): void {
  const run = (request: KeyRequest, reply: FastifyReply, text: string, parameters: HttpProgram['parameters']) => {
    const program = {
      text,
      parameters: { key: request.params.key, ...parameters },
      isRepeatable: false,
      reads: text !== PUT,
    }
    return runCall(sessions, request, reply, program)
  }
  const schemaOf = (operationId: string, summary: string) => ({
    operationId,
    summary,
    description: DESCRIPTION,
    params: KEY,
    querystring: optionalFields(TIMEOUT),
    response: responses({ 200: jsonResponse('The key.', ENTRY) }),
  })

  app.get(
    '/api/:key',
    { schema: schemaOf('getOgorodKey', 'Read a key through the Ogorod API') },
    async (request, reply) => {
      const response = await run(request, reply, READ, {})
      const version = versionIn(response)
      if (version === null) throw new HttpError('not_found', 404, 'there is no such key.')
      return reply.type('application/json').send(entryJson(version, valueIn(response)))
    },
  )

  app.put(
    '/api/:key',
    {
      schema: { ...schemaOf('putOgorodKey', 'Write a key through the Ogorod API'), body: VALUE },
      config: { valueDepth: 0 },
    },
    async (request, reply) => {
      const value = storable(request.body)
      const version = versionIn(await run(request, reply, PUT, { value }))
      return reply.type('application/json').send(entryJson(version, encodeValue(value, 'the value')))
    },
  )

  app.post(
    '/api/:key/cas',
    {
      schema: { ...schemaOf('casOgorodKey', 'Replace a version of a key through the Ogorod API'), body: CHANGE },
      config: { valueDepth: 1 },
    },
    async (request, reply) => {
      const { version: expected, value: next } = fieldsOf(request.body)
      if (expected !== null && typeof expected !== 'bigint') {
        throw invalid('"version" must be the version that was read, or null to create the key.')
      }
      const value = storable(next)
      const response = await run(request, reply, CAS, { expected, value })
      const version = versionIn(response)
      if (response.$case === 'committed') {
        return reply.type('application/json').send(entryJson(version, encodeValue(value, 'the value')))
      }
      const state = version === null ? 'the key does not exist' : `the key has the version ${version}`
      const { problem } = new HttpError('precondition_failed', 409, `${state}; nothing was changed.`)
      const present = entryJson(version, valueIn(response))
      return reply
        .code(problem.status)
        .type('application/problem+json')
        .send(`${JSON.stringify(problem).slice(0, -1)},${present.slice(1)}`)
    },
  )
}

function entryJson(version: bigint | null, value: WireValue): string {
  return `{"version":${version},"value":${formatValue(value, 'compact')}}`
}

/** Extracts the key's version from a program's result. Returns null if the key does not exist. */
function versionIn({ value: { value } }: ProgramResult): bigint | null {
  const version = isNull(value) ? null : asInt(value)
  if (version === undefined) throw unexpectedResponse('the version of a key')
  return version
}

/** Returns the value that the program read, or null if the key does not exist. */
function valueIn({ value: { reads } }: ProgramResult): WireValue {
  return reads[0]?.value ?? NULL_VALUE
}

function storable(value: Parsed | undefined): Parsed {
  if (value === undefined || value === null) throw invalid('the value is missing. It can be any JSON but null.')
  return value
}
