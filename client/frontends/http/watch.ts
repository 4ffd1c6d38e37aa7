import { within } from '../../session/deadline.ts'
import { checkWatch } from '../../watch/options.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import type { Watching } from '../../watch/watching.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { disconnectSignal } from './connections.ts'
import { batchEvent, type Chunk, COMMENT, type EventSource } from './events.ts'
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
export function addWatchRoute(app: Api, sessions: SessionPool, { limits, streams }: HttpContext): void {
  app.get('/v1/watch', { schema: SCHEMA, exposeHeadRoute: false }, async (request, reply) => {
    const { prefix, after: given, lastEventId } = request.query
    const after = parseLastEventId(request.headers['last-event-id']) ?? parseLastEventId(lastEventId) ?? given
    const previous = (request.query.previous ?? 'false') !== 'false'
    checkWatch(prefix, { after })
    const signal = disconnectSignal(reply)
    await sessions.withStream(tokenOf(request), ({ watches }) =>
      streams.serve(reply, () => {
        const start = after === undefined ? watches.currentRevision(signal) : Promise.resolve(after)
        const watching = watches.begin(prefix, { after: start, deliversEmptyFirstBatch: true, signal, previous })
        return eventsOf(watching, limits.watchOpenMs)
      }),
    )
  })
}

/** The heap that a change or a batch takes in addition to its `bytes`. */
const OBJECT_BYTES = 300

function eventsOf(watching: Watching, openMs: number): EventSource {
  let sending: { readonly batch: WholeBatch; readonly chunks: Iterator<Chunk, undefined> } | undefined
  let opening: Promise<void> | undefined
  const read = async (isFirst: boolean) => {
    sending = undefined
    const batch = await watching.next()
    if (batch === undefined) return
    // An `id` line alone fires no event in the client, but sets the revision from which the client resumes.
    const isEmpty = isFirst && batch.changes.length === 0 && !batch.reset
    sending = { batch, chunks: isEmpty ? [`id: ${batch.revision}\n\n`].values() : batchEvent(batch) }
  }
  const take = () => sending?.chunks.next().value
  return {
    async next() {
      if (opening === undefined) {
        // Give the node a moment to reject the watch. Without a response, e.g. for lack of a leader, open the stream.
        opening = read(true)
        await within(openMs, opening)
        return COMMENT
      }
      await opening
      return take() ?? read(false).then(take)
    },
    held() {
      const { subscription, backlog } = watching
      const { incomplete } = subscription
      const objects = backlog.count + backlog.changes + incomplete.changes
      const { changes = [], bytes = 0 } = sending?.batch ?? {}
      return [
        [subscription, backlog.bytes + incomplete.bytes + objects * OBJECT_BYTES],
        [changes, bytes + changes.length * OBJECT_BYTES],
      ]
    },
    stop: (error) => watching.end(error),
  }
}

/** Parses the revision that a browser sends to resume a watch. Returns undefined for a new watch. */
function parseLastEventId(id: string | readonly string[] | undefined): number | undefined {
  if (id === undefined || id === '') return undefined
  const revision = Number(id)
  if (/^\d+$/.test(String(id)) && Number.isSafeInteger(revision)) return revision
  throw invalid('Last-Event-ID must be the id of an event, which is a revision.')
}
