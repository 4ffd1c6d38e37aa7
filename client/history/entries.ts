import { keyProblem, maxKey, prefixProblem } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import type { KeyChange, KeyRange } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { createRequester, type Request } from '../program/requests.ts'
import type { Bounds, CountOptions, FoundEntry, Page, PageOptions, Paging } from '../program/scan.ts'
import type { CallOptions } from '../session/call.ts'
import type { Connection } from '../session/connection.ts'
import { checkText } from '../value.ts'
import { NULL_VALUE } from '../wire/parts.ts'
import { parseAt, type ReadOptions } from './options.ts'
import { type Query, type RowsPage, requestRows } from './read.ts'

type Executor = Pick<Connection, 'execute'>

/** Reads a key at a revision. Returns undefined if the key did not exist. */
export async function readEntryAt(
  session: Executor,
  key: string,
  options: ReadOptions,
): Promise<KeyChange | undefined> {
  checkKey(key, keyProblem, 'the key')
  const query = { ranges: [{ prefix: key, from: '', to: `${key}\0` }], limit: 1 }
  return (await readAt(requestOf(session, options), query, options.at)).entries[0]
}

/**
 * Scans a prefix page by page. With `options.at`, all pages are read at the same revision. Large values can make any page
 * shorter than `paging.size`.
 */
export async function* scanPages(
  request: Request,
  prefix: string,
  options: PageOptions = {},
  paging: Paging = {},
): AsyncGenerator<Page, void, undefined> {
  const { reverse = false, keysOnly = false } = options
  let { at, after, limit: left = Number.POSITIVE_INFINITY } = options
  parseAt(at)
  while (left > 0) {
    const limit = Math.min(left, paging.size?.() ?? LIMITS.pageEntriesMax)
    const query = { ranges: [rangeOf(prefix, { ...options, after })], limit, reverse, keysOnly }
    if (at === undefined) {
      for (const bound of [options.from, options.to])
        if (bound) checkKey(prefix + bound, prefixProblem, 'a bound, with the prefix,')
    }
    const page = await (at === undefined ? requestRows(request, query) : readAt(request, query, at))
    const { entries, more, revision, isExact = true } = page
    const last = more || entries.length === limit ? (entries.at(-1)?.key ?? null) : null
    yield { entries: entries.map(foundEntryOf), after: after ?? null, last, at: BigInt(revision), isExact }
    if (!more || last === null) return
    if (at !== undefined) at = revision
    after = last
    left -= entries.length
  }
}

/**
 * Counts the keys in a range. If the server keeps no history and `options.at` is not set, falls back to scanning the
 * keys.
 */
export async function countKeys(session: Executor, prefix: string, options: CountOptions): Promise<number> {
  const { at, from, to, after } = options
  const request = requestOf(session, options)
  try {
    return (await readAt(request, { ranges: [rangeOf(prefix, { from, to, after })], count: true }, at)).count
  } catch (error) {
    if (at !== undefined || !(error instanceof DecreeError) || error.code !== 'version_mismatch') throw error
  }
  let count = 0
  for await (const { entries } of scanPages(request, prefix, { from, to, after, keysOnly: true }))
    count += entries.length
  return count
}

async function readAt(request: Request, query: Query, at: ReadOptions['at']): Promise<RowsPage> {
  const revision = parseAt(at)
  if (revision !== 0) return requestRows(request, { ...query, revision: revision ?? 0, needsHistory: true })
  // The store was empty at revision 0, but the node would take 0 to mean "current". We still want the node to check the
  // access token, so send a request for zero rows (`limit` defaults to 0).
  const page = await requestRows(request, { ranges: query.ranges, needsHistory: true })
  return { ...page, revision, more: false }
}

/**
 * Converts a scan's prefix-relative bounds to an absolute key range. A range includes its start, but the scan must skip
 * `after`. A forward scan therefore starts at `after + "\0"`, which is the next possible string.
 */
function rangeOf(prefix: string, { from = '', to, after = '', reverse = false }: Bounds): KeyRange {
  for (const [name, text] of Object.entries({ 'the prefix': prefix, from, to: to ?? '', after })) {
    checkKey(text, prefixProblem, name)
  }
  const start = prefix + from
  // An empty upper bound must select nothing, but the node would treat it as unbounded. Replace it with U+0000, which
  // sorts before every key.
  const end = to === undefined ? '' : prefix + to || '\0'
  if (after === '') return { prefix, from: start, to: end }
  if (!reverse) return { prefix, from: maxKey(start, `${after}\0`), to: end }
  return { prefix, from: start, to: end === '' || compareKeys(after, end) < 0 ? after : end }
}

function checkKey(text: string, problemOf: typeof keyProblem, name: string): void {
  const problem = typeof text === 'string' ? problemOf(checkText(text, name)) : 'must be a string'
  if (problem !== undefined) throw new DecreeError('invalid_key', `${name} ${problem}`)
}

function foundEntryOf({ key, value = NULL_VALUE, revision, version, expiresMs, owner }: KeyChange): FoundEntry {
  return { key, value, revision: BigInt(revision), version, expiresMs, owner }
}

export function requestOf(session: Executor, { timeoutMs, signal }: CallOptions): Request {
  const ask = createRequester(session)
  return (operation) => ask(operation, { timeoutMs, signal })
}
