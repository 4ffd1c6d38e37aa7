import { within } from '../../session/deadline.ts'
import { checkWatch } from '../../watch/options.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { disconnectSignal, untilClosed } from './connections.ts'
import { eventsOf, sendEvents } from './events.ts'
import { invalid } from './problem.ts'
import type { Api, HttpContext } from './schema-types.ts'
import { optionalFields, PREFIX, responses, TEXT, text } from './schemas.ts'

const SCHEMA = {
  operationId: 'watch',
  summary: 'Follow changes, as server-sent events',
  querystring: optionalFields({
    ...PREFIX,
    after: {
      type: 'integer',
      format: 'int64',
      minimum: 0,
      description:
        'Start with the changes after this revision; 0 starts with all entries. Default: only changes from now on.',
    },
    previous: {
      type: 'string',
      enum: ['', 'true', 'false'],
      description: 'Changes include the values that they replace, as `previous`.',
    },
    lastEventId: text('The same as the header `Last-Event-ID`, for clients that cannot send it.'),
  }),
  headers: optionalFields({
    'last-event-id': text(
      'The `id` of the last event, after which a browser resumes. It takes precedence over `after`.',
    ),
  }),
  response: responses({
    200: {
      description:
        'Events whose `data` is a `Changes` and whose `id` is its revision. An event of the type `problem` has a `Problem`, and is the last one.',
      content: { 'text/event-stream': { schema: TEXT } },
    },
  }),
} as const

/** Adds the route that watches a prefix. */
export function addWatchRoute(app: Api, sessions: SessionPool, { limits }: HttpContext): void {
  app.get('/v1/watch', { schema: SCHEMA, exposeHeadRoute: false }, async (request, reply) => {
    const { prefix, after: given, lastEventId } = request.query
    const after = parseLastEventId(request.headers['last-event-id']) ?? parseLastEventId(lastEventId) ?? given
    const previous = (request.query.previous ?? 'false') !== 'false'
    checkWatch(prefix, { after })
    const signal = disconnectSignal(reply)
    await sessions.with(tokenOf(request), async ({ watches }) => {
      const start = after === undefined ? watches.currentRevision(signal) : Promise.resolve(after)
      const watching = watches.begin(prefix, { after: start, deliversEmptyFirstBatch: true, signal, previous })
      try {
        const first = watching.next()
        // We cannot send an HTTP error status once the event stream is open, so first give the node a moment to reject
        // the watch. Rejections come quickly. If there is no response, e.g. for lack of a leader, open the stream
        // anyway.
        await within(limits.watchOpenMs, first)
        // Prevent an unhandled rejection if the client disconnects before `first` is awaited.
        first.catch(() => undefined)
        sendEvents(
          reply,
          eventsOf(first, () => watching.next(), limits.heartbeatMs),
        )
        await untilClosed(reply.raw)
      } finally {
        watching.end()
      }
    })
    return reply
  })
}

/** Parses the revision that a browser sends to resume a watch. Returns undefined for a new watch. */
function parseLastEventId(id: string | readonly string[] | undefined): number | undefined {
  if (id === undefined || id === '') return undefined
  const revision = Number(id)
  if (/^\d+$/.test(String(id)) && Number.isSafeInteger(revision)) return revision
  throw invalid('Last-Event-ID must be the id of an event, which is a revision.')
}
