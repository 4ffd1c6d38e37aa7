import type { ScanRange } from '../../lang/index.ts'
import { maxKey } from '../../lang/keys.ts'
import { valueBytes } from '../../lang/size.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import type { Keyed } from '../shared/merge-scans.ts'
import { FIRST_USER_KEY, successorKey } from '../shared/sorted-keys.ts'
import type { PatchEntry } from '../store/index.ts'
import type { PastState } from './past-state.ts'

/** The answer to a `RowsQuery`. */
export interface Page {
  readonly revision: number
  readonly entries: readonly Keyed<PatchEntry>[]
  readonly more: boolean
  /** The total number of matching keys, or 0 if the query did not request a count. */
  readonly count: number
  readonly bytes: number
}

/**
 * A page is full once it reaches this size. The last entry can push the page over this size, so a response must be able
 * to hold this many bytes plus the largest possible entry.
 */
const PAGE_BYTES = 1024 * 1024
/** Per-entry overhead in a message, excluding key, owner and value. */
const ENTRY_BYTES = 48
/** An omitted value must still be read, so this share of its size counts toward the page. */
const OMITTED_SHARE = 1 / 4
/** Work is measured in rows. Reading this many bytes of a value counts as one extra row. */
const ROW_BYTES = 1_024

interface ReadableState {
  readonly revision: number
  markedOwners(): ReadonlySet<string>
  scan(range: ScanRange, keysOnly: boolean): Iterable<Keyed<PatchEntry | undefined>>
}

/**
 * Incrementally reads one page of entries from a state. If the query asks for a count, the reader continues past
 * the end of the page to count all matching keys.
 */
export class PageReader<State extends ReadableState = PastState> implements Page {
  readonly entries: Keyed<PatchEntry>[] = []
  more = false
  count = 0
  bytes = 0
  readonly state: State
  readonly #query: RowsQuery
  /** A stack of the ranges that remain to be read. The last element is read next. */
  readonly #ranges: ScanRange[]

  constructor(state: State, query: RowsQuery) {
    this.state = state
    this.#query = query
    const { ranges, reverse } = query
    this.#ranges = ranges.map(({ prefix, from, to }) => [prefix, maxKey(from, FIRST_USER_KEY), to, reverse])
    if (!reverse) this.#ranges.reverse()
  }

  get revision(): number {
    return this.state.revision
  }

  /**
   * Reads about `rowsMax` rows. The caller must first run `PastState.catchUp` to completion, in the same turn of the
   * event loop.
   *
   * Returns `half deleted` if the scan finds a key that was still being deleted at the requested revision. This is
   * possible because deleting an owner and all its keys can take several transactions.
   */
  read(rowsMax: number): 'done' | 'later' | 'half deleted' {
    const marked = this.state.markedOwners()
    let rows = 0
    for (let range = this.#ranges.pop(); range !== undefined; range = this.#ranges.pop()) {
      const [prefix, from, to = '', isReverse = false] = range
      const wasFull = this.isFull
      for (const [key, entry] of this.state.scan(range, wasFull && marked.size === 0)) {
        const isNeeded = !wasFull || this.#query.count
        if (isNeeded && entry !== undefined && marked.has(entry.owner ?? key)) return 'half deleted'
        rows += entry === undefined ? 1 : this.#add(key, entry)
        if (this.more && !this.#query.count) return 'done'
        // Interrupt the scan after `rowsMax` rows, or when the page fills up. Once the page is full, we only need to
        // count keys, so we switch to a cheaper scan that skips the values.
        if (rows < rowsMax && this.isFull === wasFull) continue
        this.#ranges.push(isReverse ? [prefix, from, key, true] : [prefix, successorKey(key), to])
        break
      }
      if (++rows >= rowsMax && this.#ranges.length > 0) return 'later'
    }
    return 'done'
  }

  get isFull(): boolean {
    return this.entries.length >= this.#query.limit || this.bytes >= PAGE_BYTES
  }

  /** Adds an entry to the page unless the page is full. Returns the cost of reading the entry (see `ROW_BYTES`). */
  #add(key: string, entry: PatchEntry): number {
    const { count, keysOnly } = this.#query
    if (count) this.count += 1
    if (this.isFull) {
      this.more = true
      return 1
    }
    const bytes = valueBytes(entry.value)
    this.entries.push([key, keysOnly ? { ...entry, value: null } : entry])
    this.bytes +=
      ENTRY_BYTES + Buffer.byteLength(key + (entry.owner ?? '')) + (keysOnly ? bytes * OMITTED_SHARE : bytes)
    return 1 + bytes / ROW_BYTES
  }
}
