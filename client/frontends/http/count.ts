import { countKeys } from '../../history/entries.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { runRead } from './calls.ts'
import type { Api } from './schema-types.ts'
import { AT, INTEGER, jsonResponse, object, optionalFields, PREFIX, responses, TIMEOUT, text } from './schemas.ts'

const SCHEMA = {
  operationId: 'countKeys',
  summary: 'Count keys',
  querystring: optionalFields({
    ...PREFIX,
    after: text('Only keys after this one, which need not exist.'),
    ...AT,
    ...TIMEOUT,
  }),
  response: responses({ 200: jsonResponse('The number of keys.', object({ count: INTEGER })) }, ['410']),
} as const

/** Adds the route `GET /v1/count`, which counts the keys that start with a given prefix. */
export function addCountRoute(app: Api, sessions: SessionPool): void {
  app.get('/v1/count', { schema: SCHEMA }, async (request, reply) => {
    const { prefix, after, at } = request.query
    const count = await runRead(sessions, request, reply, (session, waiting) =>
      countKeys(session, prefix, { ...waiting, after, at }),
    )
    return reply.type('application/json').send(`{"count":${count}}`)
  })
}
