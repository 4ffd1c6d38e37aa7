import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Program } from '../../../proto/gen/decree/v1/store.ts'
import { liveJson } from '../../json/response.ts'
import { callText } from '../../program/named.ts'
import { encodeProgram } from '../../program/program.ts'
import { LATE, repeatedlyWithin, within } from '../../session/deadline.ts'
import type { EncodedLiveResult, LiveQuery } from '../../watch/live-query.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { disconnectSignal, untilClosed } from './connections.ts'
import { COMMENT, problemEvent, sendEvents } from './events.ts'
import { BODY, CALL } from './programs.ts'
import type { Api, HttpContext } from './schema-types.ts'
import { optionalFields, responses, TEXT } from './schemas.ts'

const EVENTS = {
  description:
    'Events whose `data` has the `status` and `value` of a result. Between an event of the type `stale` and one of the type `current`, the result may be out of date. An event of the type `problem` has a `Problem`, and is the last one.',
  content: { 'text/event-stream': { schema: TEXT } },
} as const

/** Adds the routes for live queries. */
export function addLiveRoutes(app: Api, sessions: SessionPool, { limits }: HttpContext): void {
  const serve = async (request: Pick<FastifyRequest, 'headers'>, reply: FastifyReply, program: Program) => {
    await sessions.with(tokenOf(request), async ({ watches }) => {
      const query = watches.live.begin(program, { signal: disconnectSignal(reply) })
      try {
        // Until the event stream is open, a failure can still have an HTTP error status.
        await within(limits.watchOpenMs, query.settled())
        sendEvents(reply, eventsOf(query, query.take(), limits.heartbeatMs))
        await untilClosed(reply.raw)
      } finally {
        query.stop()
      }
    })
    return reply
  }
  const common = { querystring: optionalFields({}), response: responses({ 200: EVENTS }, ['422']) }

  const live = { ...common, operationId: 'live', summary: "Follow a read-only program's result", body: BODY }
  app.post('/v1/live', { schema: live, config: { valueDepth: 2 } }, async (request, reply) =>
    serve(request, reply, encodeProgram(request.body.program, request.body.parameters)),
  )

  const liveCall = { ...common, ...CALL, operationId: 'liveCall', summary: "Follow a stored program's result" }
  app.post('/v1/live/:name', { schema: liveCall, config: { valueDepth: 1 } }, async (request, reply) =>
    serve(request, reply, encodeProgram(callText(request.params.name), request.body ?? {})),
  )
}

async function* eventsOf(
  query: LiveQuery,
  first: EncodedLiveResult | undefined,
  heartbeatMs: number,
): AsyncGenerator<string> {
  yield first === undefined ? COMMENT : resultEvent(first)
  let isStale = false
  try {
    for (let result = query.take(); !query.isStopped; result = query.take()) {
      if (result !== undefined) yield resultEvent(result)
      else if (isStale !== (typeof query.status === 'object')) {
        isStale = !isStale
        yield isStale ? problemEvent(query.status, 'stale') : 'event: current\ndata: {}\n\n'
      } else {
        const changedWithin = repeatedlyWithin(query.changed())
        while ((await changedWithin(heartbeatMs)) === LATE) yield COMMENT
      }
    }
  } catch (error) {
    yield problemEvent(error)
  }
}

function resultEvent(result: EncodedLiveResult): string {
  return `data: ${liveJson(result)}\n\n`
}
