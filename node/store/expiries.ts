import { hash } from 'node:crypto'
import type { ScanRange } from '../../lang/index.ts'
import { endOfScan } from '../../lang/keys.ts'
import { Gaps, scanLive } from '../shared/gaps.ts'
import { type Keyed, mergeScans } from '../shared/merge-scans.ts'
import { type Frozen, Overlay } from './overlay.ts'
import { lifetimeOfRow } from './rows.ts'
import { type FrozenRows, type RowChange, type Tables, textOf } from './tables.ts'

/**
 * A change to the expiry index that is not yet on disk. It removes a row if `isGone` is true, and adds one otherwise.
 */
interface IndexChange {
  readonly slot: number
  readonly isGone: boolean
}

/** Width of the expiry timestamp in a row key. 15 digits are enough for the next 30,000 years. */
const TIME_DIGITS = 15

/**
 * The key of a marker row in the `expiries` table. If the marker is missing, the table was lost and the index must be
 * rebuilt. This can happen because older versions drop the table when they compact the data file.
 */
const PRESENT = Buffer.from('present')
const NOTHING = new Uint8Array()

/**
 * An index of keys that are deleted automatically. It first lists the expiring keys, sorted by expiry time. It then
 * lists the owned keys, sorted by owner; these are deleted together with their owner key. The index consists of the
 * `expiries` table and an in-memory overlay of the changes since the last checkpoint.
 *
 * An interrupted checkpoint can leave stale index rows. A row is therefore ignored if its entry is gone or has a
 * different expiry time or owner.
 */
export class Expiries {
  readonly #tables: Pick<Tables, 'scan' | 'get'>
  readonly #overlay = new Overlay<IndexChange>(({ isGone }) => isGone)
  /** Lets scans skip rows that are deleted but still on disk. */
  readonly #gaps = new Gaps()
  /** Whether the store has ever had an entry that expires or has an owner. */
  isUsed: boolean
  /** Whether any key has ever had an owner. If not, deleting a key can skip the scan for keys that it owns. */
  hasOwners = false
  /**
   * Lets `ownedBy` skip the index scan for a key that owns nothing. Holds the row prefix of every owner, and possibly
   * of some former owners. Null until built, or if there are too many owners.
   */
  #owners: Set<string> | null = null
  /** Counts the lookups made without the `#owners` cache, to decide when it is worth building. */
  #lookups = 0

  constructor(tables: Pick<Tables, 'scan' | 'get'>, isUsed: boolean) {
    this.#tables = tables
    this.isUsed = isUsed
    if (!isUsed) return
    const [owned] = tables.scan('expiries', Buffer.from(OWNED_PREFIX), NOTHING)
    this.hasOwners = owned !== undefined
    if (tables.get('expiries', PRESENT) !== undefined) return
    for (const { key, value } of tables.scan('entries', NOTHING, NOTHING)) {
      this.changed(textOf(key), undefined, lifetimeOfRow(value), 0)
    }
  }

  /**
   * Updates the index after `key` was written in `slot`. `before` is the key's previous expiry time or owner, and
   * `after` is the new one.
   */
  changed(key: string, before: Lifetime | undefined, after: Lifetime | undefined, slot: number): void {
    if (before !== undefined && before !== after) {
      const row = rowOf(before, key)
      this.#overlay.set(row, { slot, isGone: true }, this.#overlay.get(row) === undefined)
      this.#overlay.forget(row, slot)
    }
    if (after === undefined) return
    this.isUsed = true
    this.hasOwners ||= typeof after === 'string'
    const row = rowOf(after, key)
    if (typeof after === 'string' && this.#owners !== null) {
      this.#owners.add(row.slice(0, OWNER_PREFIX_LENGTH))
      if (this.#owners.size > 2 * OWNERS_MAX) this.#owners = null
    }
    this.#overlay.set(row, { slot, isGone: false }, false)
    this.#gaps.fill(row)
  }

  /**
   * Yields the keys that expire at or before `timeMs` (ms since 1970), earliest first. The caller must finish iterating
   * within one event loop turn, and must not modify the store while iterating.
   */
  *until(timeMs: number): IterableIterator<readonly [key: string, expiresMs: number]> {
    if (!this.isUsed) return
    for (const [row] of this.#rows('')) {
      const expiresMs = Number(row.slice(0, TIME_DIGITS))
      // The rows of owned keys come last, and their time parses as NaN. The negated comparison stops at those too.
      if (!(expiresMs <= timeMs)) return
      yield [row.slice(TIME_DIGITS), expiresMs]
    }
  }

  /**
   * Yields the keys indexed under `owner`, in order, starting at `from`. As with `until`, the caller must finish
   * iterating within one event loop turn, and must not modify the store while iterating.
   */
  *ownedBy(owner: string, from = ''): IterableIterator<string> {
    if (!this.hasOwners) return
    const prefix = rowOf(owner, '')
    if (this.#owners === null && ++this.#lookups > OWNERS_MAX) this.#collectOwners()
    if (this.#owners?.has(prefix) === false) return
    for (const [row] of this.#rows(prefix, prefix + from)) yield row.slice(prefix.length)
  }

  /**
   * Caches the set of owner keys. Every deletion must check whether its key owns other keys. Without the cache, that
   * check needs an index scan, which takes ten times as long as the rest of the deletion.
   *
   * Building the cache takes one scan per owner, up to `OWNERS_MAX` scans. To amortize that cost, we wait until
   * `OWNERS_MAX` uncached lookups have been made, so the total number of scans at most doubles.
   */
  #collectOwners(): void {
    this.#lookups = 0
    const owners = new Set<string>()
    for (let from = ''; owners.size < OWNERS_MAX; ) {
      const [next] = this.#rows(OWNED_PREFIX, from)
      if (next === undefined) {
        this.#owners = owners
        return
      }
      const prefix = next[0].slice(0, OWNER_PREFIX_LENGTH)
      owners.add(prefix)
      from = endOfScan(prefix, '')
    }
  }

  /** The rows that begin with `prefix`, in order, starting at `from`. */
  #rows(prefix: string, from = ''): Iterable<Keyed<unknown>> {
    return scanLive<unknown>(this.#gaps, [prefix, from], (range) =>
      mergeScans<unknown>([this.#overlay.living(...range), this.#stored(range)]),
    )
  }

  /** Scans the index rows on disk. The value is undefined if a change in memory has superseded the row. */
  *#stored([prefix, from]: ScanRange): Iterable<Keyed<true | undefined>> {
    for (const { key } of this.#tables.scan('expiries', Buffer.from(prefix), Buffer.from(from))) {
      const row = textOf(key)
      // The `PRESENT` marker is not an index row, and ends the scan.
      if (key.length === PRESENT.length && row === PRESENT.toString()) return
      yield [row, this.#overlay.get(row) === undefined ? true : undefined]
    }
  }

  /** Number of changed rows since the last `freeze`. */
  get changes(): number {
    return this.#overlay.changes
  }

  /** Captures the pending changes for a checkpoint. Call `thaw` once they have been written. */
  freeze(): FrozenRows {
    const { size, inOrder } = this.#overlay.freeze()
    return { size, changes: changesOf(inOrder) }
  }

  /**
   * The write that adds the `PRESENT` marker, if the index is in use. Commit it together with the state record that
   * stores `isUsed`. Otherwise, a restart could find the marker missing and rebuild the index.
   */
  get mark(): readonly RowChange[] {
    return this.isUsed ? [{ table: 'expiries', key: PRESENT, value: NOTHING }] : []
  }

  thaw(): void {
    this.#overlay.thaw()
  }
}

function* changesOf(rows: Frozen<IndexChange>['inOrder']): FrozenRows['changes'] {
  for (const { key, value } of rows)
    yield { table: 'expiries', key: Buffer.from(key), value: value.isGone ? null : NOTHING }
}

/**
 * What triggers a key's automatic deletion. A number is an expiry time, in ms since 1970. A string names an owner key:
 * deleting the owner also deletes the owned key.
 */
type Lifetime = number | string

/**
 * The index row of every owned key starts with this prefix. The prefix sorts after the expiry rows (which start with
 * digits) and after the `PRESENT` marker.
 */
const OWNED_PREFIX = '~'

const OWNER_PREFIX_LENGTH = OWNED_PREFIX.length + 64
/** Size limit for the owner cache. If there are more owners, the cache is disabled and every lookup scans the index. */
const OWNERS_MAX = 500

/**
 * Builds an index row key: the expiry time or owner, followed by `key`. The owner key is hashed, because two
 * maximum-length keys would not fit in one row key.
 */
function rowOf(end: Lifetime, key: string): string {
  return typeof end === 'string'
    ? `${OWNED_PREFIX}${hash('sha256', end, 'hex')}${key}`
    : `${String(end).padStart(TIME_DIGITS, '0')}${key}`
}
