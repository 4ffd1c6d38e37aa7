import { CATALOG_KEY, Catalog, isCounter } from '../../../lang/indexes/catalog.ts'
import { decodeCounter, encodeCounter, groupOf, NO_TOTALS, type Totals } from '../../../lang/indexes/counters.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { encodeValue } from '../../value.ts'
import { asInt, asString } from '../../wire/parts.ts'

/**
 * Recomputes the counters that change files have written, from the entries of their groups. A node of 0.6.0 reports an
 * intermediate value of a counter if several of its records expire together, and a merged batch contains only that value.
 */
export class Recount {
  readonly #groups = new Map<string, { readonly change: KeyChange; readonly recorded: Totals; actual: Totals }>()
  readonly #changes: ReadonlyMap<string, KeyChange>
  #catalog = Catalog.EMPTY

  /** `changes` contains the latest change to each key since the full backup. */
  constructor(changes: ReadonlyMap<string, KeyChange>) {
    this.#changes = changes
    for (const [key, change] of changes) {
      // A deletion is always final, and the removal of an index deletes its counters before its entries.
      const stored = isCounter(key) ? asString(change.value) : undefined
      const recorded = stored === undefined ? undefined : decodeCounter(stored).totals
      if (recorded !== undefined) this.#groups.set(key, { change, recorded, actual: NO_TOTALS })
    }
    const catalog = changes.get(CATALOG_KEY)
    if (catalog !== undefined) this.add(CATALOG_KEY, () => catalog)
  }

  /** Must be called for each key of the full backup that has no change, in key order, so that the catalog comes first. */
  add(key: string, read: () => Pick<KeyChange, 'value'>): void {
    if (this.#groups.size === 0 || !key.startsWith(CATALOG_KEY)) return
    if (key === CATALOG_KEY) this.#setCatalog(asString(read().value) ?? null)
    const index = this.#catalog.all.find(
      ({ prefix, definition }) => definition.count !== undefined && key.startsWith(prefix),
    )
    const group = index && this.#groups.get(index.counterPrefix + groupOf(index, key))
    if (group) group.actual = { count: group.actual.count + 1, sum: group.actual.sum + (asInt(read().value) ?? 0n) }
  }

  #setCatalog(text: string | null): void {
    try {
      this.#catalog = Catalog.decode(text)
    } catch {
      // The definitions are from a later release, which records correct counters. The target validates them.
      this.#groups.clear()
    }
  }

  /** Counts the changed entries, and returns the replacements for the changes that contain wrong totals. */
  finish(): readonly KeyChange[] {
    for (const [key, change] of this.#changes) if (change.value !== undefined) this.add(key, () => change)
    return [...this.#groups.values()].flatMap(({ change, recorded, actual }) => {
      if (recorded.count === actual.count && recorded.sum === actual.sum) return []
      const counter = encodeCounter({ totals: actual })
      return { ...change, value: counter === null ? undefined : encodeValue(counter, 'a counter') }
    })
  }
}
