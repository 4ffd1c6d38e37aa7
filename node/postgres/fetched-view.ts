import type { ScanRange } from '../../lang/index.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import { type Entry, type ReadView, type RecordCounts, type Session, StoreError } from '../store/index.ts'

/** What a batch must read from the database. */
export class FetchSet {
  readonly keys = new Set<string>()
  readonly sessions = new Set<string>()
  /**
   * The key ranges to fetch for scans, each with the number of rows if that is known. The map is keyed by each range's
   * JSON text, to eliminate duplicates.
   */
  readonly scans = new Map<string, { readonly range: ScanRange; readonly rows: number | undefined }>()

  /** Merges another `FetchSet` into this one and returns `this`. */
  with({ keys, sessions, scans }: FetchSet): this {
    for (const key of keys) this.keys.add(key)
    for (const session of sessions) this.sessions.add(session)
    for (const { range, rows } of scans.values()) this.addScan(range, rows)
    return this
  }

  addScan(range: ScanRange, rows?: number): void {
    this.scans.set(JSON.stringify(range), { range, rows })
  }
}

/**
 * Aborts a program that reads data we have not fetched yet. The program has no effect, and can run again after the
 * fetch. Extends `StoreError` so that the executor lets it propagate.
 */
export class NotFetched extends StoreError {}

/** All entries with a given prefix in the range [`from`, `to`), in key order. */
interface Page {
  readonly from: string
  readonly to: string
  readonly entries: readonly (readonly [key: string, entry: Entry])[]
}

const NOTHING_HELD: RecordCounts = { entries: 0, tombstones: 0, sessions: 0, expiredSessions: 0 }

/** Holds the data that a database transaction has fetched so far, and lets the executor read that data. */
export class FetchedView implements ReadView {
  /** The data that programs have tried to read but that has not been fetched yet. `takeWanted` resets it. */
  #wanted = new FetchSet()
  /** The fetched entries by key. A value of undefined means that the key was looked up and does not exist. */
  readonly #entries = new Map<string, Entry | undefined>()
  readonly #sessions = new Map<string, Session | undefined>()
  #restores: readonly (readonly [string, number])[] = []
  readonly #pages = new Map<string, Page[]>()
  /** The fetched keys that expire, each with its expiry time. */
  readonly #expiring: (readonly [key: string, timeMs: number])[] = []
  readonly features: ReadView['features'] = new Set(['expiry', 'modules'] as const)
  readonly rowCounts = NOTHING_HELD
  revision = 0
  timeMs = 0
  /** The highest revision of any fetched entry. */
  highest = 0

  // --- Methods called by the database transaction ---

  /** Records that `keys` were fetched. `found` contains the entries of the keys that exist. */
  addEntries(keys: Iterable<string>, found: readonly (readonly [string, Entry])[]): void {
    for (const key of keys) this.#entries.set(key, undefined)
    this.#add(found)
  }

  addSessions(ids: Iterable<string>, found: readonly (readonly [string, Session])[]): void {
    for (const id of ids) this.#sessions.set(id, undefined)
    for (const [id, session] of found) this.#sessions.set(id, session)
  }

  addPage(prefix: string, page: Page): void {
    const pages = this.#pages.get(prefix) ?? []
    this.#pages.set(prefix, [...pages, page])
    this.#add(page.entries)
  }

  addRestores(found: readonly (readonly [string, Session])[]): void {
    this.addSessions([], found)
    this.#restores = found.map(([id, { timeMs }]) => [id, timeMs])
  }

  /** Returns a session as it is stored (see `nextSessionRow`), or undefined if it is new or was never fetched. */
  storedSession(id: string): Session | undefined {
    return this.#sessions.get(id)
  }

  takeWanted(): FetchSet {
    const wanted = this.#wanted
    this.#wanted = new FetchSet()
    return wanted
  }

  /** The number of pages fetched for a prefix. */
  countPages(prefix: string): number {
    return this.#pages.get(prefix)?.length ?? 0
  }

  /** The fetched keys that have expired as of `timeMs` but have not been deleted yet. */
  get expired(): readonly string[] {
    return this.#expiring.filter(([, expiresMs]) => expiresMs <= this.timeMs).map(([key]) => key)
  }

  #add(found: readonly (readonly [string, Entry])[]): void {
    for (const [key, entry] of found) {
      if (entry.expiresMs !== undefined && !this.#entries.get(key)) this.#expiring.push([key, entry.expiresMs])
      this.#entries.set(key, entry)
      this.highest = Math.max(this.highest, entry.revision)
    }
  }

  #throwNotFetched(note: (wanted: FetchSet) => void): never {
    note(this.#wanted)
    throw new NotFetched('unusable', 'this data has not been fetched yet.')
  }

  // --- Methods called by the executor ---

  get(key: string): Entry | undefined {
    if (!this.#entries.has(key)) this.#throwNotFetched(({ keys }) => keys.add(key))
    return this.#entries.get(key)
  }

  /** Adds a key to the next fetch, unless it has been fetched already. */
  want(key: string): void {
    if (!this.#entries.has(key)) this.#wanted.keys.add(key)
  }

  *scan(...[prefix, from, to = '', isReverse = false]: ScanRange): IterableIterator<readonly [string, Entry]> {
    const pages = this.#pages.get(prefix) ?? []
    let first = maxKey(prefix, from)
    let end = endOfScan(prefix, to)
    while (compareKeys(first, end) < 0) {
      const page = pages.find((each) =>
        isReverse
          ? compareKeys(each.from, end) < 0 && compareKeys(end, each.to) <= 0
          : compareKeys(each.from, first) <= 0 && compareKeys(first, each.to) < 0,
      )
      if (page === undefined) this.#throwNotFetched((wanted) => wanted.addScan([prefix, first, end, isReverse]))
      const entries = page.entries.filter(([key]) => compareKeys(key, first) >= 0 && compareKeys(key, end) < 0)
      yield* isReverse ? entries.reverse() : entries
      if (isReverse) end = page.from
      else first = page.to
    }
  }

  session(id: string): Session | undefined {
    if (!this.#sessions.has(id)) this.#throwNotFetched(({ sessions }) => sessions.add(id))
    const session = this.#sessions.get(id)
    // A retired session still answers retries.
    return session?.dropped ? { ...session, dropped: false } : session
  }

  /** Lists only the sessions that track the progress of a restore. This backend never needs to list other sessions. */
  sessionTimes(): Iterable<readonly [string, number]> {
    return this.#restores
  }

  /** Always empty, because keys cannot have owners in this backend: the PostgreSQL tables have no owner column. */
  owned(): Iterable<never> {
    return []
  }

  /**
   * Always empty, because the executor does not scan this view for expired keys. An expired key is deleted by the
   * transaction that fetches it.
   */
  expiring(): Iterable<never> {
    return []
  }
}
