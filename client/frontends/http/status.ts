import { mergeEvents } from '../../admin/events.ts'
import { fetchClusterStatus } from '../../admin/fetch-status.ts'
import { fetchStatusAwaitingLeader } from '../../admin/leader-client.ts'
import { statusOf } from '../../admin/status.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import type { Api } from './schema-types.ts'
import { BOOLEAN, INTEGER, jsonResponse, object, optionalFields, responses, TEXT, text } from './schemas.ts'

const QUERY = optionalFields({
  timeoutMs: {
    ...INTEGER,
    minimum: 1,
    maximum: 60_000,
    default: 2_000,
    description: 'How long each node may take to respond.',
  },
})

/** Adds the routes for the cluster's status and recent events. */
export function addStatusRoute(app: Api, sessions: SessionPool): void {
  const schema = {
    operationId: 'getStatus',
    summary: 'Describe the cluster and each node',
    querystring: QUERY,
    response: responses({ 200: jsonResponse('The state of the cluster.', { $ref: 'Status#' }) }),
  }
  app.get('/v1/status', { schema }, async (request) => {
    const { timeoutMs } = request.query
    return statusOf(await fetchStatusAwaitingLeader(await sessions.accessOf(tokenOf(request)), { timeoutMs }))
  })

  const eventsSchema = {
    operationId: 'listEvents',
    summary: 'List recent events, such as outages',
    querystring: QUERY,
    response: responses({
      200: jsonResponse('Newest first.', object({ events: { type: 'array', items: EVENT } })),
    }),
  }
  app.get('/v1/events', { schema: eventsSchema }, async (request) => {
    const access = await sessions.accessOf(tokenOf(request))
    return { events: mergeEvents(await fetchClusterStatus(access, { load: true, timeoutMs: request.query.timeoutMs })) }
  })
}

// Schemas that describe the cluster status responses.

const ADDRESS = text('`host:port`')
const ADDRESS_OR_NONE = { ...ADDRESS, type: ['string', 'null'] } as const
const NUMBER = { type: 'number' } as const
const TEXTS = { type: 'array', items: TEXT } as const
const NUMBER_OR_UNKNOWN = { type: ['number', 'null'] } as const
const OBJECT_OR_NONE = { type: ['object', 'null'], additionalProperties: true } as const

const EVENT = object({
  type: text('`started`, `added`, `removed`, `unreachable`, `leaderless`, `lagging`, `full` or `clock`.'),
  address: ADDRESS_OR_NONE,
  startMs: { type: 'number', description: 'Milliseconds since 1970.' },
  endMs: { ...NUMBER_OR_UNKNOWN, description: 'Null while the event lasts.' },
  reportedBy: { type: 'array', items: ADDRESS },
})

/** The cluster fields shared by the `Status` and `Top` schemas. */
const CLUSTER = {
  healthy: BOOLEAN,
  summary: text('A human-readable summary.'),
  leader: ADDRESS_OR_NONE,
  up: { ...INTEGER, description: 'Members that have responded.' },
  members: INTEGER,
} as const

/** The fields reported for every node. An unreachable node has only these fields and `why`. */
const NODE = { address: ADDRESS, reached: BOOLEAN } as const
const WHY = { why: text('Why the node could not be reached.') } as const

export const STATUS = {
  $id: 'Status',
  ...object({
    ...CLUSTER,
    states: TEXT,
    change: { ...OBJECT_OR_NONE, description: 'The membership change in progress.' },
    nodes: {
      type: 'array',
      items: object(NODE, {
        ...WHY,
        version: TEXT,
        cluster: TEXT,
        id: TEXT,
        role: { enum: ['forming', 'follower', 'candidate', 'leader'] },
        leader: TEXT,
        ballot: INTEGER,
        applied: INTEGER,
        complete: INTEGER,
        lag: INTEGER,
        revision: INTEGER,
        programs: OBJECT_OR_NONE,
        clockAheadMs: INTEGER,
        timeAheadMs: INTEGER,
        zoneRules: TEXT,
        held: OBJECT_OR_NONE,
        faults: { type: 'array', items: { type: 'object', additionalProperties: true } },
        comparedMs: NUMBER_OR_UNKNOWN,
        comparisonMs: NUMBER_OR_UNKNOWN,
        state: OBJECT_OR_NONE,
      }),
    },
  }),
} as const

/** Latency percentiles, and the number of transactions per second for each outcome. Each field is null if unknown. */
const RATES = {
  committed: NUMBER_OR_UNKNOWN,
  aborted: NUMBER_OR_UNKNOWN,
  failed: NUMBER_OR_UNKNOWN,
  p50Ms: NUMBER_OR_UNKNOWN,
  p99Ms: NUMBER_OR_UNKNOWN,
} as const

export const TOP = {
  $id: 'Top',
  ...object(
    {
      ...CLUSTER,
      servedBy: ADDRESS,
      nodes: {
        type: 'array',
        items: object(NODE, {
          ...WHY,
          role: TEXT,
          ...RATES,
          waiting: NUMBER_OR_UNKNOWN,
          lag: INTEGER,
          diskMs: NUMBER_OR_UNKNOWN,
          usedBytes: NUMBER_OR_UNKNOWN,
          memoryBytes: NUMBER_OR_UNKNOWN,
          clients: NUMBER_OR_UNKNOWN,
        }),
      },
      programs: {
        type: ['array', 'null'],
        items: object({ text: TEXT, runs: NUMBER, cost: NUMBER }),
      },
      callers: {
        type: ['array', 'null'],
        description:
          'Empty unless the access token is an administrator. Covers five minutes. `calls`, `cost`, `failed` and `rejected` are per second.',
        items: object(
          {
            kind: text('`token`, or `address` for a client without a token.'),
            name: TEXT,
            calls: NUMBER,
            cost: NUMBER,
            failed: NUMBER,
            rejected: NUMBER,
            connections: INTEGER,
            program: text('The program with most of the recent cost.'),
            problem: text('Empty, `expiring`, `expired`, `suspended`, `revoked`, `unknown` or `missing`.'),
          },
          { calledAgoMs: NUMBER },
        ),
      },
      findings: {
        type: 'array',
        description: 'The findings of `doctor`, except for those about indexes and backups.',
        items: object({
          code: TEXT,
          severity: TEXT,
          nodes: TEXTS,
          observed: TEXT,
          effect: TEXT,
          remedy: TEXT,
          commands: TEXTS,
        }),
      },
      failures: {
        type: 'array',
        items: object({ program: TEXT, code: TEXT, count: INTEGER, agoMs: INTEGER }, { file: TEXT, line: INTEGER }),
      },
    },
    RATES,
  ),
} as const
