import { lifecycleOf } from '../../../lang/keys.ts'
import { Lru } from '../../../lang/lru.ts'
import type { RowsQuery } from '../../../proto/gen/decree/v1/store.ts'
import { type KeyValue, type RangeRequest, RangeRequest_SortTarget as SortTarget } from '../../../proto/gen/etcd.ts'
import { DecreeError, type ErrorCode } from '../../errors.ts'
import { type Query, type RowsPage, readRows } from '../../history/read.ts'
import { encodeValue } from '../../value.ts'
import { type EtcdCall, withSession } from './call.ts'
import { keyValue } from './entries.ts'
import { compacted, futureRevision, tooLarge } from './errors.ts'
import { LIMITS } from './limits.ts'
import { firstByKey, planRead } from './order.ts'
import { readFromOtherNodes } from './other-nodes.ts'
import { rangeOf, spansOf } from './ranges.ts'
import { seenRevision } from './seen-revision.ts'
import { afterKey, END, type Span, scanOf, subtract } from './spans.ts'

/** The contents of a range at one revision. */
export interface RangeState {
  /** The entries that the response needs, as `firstByKey` returns them. */
  readonly entries: readonly KeyValue[]
  readonly count: bigint
  /** The store's current revision at the start of the read. */
  readonly current: number
  /** Whether any entry is attached to a lease that the caller is not allowed to read. */
  readonly hasHiddenLeases: boolean
}

/** The maximum number of key spans per query. Nodes limit the query size, and a span can be as large as 3 KiB. */
const QUERY_SPANS_MAX = 80
const PAGE_ENTRIES_MAX = 10_000
/** How long a serializable read waits for its node to catch up. */
const CATCH_UP_MS = 500
/** The approximate memory overhead per entry, excluding its key and value. */
const ENTRY_BYTES = 400

/**
 * Caches the number of keys left in a paginated read, so that we do not have to recount them for every page. There is
 * one cache per session pool, because pools may connect to different clusters.
 */
const remainingCounts = new WeakMap<EtcdCall['sessions'], Lru<number>>()
const REMAINING_COUNTS_BYTES = 1024 * 1024

const ZERO = Buffer.of(0)
const NO_VALUE = encodeValue('', 'the value')

/** Whether a read failed because the server keeps no history. */
export function lacksHistory(error: unknown): boolean {
  return hasCode(error, 'version_mismatch')
}

/**
 * Reads ranges from a node's recent history. Create one instance per request, because all reads through an instance
 * share one size limit.
 */
export class History {
  readonly #call: EtcdCall
  readonly #isLocal: boolean
  readonly #bytesMax: number
  #bytes = 0

  /** If `isLocal` is set, reads use the local node's state. They then work without a majority, but may be stale. */
  constructor(call: EtcdCall, isLocal = false) {
    this.#call = call
    this.#isLocal = isLocal
    this.#bytesMax = (call.readMbMax ?? LIMITS.connectionMbMax) * 1e6
  }

  async currentRevision(): Promise<number> {
    return (await this.#query([], {})).revision
  }

  /** Returns whether the server keeps a history. If so, makes the leader delete the overdue keys in `ranges`. */
  async prepare(ranges: readonly (readonly Span[])[]): Promise<boolean> {
    try {
      for (const spans of ranges)
        for (let from = 0; from === 0 || from < spans.length; from += QUERY_SPANS_MAX)
          await this.#query(spans.slice(from, from + QUERY_SPANS_MAX), {})
      return true
    } catch (error) {
      if (lacksHistory(error)) return false
      throw error
    }
  }

  /**
   * Reads the requested range at revision `at`, or at the current revision if `at` is 0. Skips the keys in `excluded`.
   * If the server keeps no history, rejects with an error that `lacksHistory` recognizes. Other failures produce an
   * `EtcdError`. If `mayShorten` is set, a very large page may have fewer entries than the request's limit.
   */
  async read(
    request: RangeRequest,
    at: number,
    excluded: readonly (readonly Span[])[] = [],
    mayShorten = false,
  ): Promise<RangeState> {
    const needed = planRead(request)
    const { isReverse, needsValues } = needed
    let { limit } = needed
    const canShorten = mayShorten && limit < Infinity && request.sortTarget === SortTarget.KEY
    const counts = excluded.length === 0 ? this.#remainingCounts() : undefined
    const knownCount = counts?.get(countCacheKey(at, request.key, request.rangeEnd))
    let revision = at
    let count = knownCount ?? 0
    let hasHiddenLeases = false
    let current: number | undefined
    let entries: KeyValue[] = []

    const all = excluded.reduce(subtract, spansOf(rangeOf(request.key, request.rangeEnd)))
    const unread = [{ spans: all, isCounted: knownCount !== undefined }]
    for (let next = unread.pop(); next !== undefined; next = unread.pop()) {
      const spans = next.spans.slice(0, QUERY_SPANS_MAX)
      if (spans.length < next.spans.length) unread.push({ ...next, spans: next.spans.slice(QUERY_SPANS_MAX) })
      const page = await this.#query(spans, {
        revision,
        limit: Math.min(entries.length < limit ? limit - entries.length : limit, PAGE_ENTRIES_MAX),
        reverse: isReverse,
        keysOnly: !needsValues,
        count: !next.isCounted,
      })
      revision = page.revision
      current ??= at === 0 ? page.revision : page.current
      count += page.count
      for (const row of page.entries) {
        entries.push(this.#charge(keyValue(row.key, needsValues ? row : { ...row, value: NO_VALUE })))
        hasHiddenLeases ||= lifecycleOf(row) === 'ownerHidden'
      }
      if (canShorten && this.#bytes > this.#bytesMax * LIMITS.pageShare) limit = Math.min(limit, entries.length)
      if (entries.length >= limit && page.entries.length > 0) entries = firstByKey(entries, { ...needed, limit })

      const lastRead = page.entries.at(-1)?.key
      if (!page.more || lastRead === undefined) continue
      let rest = subtract(spans, [isReverse ? [lastRead, END] : ['', afterKey(lastRead)]])
      // Decree and etcd sort some keys differently (see byte-order.ts). Even if we already have `limit` entries, we
      // must still read any keys that etcd would return before our last entry.
      const last = entries[limit - 1]?.key
      if (last !== undefined)
        rest = subtract(rest, spansOf(isReverse ? rangeOf(ZERO, successorOf(last)) : rangeOf(last, ZERO)))
      if (rest.length > 0) unread.push({ spans: rest, isCounted: true })
    }

    if (entries.length < limit) entries = firstByKey(entries, needed)
    const last = entries[limit - 1]?.key
    if (last !== undefined && !isReverse && count > limit) {
      const name = countCacheKey(revision, successorOf(last), request.rangeEnd)
      counts?.add(name, count - limit, name.length + ENTRY_BYTES)
    }
    return { entries, count: BigInt(count), current: current ?? revision, hasHiddenLeases }
  }

  #charge(entry: KeyValue): KeyValue {
    const bytes = ENTRY_BYTES + entry.key.length + entry.value.length
    this.#bytes += bytes
    if (this.#bytes > this.#bytesMax) throw tooLarge(`a request reads more than ${this.#bytesMax / 1e6} MB`)
    this.#call.reserve?.(bytes)
    return entry
  }

  #remainingCounts(): Lru<number> {
    const counts = remainingCounts.get(this.#call.sessions) ?? new Lru<number>(REMAINING_COUNTS_BYTES)
    remainingCounts.set(this.#call.sessions, counts)
    return counts
  }

  async #query(spans: readonly Span[], options: Partial<RowsQuery>): Promise<RowsPage> {
    const ranges = spans.map(keyRangeOf)
    try {
      return await (this.#isLocal ? readLocally : readConfirmed)(this.#call, { ...options, ranges })
    } catch (error) {
      if (hasCode(error, 'compacted')) {
        if (this.#isLocal || !options.revision) throw compacted()
        return readFromOtherNodes(this.#call, { ...options, ranges })
      }
      throw hasCode(error, 'future_revision') ? futureRevision() : error
    }
  }
}

function keyRangeOf(span: Span): Query['ranges'][number] {
  const [prefix, , to] = scanOf(span)
  return { prefix, from: span[0], to: to === null ? '' : span[1] }
}

/** Reads the current entries without using a history. Returns undefined unless a single page contains them all. */
export async function readWholePage(call: EtcdCall, spans: readonly Span[]): Promise<RowsPage | undefined> {
  if (spans.length > QUERY_SPANS_MAX) return undefined
  const query = { ranges: spans.map(keyRangeOf), limit: PAGE_ENTRIES_MAX, needsHistory: false }
  const page = await readConfirmed(call, query).catch((error: unknown) => {
    if (!lacksHistory(error)) throw error
  })
  call.reserve?.(0)
  if (page === undefined || page.more) return undefined
  if (call.needsExactState && page.isExact === false) throw compacted()
  return page
}

function readConfirmed(call: EtcdCall, query: Query): Promise<RowsPage> {
  const { timeoutMs, signal } = call
  return withSession(call, ({ session }) => readRows(session, query, { timeoutMs, signal }))
}

/**
 * Reads the node's local state. If clients have already seen a newer revision, the node first tries to catch up with
 * the leader. If no leader responds, the result may be stale.
 */
async function readLocally(call: EtcdCall, query: Query): Promise<RowsPage> {
  const { sessions, token, timeoutMs, signal } = call
  const seen = seenRevision(sessions)
  // Avoid `withSession`, which fails immediately while the cluster has no leader.
  const read = () =>
    sessions.with(token, ({ session }) => readRows(session, { ...query, local: true }, { timeoutMs, signal }))
  const page = await read().catch((error: unknown) => {
    if (!hasCode(error, 'future_revision') || (query.revision ?? 0) > seen) throw error
  })
  if (page !== undefined && page.current >= Math.max(1, seen)) return page
  // Send an empty query only for its side effect: it waits until the node has caught up with the leader's revision. If
  // the query fails, read the stale state anyway.
  await readConfirmed({ ...call, timeoutMs: Math.min(timeoutMs / 2, CATCH_UP_MS) }, { ranges: [] }).catch(() => {})
  return read()
}

function hasCode(error: unknown, code: ErrorCode): boolean {
  return error instanceof DecreeError && error.code === code
}

/** The smallest byte string that sorts after the key. */
function successorOf(key: Buffer): Buffer {
  return Buffer.concat([key, ZERO])
}

function countCacheKey(revision: number, key: Buffer, end: Buffer): string {
  return `${revision} ${key.length} ${key.toString('latin1')}${end.toString('latin1')}`
}

/** Returns the revision that a range request asks for, or 0 for the current revision. */
export function revisionOf({ revision }: RangeRequest): number {
  return Math.max(0, Math.min(Number(revision), Number.MAX_SAFE_INTEGER))
}
