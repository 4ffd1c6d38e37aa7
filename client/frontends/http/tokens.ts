import { hashOfSecret } from '../../../proto/util/secret.ts'
import { addToken, listTokens, parseValidity, revokeToken, setTokenValidity, updateToken } from '../../admin/tokens.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { invalid } from './problem.ts'
import type { Api } from './schema-types.ts'
import { BOOLEAN, jsonResponse, object, optionalFields, responses, TEXT, TIMEOUT, text } from './schemas.ts'

const NAME = text('1 to 64 letters, digits and characters of `.@:+-_`.')
const PREFIXES = { type: 'array', items: TEXT } as const
const RIGHTS = {
  read: { ...PREFIXES, description: 'The key prefixes that the token can read.' },
  write: { ...PREFIXES, description: 'The key prefixes that the token can write.' },
  call: {
    type: 'array',
    items: TEXT,
    description: 'Allows calls of these stored programs: `bank.transfer` or `bank.*`.',
  },
  admin: { ...BOOLEAN, description: 'Allows everything, including administration.' },
} as const

const TOKEN = object({
  name: NAME,
  ...RIGHTS,
  expires: { type: ['string', 'null'], format: 'date-time', description: 'Null: never.' },
  created: { type: 'string', format: 'date-time' },
  suspended: BOOLEAN,
  id: text('Identifies the token in the metrics.'),
  own: { ...BOOLEAN, description: 'Whether this request has used the token.' },
})

const EXPIRES = {
  type: ['string', 'null'],
  description:
    'An expiry time such as `2027-06-30T12:00:00Z`, or a duration such as `12h` or `90d`. Null if the token never expires.',
} as const
const WITHOUT_TLS = {
  ...BOOLEAN,
  description: 'Accepts a first token although other machines can reach the cluster without TLS.',
} as const
const BODY = {
  ...object({ name: NAME }, { ...RIGHTS, expires: EXPIRES, withoutTls: WITHOUT_TLS }),
  additionalProperties: false,
} as const

const TOKEN_NAME_OBJECT = object({ name: NAME })

/** Adds the routes that manage access tokens. */
export function addTokenRoutes(app: Api, sessions: SessionPool): void {
  const querystring = optionalFields(TIMEOUT)

  const listing = {
    operationId: 'listTokens',
    summary: 'List the access tokens, without their secrets',
    querystring,
    response: responses({ 200: jsonResponse('The tokens.', object({ tokens: { type: 'array', items: TOKEN } })) }),
  }
  app.get('/v1/tokens', { schema: listing }, async (request) => {
    const tokens = await listTokens(await sessions.accessOf(tokenOf(request)), request.query.timeoutMs)
    const hash = hashOfSecret(tokenOf(request)).toString('hex')
    return { tokens: tokens.map((token) => ({ ...token, own: hash.startsWith(token.id) })) }
  })

  const adding = {
    operationId: 'addToken',
    summary: 'Add an access token',
    description: 'Once a token exists, every request needs one.',
    querystring,
    body: BODY,
    response: responses({
      201: jsonResponse(
        'The secret, which cannot be shown again, and the grants that match no deployed program.',
        object({ name: NAME, secret: TEXT, unmatchedGrants: { type: 'array', items: TEXT } }),
      ),
    }),
  }
  app.post('/v1/tokens', { schema: adding }, async (request, reply) => {
    const wanted = { ...request.body, expires: expiryOf(request.body.expires) }
    const access = await sessions.accessOf(tokenOf(request))
    const { name, secret, unmatchedGrants } = await addToken(access, wanted, request.query.timeoutMs)
    return reply.code(201).header('cache-control', 'no-store').send({ name, secret, unmatchedGrants })
  })

  const updating = {
    operationId: 'updateToken',
    summary: 'Replace all rights of an access token, and keep its secret',
    params: TOKEN_NAME_OBJECT,
    querystring,
    body: { ...optionalFields(RIGHTS), additionalProperties: false },
    response: responses({
      200: jsonResponse(
        'The grants that match no deployed program.',
        object({ unmatchedGrants: { type: 'array', items: TEXT } }),
      ),
    }),
  } as const
  app.put('/v1/tokens/:name', { schema: updating }, async (request) =>
    updateToken(await sessions.accessOf(tokenOf(request)), request.params.name, request.body, request.query.timeoutMs),
  )

  const changing = {
    operationId: 'setTokenValidity',
    summary: 'Suspend or resume an access token, or postpone its expiry',
    params: TOKEN_NAME_OBJECT,
    querystring,
    body: {
      ...optionalFields({ suspended: BOOLEAN, expires: EXPIRES }),
      additionalProperties: false,
      minProperties: 1,
      maxProperties: 1,
    },
    response: responses({ 200: jsonResponse('The token was changed.', TOKEN_NAME_OBJECT) }),
  } as const
  app.patch('/v1/tokens/:name', { schema: changing }, async (request) => {
    const { name } = request.params
    const { suspended, expires } = request.body
    const validity = suspended === undefined ? { expires: expiryOf(expires) } : { suspended }
    await setTokenValidity(await sessions.accessOf(tokenOf(request)), name, validity, request.query.timeoutMs)
    return { name }
  })

  const revoking = {
    operationId: 'revokeToken',
    summary: 'Revoke an access token, and close the streams that use it',
    params: TOKEN_NAME_OBJECT,
    querystring,
    response: responses({ 200: jsonResponse('The token was revoked.', TOKEN_NAME_OBJECT) }),
  }
  app.delete('/v1/tokens/:name', { schema: revoking }, async (request) => {
    const { name } = request.params
    await revokeToken(await sessions.accessOf(tokenOf(request)), name, request.query.timeoutMs)
    return { name }
  })
}

/** Parses a token's expiry, given as a timestamp or a duration. Returns null if the token never expires. */
function expiryOf(expires: string | null | undefined): Date | null {
  if (expires === undefined || expires === null) return null
  const validMs = parseValidity(expires)
  const ms = validMs === undefined ? Date.parse(expires) : Date.now() + validMs
  if (ms > 0) return new Date(ms)
  const examples = 'a time such as 2027-06-30T12:00:00Z, 12h or 90d'
  throw invalid(`expires must be ${examples}, not ${JSON.stringify(expires)}.`)
}
