import type { FastifyReply, FastifyRequest } from 'fastify'
import { limits } from '../../../lang/limits.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { requestOf, scanPages } from '../../history/entries.ts'
import { formatValue } from '../../json/value.ts'
import { withinLimits } from '../../program/batches.ts'
import { listOf, type Reads, readsOf, stateOf, unexpectedResponse } from '../../program/requests.ts'
import type { FoundEntry, Page, PageOptions, Paging } from '../../program/scan.ts'
import { asInt, asString, NULL_VALUE } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { runCall, runRead, type TimedRequest } from './calls.ts'
import { KEY_PARAMETER, RAW, readEntry } from './entries.ts'
import { LIMITS } from './limits.ts'
import { HttpError, invalid } from './problem.ts'
import type { Api } from './schema-types.ts'
import { AT, jsonResponse, optionalFields, PREFIX, responses, TIMEOUT, text } from './schemas.ts'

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
    const { prefix, after, limit, at, delimiter } = query
    const send = (page: Items) => reply.type('application/json').send(pageJson(page, limit))
    // Fetch one extra item to detect whether there is a next page.
    const size = limit + 1
    if (delimiter === undefined) {
      const page = await readPage(sessions, request, reply, { size: () => size, at })
      return send({ items: page.entries, hasMore: page.last !== null, at: page.at })
    }
    if (at !== undefined) throw invalid('at cannot be combined with delimiter; omit one of them.')
    const [response, asked] = await withinLimits(size, (count) =>
      runCall(sessions, request, reply, groupedProgram(prefix, after ?? '', delimiter, count)),
    )
    const values = readsOf(response)
    const items = listOf(response.value.value).map((item) => asString(item) ?? entryOf(item, values))
    return send({ items, hasMore: items.length === asked, at: stateOf(response).at })
  })
}

/** Reads the first page of the range that a request's `prefix` and `after` select. */
export async function readPage(
  sessions: SessionPool,
  request: TimedRequest & { readonly query: { readonly prefix: string; readonly after?: string } },
  reply: Pick<FastifyReply, 'raw'>,
  options: PageOptions & Paging,
): Promise<Page> {
  const { prefix, after } = request.query
  const { value: page } = await runRead(sessions, request, reply, (session, waiting) =>
    scanPages(requestOf(session, waiting), prefix, { ...options, after }, options).next(),
  )
  if (page === undefined) throw unexpectedResponse('a scan')
  return page
}

/** The entries and groups of a page, and whether more pages follow. */
interface Items {
  readonly items: readonly (FoundEntry | string)[]
  readonly hasMore: boolean
  /** The revision of the state that was read. */
  readonly at: bigint
}

/** Builds the program that lists up to `count` items. */
function groupedProgram(prefix: string, after: string, delimiter: string, count: number) {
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
  return { text: GROUPED_LIST_PROGRAM, parameters, reads: true }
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

function entryOf(item: WireValue, values: Reads): FoundEntry {
  const [name, version, revision] = listOf(item)
  const key = asString(name) ?? ''
  return { key, value: values.get(key) ?? NULL_VALUE, version: Number(asInt(version)), revision: asInt(revision) ?? 0n }
}

function pageJson({ items, hasMore, at }: Items, limit: number): string {
  const entries: string[] = []
  const prefixes: string[] = []
  let last = 'null'
  for (const item of items.slice(0, limit)) {
    last = quoted(typeof item === 'string' ? item : item.key)
    if (typeof item === 'string') prefixes.push(last)
    else {
      const value = formatValue(item.value, 'compact')
      entries.push(`{"key":${last},"value":${value},"version":${item.version},"revision":${item.revision}}`)
    }
  }
  return `{"entries":[${entries.join()}],"prefixes":[${prefixes.join()}],"next":${hasMore ? last : null},"revision":${at}}`
}
