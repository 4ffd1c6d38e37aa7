import type { ScanRange } from '../../lang/index.ts'
import { endOfScan } from '../../lang/keys.ts'
import { prefixUpperBound, successorKey } from '../shared/sorted-keys.ts'
import type { Connection, Row } from './connection.ts'
import type { FetchedView, FetchSet } from './fetched-view.ts'
import { endsRange, entryOf, runInChunks, toBytes, toName } from './rows.ts'
import { decodeSessionRow } from './session-rows.ts'
import { RANGE_BYTES } from './statements.ts'

/** Rows in the first page of a scan. Each subsequent page is four times as large. */
const PAGE_ROWS = 64
const PAGE_GROWTH = 4
const PAGE_ROWS_MAX = 16_384

/** Reads rows into a batch's view. Each call takes one round trip. */
export class Fetcher {
  readonly #connection: Connection
  readonly #view: FetchedView
  /** The sizes of the values that `fetchMore` has postponed. */
  readonly #sizes = new Map<string, number>()

  constructor(connection: Connection, view: FetchedView) {
    this.#connection = connection
    this.#view = view
  }

  /**
   * Fetches the first of the wanted values, up to about twice `RANGE_BYTES`. An index can name thousands of large records,
   * of which a program or a step can handle only a few. The keys that it still needs are wanted again.
   */
  async fetchMore({ keys, sessions, scans }: FetchSet, pageRows?: number): Promise<void> {
    const unknown = new Set<string>()
    const large = new Set<string>()
    let bytes = 0
    for (const key of keys) {
      const size = this.#sizes.get(key)
      if (size === undefined) unknown.add(key)
      else if (bytes < RANGE_BYTES) large.add(key)
      bytes += size ?? 0
    }
    await Promise.all([this.fetch({ keys: large, sessions, scans }, pageRows), this.#fetchIfSmall(unknown)])
  }

  async #fetchIfSmall(keys: ReadonlySet<string>): Promise<void> {
    if (keys.size === 0) return
    const { smallEntries } = this.#connection.statements
    const rows = await runInChunks(
      this.#connection,
      smallEntries,
      [[...keys].map(toBytes)],
      Math.ceil(RANGE_BYTES / keys.size),
    )
    for (const { key, value, bytes } of rows)
      if (value === null && bytes !== null) this.#sizes.set(toName(key), Number(bytes))
    const isFetched = (key: string) => !this.#sizes.has(key)
    this.#view.addEntries(
      [...keys].filter(isFetched),
      rows.map(decodeEntryRow).filter(([key]) => isFetched(key)),
    )
  }

  /** Fetches all the keys and sessions, and one page of each scan. `pageRows` is the size of a scan's first page. */
  async fetch(
    { keys, sessions, scans }: Pick<FetchSet, 'keys' | 'sessions' | 'scans'>,
    pageRows?: number,
  ): Promise<void> {
    const { statements } = this.#connection
    const fetching: Promise<void>[] = []
    if (keys.size > 0) {
      const rows = runInChunks(this.#connection, statements.entries, [[...keys].map(toBytes)])
      fetching.push(rows.then((found) => this.#view.addEntries(keys, found.map(decodeEntryRow))))
    }
    if (sessions.size > 0) {
      const rows = runInChunks(this.#connection, statements.sessions, [[...sessions].map(toBytes)])
      fetching.push(rows.then((found) => this.#view.addSessions(sessions, found.map(decodeSessionRow))))
    }
    for (const { range, rows } of scans.values()) fetching.push(this.#fetchPage(range, rows, pageRows))
    await Promise.all(fetching)
  }

  /** Fetches the first page of the range, or the last page for a reverse scan. */
  async #fetchPage(
    [prefix, from, to = '', isReverse = false]: ScanRange,
    rowsNeeded?: number,
    firstRows = PAGE_ROWS,
  ): Promise<void> {
    const { range, rangeBack } = this.#connection.statements
    const rows = rowsNeeded ?? Math.min(PAGE_ROWS_MAX, firstRows * PAGE_GROWTH ** this.#view.countPages(prefix))
    const end = to === endOfScan(prefix, '') ? prefixUpperBound(toBytes(prefix)) : toBytes(to)
    const found = await this.#connection.run(isReverse ? rangeBack : range, [toBytes(from), end, rows])
    const entries = found.map(decodeEntryRow)
    const last = entries.at(-1)?.[0]
    const page = { from, to, entries: isReverse ? entries.reverse() : entries }
    if (last === undefined || endsRange(found, rows)) this.#view.addPage(prefix, page)
    else this.#view.addPage(prefix, isReverse ? { ...page, from: last } : { ...page, to: successorKey(last) })
  }
}

function decodeEntryRow(row: Row) {
  return [toName(row.key), entryOf(row)] as const
}
