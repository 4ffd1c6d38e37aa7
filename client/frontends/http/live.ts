import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Program } from '../../../proto/gen/decree/v1/store.ts'
import { callText } from '../../program/named.ts'
import { encodeProgram } from '../../program/program.ts'
import { within } from '../../session/deadline.ts'
import { programBytes } from '../../watch/feed.ts'
import type { LiveQuery } from '../../watch/live-query.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { disconnectSignal } from './connections.ts'
import { COMMENT, digestOf, type EventSource, problemEvent, resultEvent } from './events.ts'
import { BODY, CALL } from './programs.ts'
import type { Api, HttpContext } from './schema-types.ts'
import { optionalFields, responses, TEXT } from './schemas.ts'

const EVENTS = {
  description:
    'Events whose `data` has the `status` and `value` of a result. Between an event of the type `stale` and one of the type `current`, the result may be out of date. An event of the type `problem` has a `Problem`, and is the last one.',
  content: { 'text/event-stream': { schema: TEXT } },
} as const

/** Adds the routes for live queries. */
export function addLiveRoutes(app: Api, sessions: SessionPool, { limits, streams }: HttpContext): void {
  const serve = async (request: Pick<FastifyRequest, 'headers' | 'body'>, reply: FastifyReply, program: Program) => {
    // The parsed arguments can be much larger than their encoding, and would live as long as the stream.
    request.body = undefined
    const options = { signal: disconnectSignal(reply) }
    await sessions.withStream(tokenOf(request), ({ watches }) =>
      streams.serve(reply, () => eventsOf(watches.live.begin(program, options, digestOf), limits.watchOpenMs)),
    )
  }
  const common = { querystring: optionalFields({}), response: responses({ 200: EVENTS }, ['422']) }

  const live = { ...common, operationId: 'live', summary: "Follow a read-only program's result", body: BODY }
  app.post('/v1/live', { schema: live, config: { valueDepth: 2 } }, async (request, reply) =>
    serve(request, reply, encodeProgram(request.body.program, request.body.parameters)),
  )

  const liveCall = { ...common, ...CALL, operationId: 'liveCall', summary: "Follow a stored program's result" }
  app.post('/v1/live/:name', { schema: liveCall, config: { valueDepth: 1 } }, async (request, reply) =>
    serve(request, reply, encodeProgram(callText(request.params.name), request.body ?? {}, false, true)),
  )
}

function eventsOf(query: LiveQuery, openMs: number): EventSource {
  const ownBytes = programBytes(query.program)
  let isOpen = false
  let isStale = false
  const take = () => {
    const result = query.take()
    return result && resultEvent(result)
  }
  return {
    async next() {
      if (!isOpen) {
        isOpen = true
        await within(openMs, query.settled())
        return take() ?? COMMENT
      }
      while (query.unreadValue === undefined && !query.isStopped) {
        if (isStale !== (typeof query.status === 'object')) {
          isStale = !isStale
          return isStale ? problemEvent(query.status, 'stale') : 'event: current\ndata: {}\n\n'
        }
        await query.changed()
      }
      return take()
    },
    held: () => [
      [query, ownBytes],
      [query.unreadValue, query.unreadValue?.length ?? 0],
    ],
    stop: (error) => query.stop(error),
  }
}
