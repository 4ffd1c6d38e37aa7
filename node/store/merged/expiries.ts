import { hash } from 'node:crypto'
import type { ScanRange } from '../../../lang/index.ts'
import { endOfScan } from '../../../lang/keys.ts'
import type { FeatureName } from '../../../proto/wire/features.ts'
import { Gaps, scanLive } from '../../shared/gaps.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { lifetimeOfRow } from '../format/rows.ts'
import { type FrozenRows, type RowChange, type Tables, textOf } from '../tables.ts'
import { type Frozen, Overlay } from './overlay.ts'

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
 * rebuilt. Older versions of Decree drop the table when they compact the data file.
 */
export const PRESENT = Buffer.from('present')
const NOTHING = new Uint8Array()

/**
 * An index of the keys that are deleted automatically, either at an expiry time or together with an owner key. Expiring
 * keys sort first, by time. Owned keys follow, grouped by owner. The index lives in the `expiries` table, and changes
 * stay in memory until the next checkpoint.
 *
 * An interrupted checkpoint can leave stale rows in the index. A row is therefore ignored unless it matches the key's
 * current expiry time or owner.
 */
export class Expiries {
  readonly #tables: Pick<Tables, 'scan' | 'get'>
  readonly #overlay = new Overlay<IndexChange>(({ isGone }) => isGone)
  /** Lets scans skip rows that are deleted but still on disk. */
  readonly #gaps = new Gaps()
  /** The store's features. The index exists once they include `expiry`. */
  readonly #features: Set<FeatureName>
  /** Whether any key has ever had an owner. If not, we can delete keys without scanning for owned keys. */
  hasOwners = false
  /**
   * A cache of the keys that own other keys, in hashed form (see `rowOf`). It may include former owners, but never
   * misses a current one. Null until built, or if there are too many owners.
   */
  #owners: Set<string> | null = null
  /** The number of lookups made without the `#owners` cache. We use this count to decide when to build the cache. */
  #lookups = 0

  constructor(tables: Pick<Tables, 'scan' | 'get'>, features: Set<FeatureName>) {
    this.#tables = tables
    this.#features = features
    if (!features.has('expiry')) return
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
    this.#features.add('expiry')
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
    if (!this.#features.has('expiry')) return
    for (const [row] of this.#rows('')) {
      const expiresMs = Number(row.slice(0, TIME_DIGITS))
      // Do not simplify this to `>`. We must also stop at the rows of owned keys, where `expiresMs` is NaN.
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
   * Builds the cache of owner keys. Without it, every deletion must scan the index for owned keys. That scan takes ten
   * times as long as the rest of the deletion.
   *
   * Building the cache takes up to `OWNERS_MAX` scans, so we only do it after `OWNERS_MAX` uncached lookups.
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

  /**
   * Yields `[row, true]` for each index row on disk, or `[row, undefined]` if an in-memory change overrides the row.
   */
  *#stored([prefix, from]: ScanRange): Iterable<Keyed<true | undefined>> {
    for (const { key } of this.#tables.scan('expiries', Buffer.from(prefix), Buffer.from(from))) {
      const row = textOf(key)
      // Stop at the `PRESENT` marker, which sorts after the last expiry row.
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
   * The write that adds the `PRESENT` marker row, if the index is in use. Commit this write in the same transaction
   * that saves the features. Otherwise a crash could leave the marker missing, and the node would needlessly rebuild the
   * index at startup.
   */
  get mark(): readonly RowChange[] {
    return this.#features.has('expiry') ? [{ table: 'expiries', key: PRESENT, value: NOTHING }] : []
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
export function rowOf(end: Lifetime, key: string): string {
  return typeof end === 'string'
    ? `${OWNED_PREFIX}${hash('sha256', end, 'hex')}${key}`
    : `${String(end).padStart(TIME_DIGITS, '0')}${key}`
}
