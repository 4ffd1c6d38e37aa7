import type { WireValue } from '../../proto/wire/wire-value.ts'
import { describeArgument, invalid } from '../arguments.ts'
import type { ReadOptions } from '../history/options.ts'
import { checkText, decodeValue, type Value } from '../value.ts'
import type { State } from './requests.ts'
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
  readonly version?: number
  /** The expiry time, as a Unix timestamp in ms. 0 or absent if the entry never expires. */
  readonly expiresMs?: number
  /** Empty or absent if the entry has no owner, and `HIDDEN_OWNER` if the access token may not read the owner. */
  readonly owner?: string
}

/** One page of a scan: consecutive entries, all read from the same snapshot. */
export interface Page extends State {
  /** The exclusive start key, or null if the page begins at the start of the range. */
  readonly after: string | null
  /** The last key of a full page. Null if the range ended before the page was full. */
  readonly last: string | null
  readonly entries: readonly FoundEntry[]
}

/** The options of `scanPages`. */
export interface PageOptions extends Bounds, Pick<ReadOptions, 'at'> {
  readonly keysOnly?: boolean | undefined
}

/** How a scan fetches its pages. */
export interface Paging {
  /** Returns the maximum number of entries in the next page. Default: `LIMITS.pageEntriesMax`. */
  readonly size?: () => number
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
