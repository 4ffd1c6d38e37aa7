import type { WireValue } from '../../proto/wire/wire-value.ts'
import { describeArgument, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { ReadOptions } from '../history/options.ts'
import { LIMITS } from '../limits.ts'
import type { ProgramResult } from '../session/call.ts'
import { checkText, decodeValue, encodeValue, type Value } from '../value.ts'
import { asInt, asString } from '../wire/parts.ts'
import { countedBytes } from '../wire/size.ts'
import {
  listOf,
  programOf,
  type Request,
  readsOf,
  requireFeature,
  type State,
  stateOf,
  unexpectedResponse,
} from './requests.ts'
import { withJson } from './result.ts'

/** An entry returned by a scan. `revision` identifies the transaction that last wrote the key. */
export interface ScanEntry<T = Value> {
  readonly key: string
  readonly value: T
  readonly revision: bigint
}

/** An entry returned by a `keysOnly` scan. */
export type ScanKey = Omit<ScanEntry, 'value'>

/** Selects which entries under a prefix are scanned, and in which order. */
export interface Bounds {
  /** Inclusive lower bound on the part of the key after the prefix. */
  readonly from?: string | undefined
  /** Exclusive upper bound on the part of the key after the prefix. */
  readonly to?: string | undefined
  /**
   * Start the scan just past this key, in the direction of the scan. Pass the full key, including the prefix. The key
   * does not have to exist.
   */
  readonly after?: string | undefined
  /** Scan in descending key order. */
  readonly reverse?: boolean | undefined
  /** The maximum number of entries, a non-negative integer. Default: all. */
  readonly limit?: number | undefined
}

/** The bounds of a scan that returns both keys and values. */
export interface ScanRange extends Bounds {
  /** Must be false or omitted here. To scan keys without transferring their values, see `KeysRange`. */
  readonly keysOnly?: false | undefined
}

/** Like `ScanRange`, for a scan that leaves out the values. */
export interface KeysRange extends Bounds {
  readonly keysOnly: true
}

/** Options for a scan. Each page is a separate request, and `timeoutMs` applies per page. */
export interface ScanOptions extends ScanRange, ReadOptions {}

/** Options for a scan that leaves out the values. */
export interface KeysOptions extends KeysRange, ReadOptions {}

/** Options for counting entries. The bounds work the same way as in a scan. */
export interface CountOptions extends Pick<Bounds, 'from' | 'to' | 'after'>, ReadOptions {}

/** An entry with its value as encoded on the wire. */
export interface FoundEntry {
  readonly key: string
  readonly value: WireValue
  readonly revision: bigint
  /**
   * The expiry time, as a Unix timestamp in ms. Undefined if the entry never expires or the scan did not request expiry
   * times.
   */
  readonly expiresMs?: number | undefined
}

/**
 * One page of a scan: consecutive entries, all read from the same snapshot. `after` is the exclusive start key, or null
 * if the page begins at the start of the range. Only the last page can contain fewer entries than requested.
 */
export interface Page extends State {
  readonly after: string | null
  /** The number of entries requested. */
  readonly asked: number
  readonly entries: readonly FoundEntry[]
}

/** Whether the range needs the `from`, `to` or `reverse` clause, which older servers do not support. */
function isBounded({ from, to, reverse }: Bounds): boolean {
  return from !== undefined || to !== undefined || reverse === true
}

/**
 * Builds the program that fetches one page. With `keysOnly`, the program replaces each entry's value with null. With
 * `includeExpiry`, the program also returns the entries' expiry times.
 */
export function pageText(range: ScanRange | KeysRange, includeExpiry = false): string {
  const scan = isBounded(range)
    ? `scan $prefix from $from to $to after $after ${range.reverse ? 'reverse' : ''} limit $limit`
    : 'scan $prefix after $after limit $limit'
  const found = range.keysOnly ? `[]; for key, value in ${scan} { found = append(found, [key, null]); }` : `${scan};`
  return `
found = ${found}
revisions = [];
${includeExpiry ? 'ends = [];' : ''}
for key, value in found {
  revisions = append(revisions, revision key);
  ${includeExpiry ? 'ends = append(ends, expires key);' : ''}
}
return [found, revisions${includeExpiry ? ', ends' : ''}];
`
}

/**
 * Rewrites a scan program so that it can fetch deeply nested values. Returns undefined for a keys-only scan.
 *
 * The normal result wraps each value in three levels of lists, which can push the value over the nesting limit. The
 * rewritten program calls `get` on each key instead, so the values arrive unwrapped in the result's `reads`.
 */
function withValuesInReads(text: string): string | undefined {
  if (!text.includes('found = scan ')) return undefined
  const move = 'keys = []; for key, value in found { get key; keys = append(keys, [key, null]); }'
  return text.replace('return [found,', `${move} return [keys,`)
}

/** Decodes an entry for the caller. */
export function decodeEntry({ key, value, revision }: FoundEntry): ScanEntry {
  return withJson({ key, value: decodeValue(value), revision })
}

/** Converts an entry to the form that a `keysOnly` scan returns. */
export function withoutValue({ key, revision }: Pick<FoundEntry, 'key' | 'revision'>): ScanKey {
  return withJson({ key, revision })
}

/** Throws `invalid_argument` for an invalid prefix or range. */
export function checkRange(prefix: unknown, { from, to, after, reverse, limit }: Bounds): void {
  if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
  checkText(prefix, 'the prefix')
  if (after !== undefined && typeof after !== 'string') throw invalid('after must be a key')
  for (const [name, text] of Object.entries({ from, to })) {
    if (text === undefined || typeof text === 'string') continue
    const message = `${name} is ${describeArgument(text)}; it must be a string: the part of a key after the prefix`
    throw invalid(message)
  }
  if (reverse !== undefined && typeof reverse !== 'boolean') {
    throw invalid(`reverse is ${describeArgument(reverse)}; it must be true or false`)
  }
  if (limit !== undefined && !(Number.isSafeInteger(limit) && limit >= 0)) {
    throw invalid(`limit is ${describeArgument(limit)}; it must be a non-negative integer`)
  }
}

/**
 * Scans a prefix page by page. The page size shrinks if the entries are large, or if a request fails with
 * `limit_exceeded`.
 *
 * `text` is the program that fetches one page. It must return the entries and their revisions, and may also return
 * their expiry times.
 */
export async function* scanPages(
  request: Request,
  prefix: string,
  range: ScanRange | KeysRange,
  text: string = pageText(range),
): AsyncGenerator<Page, void, undefined> {
  const { from, to, limit = Number.POSITIVE_INFINITY } = range
  const bounds = isBounded(range) ? { from: encodeValue(from ?? null, 'from'), to: encodeValue(to ?? null, 'to') } : {}
  let [program, fallback] = [text, withValuesInReads(text)]
  let after = range.after ?? null
  let left = limit
  let size: number = LIMITS.pageEntriesMax
  let sizeMax: number = LIMITS.pageEntriesMax
  while (left > 0) {
    const asked = Math.min(size, left)
    const parameters = { prefix: encodeValue(prefix, 'prefix'), ...bounds, after: encodeValue(after, 'after') }
    let answer: ProgramResult
    try {
      const omitReads = program === text
      const page = request(programOf(program, { ...parameters, limit: encodeValue(asked, 'limit') }, omitReads))
      answer = await (isBounded(range) ? requireFeature('scans with from, to or reverse', page) : page)
    } catch (error) {
      if (!(error instanceof DecreeError) || error.code !== 'limit_exceeded') throw error
      if (asked === 1) {
        if (fallback === undefined) throw error
        ;[program, fallback] = [fallback, undefined]
      }
      // Retry with fewer entries. The page size grows back after each success, in case only a few entries were large.
      sizeMax = Math.max(1, Math.floor(asked / 4))
      size = sizeMax
      continue
    }
    const entries = entriesOf(answer)
    yield { after, asked, entries, ...stateOf(answer) }
    const last = entries.at(-1)
    if (last === undefined || entries.length < asked) return
    after = last.key
    left -= asked
    sizeMax = Math.min(LIMITS.pageEntriesMax, 2 * sizeMax)
    size = Math.min(sizeMax, estimatePageSize(entries))
  }
}

/** Estimates how many entries fit in `LIMITS.pageBytes`, based on the average size of `entries`. */
function estimatePageSize(entries: readonly FoundEntry[]): number {
  const bytes = entries.reduce((sum, { key, value }) => sum + key.length + countedBytes(value), 1)
  return Math.max(1, Math.floor((LIMITS.pageBytes * entries.length) / bytes))
}

function entriesOf(answer: ProgramResult): readonly FoundEntry[] {
  const [found, revisions, ends] = listOf(answer.value.value)
  const reads = readsOf(answer)
  const numbers = listOf(revisions)
  const times = ends === undefined ? [] : listOf(ends)
  return listOf(found).map((pair, index) => {
    const [name, value] = listOf(pair)
    const key = asString(name)
    const revision = asInt(numbers[index])
    if (key === undefined || value === undefined || revision === undefined) throw unexpectedResponse('a scan')
    const end = asInt(times[index])
    return { key, value: reads.get(key) ?? value, revision, expiresMs: end === undefined ? undefined : Number(end) }
  })
}
