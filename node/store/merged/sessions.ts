import type { Marks } from '../../core/index.ts'
import type { Keyed } from '../../shared/merge-scans.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { decodeSession, encodeSession, type Session, timeOf } from '../format/rows.ts'
import type { Tables } from '../tables.ts'
import { mergeSession } from './merge-session.ts'
import { MergedTable, type RowKind } from './merged-table.ts'

const KIND: RowKind<Session> = {
  table: 'sessions',
  deleted: 'deletedSessions',
  placeholder: { slot: 0, timeMs: 0, dropped: false, acked: 0, results: new Map() },
  isDead: ({ dropped }) => dropped,
  dead: ({ slot, timeMs }) => ({ slot, timeMs, dropped: true, acked: 0, results: new Map() }),
  encode: encodeSession,
  decode: decodeSession,
}

/**
 * Maximum number of decoded sessions to cache. Caching helps because each request looks up its session several times.
 */
const CACHE_SIZE_MAX = 200
/** The cache is also cleared when the results added to it exceed this size. */
const CACHE_BYTES_MAX = 4 * 2 ** 20

/** The store's table of client sessions. */
export class Sessions extends MergedTable<Session> {
  /** Caches the results of `get`, by session id. A null value records that the session does not exist. */
  readonly #cache = new Map<string, Session | null>()
  #cachedBytes = 0

  constructor(tables: Pick<Tables, 'place' | 'get' | 'scan' | 'count'>, marks: Marks) {
    super(tables, KIND, marks)
  }

  override get(id: string): Session | undefined {
    const read = this.#cache.get(id)
    if (read !== undefined) return read ?? undefined
    const session = super.get(id)
    if (this.#cache.size >= CACHE_SIZE_MAX || this.#cachedBytes > CACHE_BYTES_MAX) {
      this.#cache.clear()
      this.#cachedBytes = 0
    }
    for (const result of session?.results.values() ?? []) this.#cachedBytes += result.length
    this.#cache.set(id, session ?? null)
    return session
  }

  merge(id: string, arriving: Session): void {
    this.newestSlot = Math.max(this.newestSlot, arriving.slot)
    const held = this.getIncludingDeleted(id)
    const merged = mergeSession(id, held, arriving)
    if (merged !== held) this.set(id, merged, held)
  }

  override set(id: string, session: Session, before: Session | undefined): void {
    this.#cache.delete(id)
    super.set(id, session, before)
  }

  /**
   * Yields the id and last modification time of each session whose id is greater than `after`. Pass an empty string to
   * get all sessions. For a deleted session that is still on disk, the time is `undefined`.
   */
  times(after: string): Iterable<Keyed<number | undefined>> {
    return this.scanParts(successorKey(after), ({ timeMs }) => timeMs, timeOf)
  }
}
