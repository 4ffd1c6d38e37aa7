import { DecreeError } from '../../errors.ts'
import { within } from '../../session/deadline.ts'
import { checkWatch } from '../../watch/options.ts'
import { UNPACKED_CHANGES_MAX } from '../../watch/packed-change.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { formatPosition, POSITION, type Position, parsePosition } from '../../watch/position.ts'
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
      anyOf: [
        { type: 'integer', format: 'int64', minimum: 0 },
        { type: 'string', pattern: POSITION.source },
      ],
      description:
        'Start with the changes after this revision or position; 0 starts with all entries. Default: only changes from now on.',
    },
    ids: {
      type: 'string',
      enum: ['revision', 'position'],
      description:
        "What an event's `id` contains. Default: `position`. After a `revision`, a watch can skip changes of a recreated cluster.",
    },
    previous: {
      type: 'string',
      enum: ['', 'true', 'false'],
      description: 'Changes include the values that they replace, as `previous`.',
    },
    parts: {
      type: 'string',
      enum: ['', 'true', 'false'],
      description: 'A large batch arrives as several events, and can have any size.',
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
        'Events whose `data` is a `Changes` and whose `id` is its position. An event of the type `problem` has a `Problem`, and is the last one.',
      content: { 'text/event-stream': { schema: TEXT } },
    },
  }),
} as const

/** Adds the route that watches a prefix. */
export function addWatchRoute(app: Api, sessions: SessionPool, { limits, streams }: HttpContext): void {
  app.get('/v1/watch', { schema: SCHEMA, exposeHeadRoute: false }, async (request, reply) => {
    const { prefix, after: given, lastEventId, ids = 'position' } = request.query
    const after =
      parseLastEventId(request.headers['last-event-id']) ?? parseLastEventId(lastEventId) ?? parsePosition(given)
    const previous = (request.query.previous ?? 'false') !== 'false'
    const parts = (request.query.parts ?? 'false') !== 'false'
    checkWatch(prefix, { after: given === undefined ? undefined : String(given) })
    const signal = disconnectSignal(reply)
    await sessions.withStream(tokenOf(request), ({ watches }) =>
      streams.serve(reply, () => {
        const start = watches.startAt(after, signal)
        const watching = watches.begin(prefix, { ...start, deliversEmptyFirstBatch: true, previous, parts })
        return eventsOf(watching, limits.watchOpenMs, ids)
      }),
    )
  })
}

/** The heap that a change or a batch takes in addition to its `bytes`. */
const OBJECT_BYTES = 300
const PACKED_BYTES = 100

function overheadBytes(changes: number): number {
  const unpacked = Math.min(changes, UNPACKED_CHANGES_MAX)
  return unpacked * OBJECT_BYTES + (changes - unpacked) * PACKED_BYTES
}

function eventsOf(watching: Watching, openMs: number, ids: string): EventSource {
  let sending: { readonly batch: WholeBatch; readonly chunks: Iterator<Chunk, undefined> } | undefined
  let opening: Promise<void> | undefined
  const read = async (isFirst: boolean) => {
    sending = undefined
    const batch = await watching.next()
    if (batch === undefined) return
    const id = ids === 'position' ? formatPosition(batch) : String(batch.revision)
    // An `id` line alone fires no event in the client, but sets the revision from which the client resumes.
    // A client that receives parts needs the event, because it may have an unfinished batch from its last connection.
    const isEmpty = isFirst && batch.changes.length === 0 && !batch.reset && batch.part === undefined
    sending = { batch, chunks: isEmpty ? [`id: ${id}\n\n`].values() : batchEvent(batch, id) }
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
      const overhead = backlog.count * OBJECT_BYTES + overheadBytes(backlog.changes) + overheadBytes(incomplete.changes)
      const { changes = [], bytes = 0 } = sending?.batch ?? {}
      return [
        [subscription, backlog.bytes + incomplete.bytes + overhead],
        [changes, bytes + overheadBytes(changes.length)],
      ]
    },
    stop(error) {
      if (error?.code !== 'limit_exceeded') return watching.end(error)
      watching.end(new DecreeError(error.code, `${error.message}; use the parameter "parts" for large batches`))
    },
  }
}

/** Parses the id that a browser sends to resume a watch. Returns undefined for a new watch. */
function parseLastEventId(id: string | readonly string[] | undefined): Position | undefined {
  if (id === undefined || id === '') return undefined
  const position = parsePosition(id)
  if (position !== undefined) return position
  throw invalid('Last-Event-ID must be the id of an event, which is a revision or a position.')
}
