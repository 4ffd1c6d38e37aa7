import { keyProblem, maxKey, prefixProblem } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/values.ts'
import type { KeyChange, KeyRange, RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { createRequester } from '../program/requests.ts'
import {
  type Bounds,
  type CountOptions,
  type FoundEntry,
  type KeysOptions,
  type ScanOptions,
  scanPages,
} from '../program/scan.ts'
import type { CallOptions } from '../session/call.ts'
import type { Connection } from '../session/connection.ts'
import { checkText } from '../value.ts'
import { NULL_VALUE } from '../wire/parts.ts'
import { parseAt, type ReadOptions } from './options.ts'
import { type RowsPage, readRows } from './read.ts'

type Executor = Pick<Connection, 'execute'>

/** Reads a key at a revision. Returns undefined if the key did not exist. */
export async function readEntryAt(
  session: Executor,
  key: string,
  options: ReadOptions,
): Promise<KeyChange | undefined> {
  checkKey(key, keyProblem, 'the key')
  const { entries } = await readAt(session, { ranges: [{ prefix: key, from: '', to: `${key}\0` }], limit: 1 }, options)
  return entries[0]
}

/**
 * Reads one page of entries as they were at revision `options.at` (by default, the current revision). A short page does
 * not imply the end of the scan, because large values can fill the page before `limit` is reached.
 */
export function readPageAt(session: Executor, prefix: string, options: ScanOptions | KeysOptions): Promise<RowsPage> {
  const { limit = LIMITS.pageEntriesMax, reverse = false, keysOnly = false } = options
  const ranges = [rangeOf(prefix, options)]
  return readAt(session, { ranges, limit: Math.min(limit, LIMITS.pageEntriesMax), reverse, keysOnly }, options)
}

/** Scans a prefix page by page. All pages are read at the same revision, so they form a consistent snapshot. */
export async function* scanAt(
  readPage: (options: ScanOptions | KeysOptions) => Promise<RowsPage>,
  options: ScanOptions | KeysOptions,
): AsyncGenerator<{ readonly entries: readonly FoundEntry[] }, void, undefined> {
  let { at, after, limit = Number.POSITIVE_INFINITY } = options
  parseAt(at)
  while (limit > 0) {
    const { entries, more, revision } = await readPage({ ...options, at, after, limit })
    yield { entries: entries.map(foundEntryOf) }
    if (!more) return
    at = revision
    after = entries.at(-1)?.key
    limit -= entries.length
  }
}

/**
 * Counts the keys in a range. If the server keeps no history and `options.at` is not set, falls back to scanning the
 * keys.
 */
export async function countKeys(session: Executor, prefix: string, options: CountOptions): Promise<number> {
  const { at, from, to, after } = options
  try {
    return (await readAt(session, { ranges: [rangeOf(prefix, { from, to, after })], count: true }, options)).count
  } catch (error) {
    if (at !== undefined || !(error instanceof DecreeError) || error.code !== 'version_mismatch') throw error
  }
  const ask = createRequester(session)
  const pages = scanPages((program) => ask(program, pickCallOptions(options)), prefix, {
    from,
    to,
    after,
    keysOnly: true,
  })
  let count = 0
  for await (const { entries } of pages) count += entries.length
  return count
}

async function readAt(
  session: Executor,
  query: Pick<RowsQuery, 'ranges'> & Partial<RowsQuery>,
  options: ReadOptions,
): Promise<RowsPage> {
  const revision = parseAt(options.at)
  if (revision !== 0) return readRows(session, { ...query, revision: revision ?? 0 }, pickCallOptions(options))
  // The store was empty at revision 0, but the node would take 0 to mean "current". We still want the node to check the
  // access token, so send a request for zero rows (`limit` defaults to 0).
  const page = await readRows(session, { ranges: query.ranges }, pickCallOptions(options))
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

function foundEntryOf({ key, value = NULL_VALUE, revision }: KeyChange): FoundEntry {
  return { key, value, revision: BigInt(revision) }
}

function pickCallOptions({ timeoutMs, signal }: CallOptions): CallOptions {
  return { timeoutMs, signal }
}
