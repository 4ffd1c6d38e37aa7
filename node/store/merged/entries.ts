import type { ScanRange } from '../../../lang/index.ts'
import { lifecycleOf } from '../../../lang/keys.ts'
import { isIndexKey, isModuleKey, SYNTAX_MARKERS } from '../../../proto/wire/entries-format.ts'
import type { FeatureName } from '../../../proto/wire/features.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import type { Marks } from '../../core/index.ts'
import { Gaps, scanLive } from '../../shared/gaps.ts'
import type { Keyed } from '../../shared/merge-scans.ts'
import { LostEntryError } from '../errors.ts'
import { decodeEntry, decodeEntryMetadata, type Entry, encodeEntry, lifetimeOf } from '../format/rows.ts'
import type { Tables } from '../tables.ts'
import { Expiries } from './expiries.ts'
import type { MergeObserver } from './merge-observer.ts'
import { MergedTable, type RowKind } from './merged-table.ts'

const PLACEHOLDER: Entry = { slot: 0, revision: 0, version: 0, value: true }

const KIND: RowKind<Entry> = {
  table: 'entries',
  deleted: 'deletedEntries',
  placeholder: PLACEHOLDER,
  isDead: ({ value }) => value === null,
  dead: ({ slot, revision }) => ({ slot, revision, version: 0, value: null }),
  encode: encodeEntry,
  decode: decodeEntry,
}

/** Adds the features that an entry uses. An owned key also counts as `expiry`, because both use the same index. */
export function addFeaturesOf(features: Set<FeatureName>, key: string, entry: Omit<Entry, 'slot'>): void {
  if (key === ACCESS_KEY) features.add('tokens')
  if (isModuleKey(key)) features.add('modules').add(SYNTAX_MARKERS.get(key) ?? 'modules')
  if (isIndexKey(key)) features.add('modules').add('indexes')
  if (entry.created !== undefined || entry.owner !== undefined) features.add('owners')
  if (lifetimeOf(entry) !== undefined) features.add('expiry')
}

/** The table of key-value entries that results from merging the chosen decrees. */
export class Entries extends MergedTable<Entry> {
  readonly expiries: Expiries
  readonly #gaps = new Gaps()
  /** See `ReadView.features`. */
  readonly features: Set<FeatureName>
  /** The keys that are stored as `LOST_ROW`. Reading one throws a LostEntryError. */
  readonly lost: Set<string>
  readonly #place: string

  constructor(
    tables: Pick<Tables, 'place' | 'get' | 'scan' | 'scanBack' | 'count'>,
    marks: Marks,
    features: Iterable<FeatureName>,
    lost: Iterable<string> = [],
  ) {
    super(tables, KIND, marks)
    this.features = new Set(features)
    this.expiries = new Expiries(tables, this.features)
    this.lost = new Set(lost)
    this.#place = tables.place
  }

  #throwIfLost(key: string): void {
    if (this.lost.size > 0 && this.lost.has(key)) throw new LostEntryError(this.#place, key)
  }

  override get(key: string): Entry | undefined {
    this.#throwIfLost(key)
    return super.get(key)
  }

  override encodedRow(key: string): Uint8Array | undefined {
    this.#throwIfLost(key)
    return super.encodedRow(key)
  }

  override *encodedRows(prefix: string, from: string): IterableIterator<Keyed<Uint8Array>> {
    for (const row of super.encodedRows(prefix, from)) {
      this.#throwIfLost(row[0])
      yield row
    }
  }

  override set(key: string, row: Entry, before: Entry | undefined): void {
    super.set(key, row, before)
    this.noteFeatures(key, row)
    if (row.value !== null) this.#gaps.fill(key)
    const earlier = lifetimeOf(before)
    const later = lifetimeOf(row)
    if (earlier !== undefined || later !== undefined) this.expiries.changed(key, earlier, later, row.slot)
  }

  /** Records which optional features an entry uses. Called as soon as the entry's decree is chosen. */
  noteFeatures(key: string, entry: Omit<Entry, 'slot'>): void {
    addFeaturesOf(this.features, key, entry)
  }

  /** Yields the keys that expire at or before `timeMs`, earliest first. See `ReadView.expiring`. */
  *expiring(timeMs: number, isSkipped?: (key: string) => boolean): IterableIterator<string> {
    const leftOver: (readonly [key: string, expiresMs: number])[] = []
    try {
      for (const [key, expiresMs] of this.expiries.until(timeMs)) {
        if (isSkipped?.(key) === true) continue
        const isListed = this.getIncludingDeleted(key, decodeEntryMetadata)?.expiresMs === expiresMs
        // A lost key does not expire, but the deletion of an owner must finish.
        if (isListed || (this.lost.has(key) && lifecycleOf({ expiresMs }) === 'beingDeleted')) yield key
        else leftOver.push([key, expiresMs])
      }
    } finally {
      for (const [key, expiresMs] of leftOver) this.expiries.changed(key, expiresMs, undefined, 0)
    }
  }

  /** Live entries in the range, in key order or in reverse. See `ReadView.scan`. */
  *scanLiving(range: ScanRange, isReplaced?: (key: string) => boolean): IterableIterator<Keyed<Entry>> {
    const substitute = isReplaced && ((key: string) => (isReplaced(key) ? PLACEHOLDER : undefined))
    for (const found of scanLive(this.#gaps, range, (part) => this.scan(part, substitute))) {
      if (found[1] !== PLACEHOLDER) this.#throwIfLost(found[0])
      yield found
    }
  }

  /**
   * Merges an arriving entry with the stored entry: the one from the higher slot wins. Entries from the same slot are
   * identical, because only one decree is chosen per slot and a decree writes each key only once.
   *
   * If the arriving entry wins, the old entry is first passed to `observer`.
   */
  merge(key: string, arriving: Entry, observer?: MergeObserver): void {
    this.newestSlot = Math.max(this.newestSlot, arriving.slot)
    const held = this.getReplaced(key, observer?.isOpen === true ? decodeEntry : decodeEntryMetadata)
    if (held !== undefined && held.slot >= arriving.slot) {
      // Update the expiry index even if the entry is already stored. A checkpoint interrupted by a crash may have
      // written the entry but not its index row.
      if (held.slot === arriving.slot) this.expiries.changed(key, undefined, lifetimeOf(held), held.slot)
      return
    }
    if (this.lost.size > 0 && this.lost.delete(key)) observer?.close()
    else observer?.replacing(key, held)
    this.set(key, arriving, held)
  }
}
