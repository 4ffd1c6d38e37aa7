import { compareKeys } from '../../lang/values.ts'
import { unshared } from '../../proto/wire/encode.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { checkWaiting, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { type Request, readKey } from '../program/requests.ts'
import {
  checkRange,
  decodeEntry,
  type KeysRange,
  type ScanEntry,
  type ScanKey,
  type ScanRange,
  scanPages,
  withoutValue,
} from '../program/scan.ts'
import { checkTtlOption, nextTtl, type TtlOption } from '../program/ttl.ts'
import { decodeValue, encodeInPlaceOf, encodeValue, type Input, type Storable, type Value } from '../value.ts'
import { isNull, NULL_VALUE } from '../wire/parts.ts'
import { commit, type Write } from './commit.ts'
import { ReadSet } from './read-set.ts'

/** One attempt at a transaction, with its reads and buffered writes. */
export class Attempt implements Transaction {
  readonly #request: Request
  readonly reads: ReadSet
  readonly #gets = new Map<string, Promise<WireValue | undefined>>()
  /** The values of all keys that were read. They tell `put` which numbers are floats. */
  readonly #held = new Map<string, WireValue>()
  readonly #writes = new Map<string, Write>()
  /** Whether something that was read has changed in the meantime, so that the attempt must be repeated. */
  isChanged = false
  #isOver = false

  constructor(request: Request) {
    this.#request = request
    this.reads = new ReadSet(request)
  }

  get(key: string): Promise<Value> {
    const value = this.#get(key)
    // Prevents an unhandled rejection if the caller ignores the promise.
    value.catch(() => undefined)
    return value
  }

  put(key: string, value: Input, options?: TtlOption): void {
    this.#check(key)
    checkWaiting(options, 'the options')
    checkTtlOption(options)
    const own = this.#writes.get(key)
    const encoded = encodeInPlaceOf(own?.value ?? this.#held.get(key), value, '$value')
    // In the order of the last writes.
    this.#writes.delete(key)
    this.#writes.set(key, { value: encoded, ttlMs: nextTtl(own?.ttlMs, encoded, options?.ttlMs) })
  }

  delete(key: string): void {
    this.put(key, null)
  }

  scan(prefix: string, range?: ScanRange): AsyncGenerator<ScanEntry, void, undefined>
  scan(prefix: string, range: KeysRange): AsyncGenerator<ScanKey, void, undefined>
  async *scan(prefix: string, range: ScanRange | KeysRange = {}): AsyncGenerator<ScanEntry | ScanKey, void, undefined> {
    this.#check(prefix)
    checkRange(prefix, range)
    const { limit = Number.POSITIVE_INFINITY, reverse, keysOnly } = range
    const compare = (one: string, other: string) => (reverse ? compareKeys(other, one) : compareKeys(one, other))
    const own = Array.from(this.#writes, ([name, { value }]) => [name, value] as const)
      .filter(([key]) => key.startsWith(prefix) && isWithin(key, prefix, range))
      .sort(([a], [b]) => compare(a, b))
    let left = limit
    if (left === 0) return
    const found = this.#found(prefix, { ...range, limit: limit + own.length })
    for await (const entry of merged(found, own, compare)) {
      yield keysOnly ? withoutValue(entry) : entry
      left -= 1
      if (left === 0) return
    }
  }

  /** Makes all further reads and writes fail. */
  end(): void {
    this.#isOver = true
  }

  /** Checks the reads and applies the writes. Returns false, without writing, if something that was read changed. */
  async commit(): Promise<boolean> {
    if (this.isChanged) return false
    // All reads are of one state, so a transaction without writes is already serializable at that state.
    if (this.#writes.size === 0) return true
    return this.reads.isUnchanged(await commit(this.#request, this.reads.check, this.#writes))
  }

  async #get(key: string): Promise<Value> {
    this.#check(key)
    const written = this.#writes.get(key)
    if (written !== undefined) return decodeValue(written.value)
    const known = this.#gets.get(key) ?? this.#read(key)
    this.#gets.set(key, known)
    const value = await known
    return value === undefined ? null : decodeValue(value)
  }

  async #read(key: string): Promise<WireValue | undefined> {
    const { value, revision, at } = await readKey(this.#request, encodeValue(key, '$key'))
    await this.#admit(this.reads.addKey(key, { revision, at }))
    if (value === undefined) return undefined
    // A view would keep the responses to other calls in memory for as long as the transaction runs.
    const copy = unshared(value)
    this.#held.set(key, copy)
    return copy
  }

  /** The entries in the store, page by page. Each page is first checked against the earlier reads. */
  async *#found(prefix: string, range: ScanRange | KeysRange): AsyncGenerator<ScanEntry, void, undefined> {
    const { from = null, to = null, reverse = false, keysOnly } = range
    for await (const page of scanPages(this.#request, prefix, range)) {
      const { after, asked, entries, at } = page
      const last = entries.length === asked ? (entries.at(-1)?.key ?? null) : null
      await this.#admit(this.reads.addRange({ prefix, from, to, reverse, after, count: entries.length, last, at }))
      for (const entry of entries) {
        if (!keysOnly) this.#held.set(entry.key, entry.value)
        yield decodeEntry(entry)
      }
    }
  }

  async #admit(added: Promise<boolean>): Promise<void> {
    if (await added) return
    this.isChanged = true
    // If the function catches this error, `isChanged` still makes the attempt fail.
    throw new DecreeError('conflict', 'what this transaction has read was changed by others; it is run again')
  }

  #check(key: unknown): void {
    if (this.#isOver) throw invalid('the transaction has ended: nothing can be done in it')
    if (typeof key !== 'string') throw new DecreeError('invalid_key', 'a key must be a string')
  }
}

/** Whether a key with the prefix is in the range. As in the store, an empty text is no bound. */
function isWithin(key: string, prefix: string, { from, to, after, reverse }: ScanRange | KeysRange): boolean {
  const rest = key.slice(prefix.length)
  if (from && compareKeys(rest, from) < 0) return false
  if (to && compareKeys(rest, to) >= 0) return false
  return !after || (reverse ? compareKeys(key, after) < 0 : compareKeys(key, after) > 0)
}

/** Merges the transaction's own writes into the entries of the store, in the order of `compare`. */
async function* merged(
  found: AsyncIterable<ScanEntry>,
  own: readonly (readonly [key: string, value: WireValue])[],
  compare: (one: string, other: string) => number,
): AsyncGenerator<ScanEntry, void, undefined> {
  let next = 0
  for await (const entry of found) {
    for (; next < own.length; next++) {
      const [key, value] = own[next] ?? ['', NULL_VALUE]
      if (compare(key, entry.key) >= 0) break
      if (!isNull(value)) yield decodeEntry({ key, value, revision: 0n })
    }
    if (own[next]?.[0] !== entry.key) yield entry
  }
  for (const [key, value] of own.slice(next)) {
    if (!isNull(value)) yield decodeEntry({ key, value, revision: 0n })
  }
}

/**
 * The store as one attempt of `Database.transact` sees it, including the attempt's own writes. After the function has
 * ended, all methods fail with `invalid_argument`.
 */
export interface Transaction {
  /**
   * Returns the value of a key, or null if the key does not exist. Each key is read from the store once.
   * `get<User>(key)` types the value as `User` without checking it. Rejects with `DecreeError`.
   */
  get(key: string): Promise<Value>
  get<T extends Value>(key: string): Promise<T | null>
  /**
   * Sets the value of a key when the transaction commits; null deletes the key. A number that replaces a float which
   * this transaction has read stays a float. A key that expires still does so at the same time, unless `ttlMs` sets another
   * one. Throws `invalid_argument` for an invalid value or option; keys are checked at the commit.
   */
  put<T>(key: string, value: Storable<T>, options?: TtlOption): void
  put(key: string, value: Input, options?: TtlOption): void
  /** Deletes the key when the transaction commits; a key that does not exist is no error. */
  delete(key: string): void
  /**
   * Iterates over the entries whose keys start with `prefix`, in key order. They include the writes that this
   * transaction had made when the iteration began; those entries have revision 0. The range that was read so far counts
   * as read: the transaction commits only if no entry in it was added, changed or deleted.
   */
  scan(prefix: string, range?: ScanRange): AsyncIterable<ScanEntry>
  scan(prefix: string, range: KeysRange): AsyncIterable<ScanKey>
  scan<T extends Value>(prefix: string, range?: ScanRange): AsyncIterable<ScanEntry<T>>
}
