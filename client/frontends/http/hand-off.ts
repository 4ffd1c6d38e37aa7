import { nodeAddress } from '../../admin/administer.ts'
import { handOff } from '../../admin/hand-off.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import type { Api } from './schema-types.ts'
import { jsonResponse, object, optionalFields, responses, TIMEOUT, text } from './schemas.ts'

/** The request body schema. It allows null because the body is optional. */
const BODY = {
  type: ['object', 'null'],
  additionalProperties: false,
  properties: { to: text('The member that should lead. Default: any other member.') },
} as const

const RESULT = object({ from: text('The previous leader.'), leader: text('The current leader.') })

/** Adds the route that transfers leadership. */
export function addHandOffRoute(app: Api, sessions: SessionPool): void {
  const schema = {
    operationId: 'handOff',
    summary: 'Transfer the leadership',
    querystring: optionalFields(TIMEOUT),
    body: BODY,
    response: responses({ 200: jsonResponse('The requested member is the leader.', RESULT) }),
  }
  app.post('/v1/handoff', { schema }, async (request) => {
    const { to } = request.body ?? {}
    const wanted = to === undefined ? undefined : nodeAddress(to)
    const result = await handOff(await sessions.accessOf(tokenOf(request)), wanted, request.query.timeoutMs)
    if ('error' in result) throw result.error
    return result
  })
}
