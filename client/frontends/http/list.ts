import type { FastifyRequest } from 'fastify'
import { limits } from '../../../lang/limits.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { readPageAt } from '../../history/entries.ts'
import type { RowsPage } from '../../history/read.ts'
import { changeJson } from '../../json/answer.ts'
import { formatValue } from '../../json/value.ts'
import { listOf, type Reads, readsOf, stateOf } from '../../program/requests.ts'
import { asString } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { runCall, runRead } from './calls.ts'
import { KEY_PARAMETER, RAW, readEntry } from './entries.ts'
import { LIMITS } from './limits.ts'
import { HttpError, invalid } from './problem.ts'
import type { Api } from './schema-types.ts'
import { AT, jsonResponse, optionalFields, PREFIX, responses, TIMEOUT, text } from './schemas.ts'

/** Returns `[key, version, revision]` for up to `$limit` entries. The values are in the result's `reads`. */
const LIST_PROGRAM = `
items = [];
for key, value in scan $prefix after $after limit $limit {
  get key;
  items = append(items, [key, version key, revision key]);
}
return items;
`

/**
 * The program that lists keys like the contents of a directory. For example, with the prefix `a/` and the delimiter
 * `/`, the keys `a/b/1` and `a/b/2` are listed as the single group `a/b/`.
 *
 * Each loop iteration produces one key or one group. The scan reads only the first key of a group, so large groups cost
 * no more than small ones.
 */
const GROUPED_LIST_PROGRAM = `
items = [];
at = $after;
isOver = false;
for step in $steps {
  if !isOver {
    found = scan $prefix after at limit 1;
    isOver = len(found) == 0;
    for key, value in found {
      at = key;
      parts = split(slice(key, $prefixLength), $delimiter);
      if len(parts) == 1 { get key; items = append(items, [key, version key, revision key]); }
      else {
        start = $prefix + parts[0] + $delimiter;
        room = $keyBytes - len(bytes(start));
        at = start + slice($last, 0, room / 4) + $ends[room % 4];
        items = append(items, start);
      }
    }
  }
}
return items;
`

/**
 * Element `n` is the highest code point that takes `n` bytes in UTF-8. Padding a prefix with these characters produces
 * the last possible key with that prefix.
 */
const HIGHEST_CHARACTERS = ['', '\u007f', '\u07ff', '\uffff', '\u{10ffff}'] as const

interface Query {
  /** If set, the request reads this single key instead of listing keys. */
  readonly key?: string
  readonly prefix: string
  readonly after?: string
  readonly limit: number
  readonly delimiter?: string
}

const QUERY = {
  ...PREFIX,
  after: text('Starts after this key, which need not exist. An element of `prefixes` skips all keys with that prefix.'),
  limit: {
    type: 'integer',
    minimum: 1,
    maximum: LIMITS.listEntriesMax,
    default: LIMITS.listEntries,
    description: 'The maximum number of entries and prefixes together. Large values can make a page shorter.',
  },
  delimiter: {
    type: 'string',
    minLength: 1,
    description:
      'Keys that contain this delimiter after the prefix are grouped. Their common prefixes, up to the delimiter, are returned in `prefixes`.',
  },
} as const

/** Adds the route that lists keys. */
export function addListRoute(app: Api, sessions: SessionPool): void {
  const schema = {
    operationId: 'listEntries',
    summary: 'List keys with their values',
    querystring: optionalFields({ ...KEY_PARAMETER, ...RAW, ...QUERY, ...AT, ...TIMEOUT }),
    response: responses(
      {
        200: jsonResponse('One page of the list, read from a consistent snapshot.', { $ref: 'List#' }),
      },
      ['410'],
    ),
  }
  // Check for conflicting parameters before validation runs. Validation fills in defaults, which would hide which
  // parameters the client actually sent.
  const preValidation = async ({ query }: FastifyRequest) => {
    const given = Object.keys(query as object)
    if (given.includes('raw') && !given.includes('key')) {
      throw invalid('raw is for reading one key; add key=…')
    }
    const other = given.includes('key') ? given.find((name) => name in QUERY) : undefined
    if (other === undefined) return
    throw invalid(`key reads a single key, but ${other} applies only to lists; omit one of them.`)
  }
  app.get('/v1/kv', { schema, preValidation }, async (request, reply) => {
    const query = request.query
    if (query.key !== undefined) return readEntry(sessions, query.key, request, reply)
    if (query.at !== undefined) {
      if (query.delimiter !== undefined) throw invalid('at cannot be combined with delimiter; omit one of them.')
      const { prefix, after, limit, at } = query
      const page = await runRead(sessions, request, reply, (session, waiting) =>
        readPageAt(session, prefix, { ...waiting, after, limit, at }),
      )
      return reply.type('application/json').send(rowsJson(page))
    }
    // Fetch one extra item to detect whether there is a next page.
    const items = await listWithinLimits(query.limit + 1, async (count) => {
      const answer = await runCall(sessions, request, reply, { ...programFor(query, count), reads: true })
      const found = listOf(answer.value.value)
      const shown = found.slice(0, query.limit)
      return { shown, values: readsOf(answer), hasMore: found.length === count, at: stateOf(answer).at }
    })
    return reply.type('application/json').send(pageJson(items))
  })
}

/** The contents of a page, and whether more pages follow. */
interface Items {
  readonly shown: readonly WireValue[]
  readonly values: Reads
  readonly hasMore: boolean
  /** The revision of the state that was read. */
  readonly at: bigint
}

/** Lists a page of up to `most` items. Whenever `list` fails with `limit_exceeded`, tries again with fewer items. */
async function listWithinLimits(most: number, list: (count: number) => Promise<Items>): Promise<Items> {
  for (let count = most; ; count = Math.ceil(count / 4)) {
    try {
      return await list(count)
    } catch (error) {
      if (!(error instanceof DecreeError) || error.code !== 'limit_exceeded' || count === 1) throw error
    }
  }
}

/** Builds the program that lists up to `count` items. */
function programFor({ prefix, after = '', delimiter }: Query, count: number) {
  if (delimiter === undefined) return { name: 'list', text: LIST_PROGRAM, parameters: { prefix, after, limit: count } }
  const parameters = {
    prefix,
    after: skipListedGroup(after, prefix, delimiter),
    delimiter,
    steps: Array.from({ length: count }, () => 0),
    prefixLength: [...prefix].length,
    keyBytes: limits.keyBytesMax,
    last: HIGHEST_CHARACTERS[4].repeat(limits.keyBytesMax / 4),
    ends: HIGHEST_CHARACTERS.slice(0, 4),
  }
  return { name: 'list with delimiter', text: GROUPED_LIST_PROGRAM, parameters }
}

/**
 * Moves the cursor `after` past a group that has already been listed. For example, if `after` is in the group `a/b/`,
 * returns the last possible key that starts with `a/b/`. A cursor outside any group is returned unchanged.
 */
function skipListedGroup(after: string, prefix: string, delimiter: string): string {
  const at = after.startsWith(prefix) ? after.indexOf(delimiter, prefix.length) : -1
  if (at < 0) return after
  const start = after.slice(0, at + delimiter.length)
  const room = limits.keyBytesMax - Buffer.byteLength(start)
  if (room < 0) throw new HttpError('invalid_key', 400, `after has more than ${limits.keyBytesMax} bytes.`)
  return start + HIGHEST_CHARACTERS[4].repeat(Math.floor(room / 4)) + HIGHEST_CHARACTERS[room % 4]
}

function pageJson({ shown, values, hasMore, at }: Items): string {
  const entries: string[] = []
  const prefixes: string[] = []
  let last = 'null'
  for (const item of shown) {
    const prefix = asString(item)
    if (prefix !== undefined) {
      last = JSON.stringify(prefix)
      prefixes.push(last)
    } else {
      const parts = listOf(item)
      const [key, version, revision] = parts.map((part) => formatValue(part, 'compact'))
      const value = formatValue(values.get(asString(parts[0]) ?? ''), 'compact')
      last = String(key)
      entries.push(`{"key":${key},"value":${value},"version":${version},"revision":${revision}}`)
    }
  }
  return listJson(entries, prefixes, hasMore ? last : 'null', at)
}

function rowsJson({ entries, more, revision }: RowsPage): string {
  return listJson(entries.map(changeJson), [], JSON.stringify(more ? entries.at(-1)?.key : null), revision)
}

/** Builds the body of a list response. All arguments except `revision` must already be formatted as JSON. */
function listJson(
  entries: readonly string[],
  prefixes: readonly string[],
  next: string,
  revision: bigint | number,
): string {
  return `{"entries":[${entries.join()}],"prefixes":[${prefixes.join()}],"next":${next},"revision":${revision}}`
}
