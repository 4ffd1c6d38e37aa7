import { CATALOG_KEY, Catalog, isCounter } from '../../../lang/indexes/catalog.ts'
import { decodeCounter, encodeCounter, groupOf, NO_TOTALS } from '../../../lang/indexes/counters.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { encodeValue } from '../../value.ts'
import { asInt, asString } from '../../wire/parts.ts'
import type { Cursor } from '../change-sorter.ts'

/**
 * Recomputes the counters that change files have written, from the entries of their groups. A node of 0.6.0 reports an
 * intermediate value of a counter if several of its records expire together, and a merged batch contains only that value.
 * Counters sort like their groups, so one group is counted at a time.
 */
export class Recount {
  readonly #next: Cursor
  readonly #correct: (replacement: KeyChange) => void
  /** The first change that has not been checked, and the totals so far if it is a counter. */
  #change: KeyChange | undefined
  #actual = NO_TOTALS
  #catalog = Catalog.EMPTY

  /** `changes` has the latest change to each key since the full backup. `correct` replaces those with wrong totals. */
  constructor(changes: Cursor, correct: (replacement: KeyChange) => void) {
    this.#next = changes
    this.#correct = correct
    this.#change = changes()
  }

  /** Must be called for each entry of the restored state, in key order, so that the catalog comes first. */
  add(key: string, read: () => Pick<KeyChange, 'value'>): void {
    if (this.#change === undefined || !key.startsWith(CATALOG_KEY)) return
    if (key === CATALOG_KEY) this.#setCatalog(asString(read().value) ?? null)
    const index = this.#catalog.all.find(
      ({ prefix, definition }) => definition.count !== undefined && key.startsWith(prefix),
    )
    if (index === undefined) return
    const counter = index.counterPrefix + groupOf(index, key)
    this.#checkBefore(counter)
    if (this.#change?.key === counter)
      this.#actual = { count: this.#actual.count + 1, sum: this.#actual.sum + (asInt(read().value) ?? 0n) }
  }

  /** Checks the remaining counters. Like all hidden keys, they sort before U+0001. */
  finish(): void {
    this.#checkBefore('\u0001')
  }

  #setCatalog(text: string | null): void {
    try {
      this.#catalog = Catalog.decode(text)
    } catch {
      // The definitions are from a later release, which records correct counters. The target validates them.
      this.#change = undefined
    }
  }

  #checkBefore(end: string): void {
    for (; this.#change && compareKeys(this.#change.key, end) < 0; this.#change = this.#next()) {
      const change = this.#change
      const actual = this.#actual
      this.#actual = NO_TOTALS
      // A deletion is always final, and the removal of an index deletes its counters before its entries.
      const stored = isCounter(change.key) ? asString(change.value) : undefined
      const recorded = stored === undefined ? undefined : decodeCounter(stored).totals
      if (recorded === undefined || (recorded.count === actual.count && recorded.sum === actual.sum)) continue
      const counter = encodeCounter({ totals: actual })
      this.#correct({ ...change, value: counter === null ? undefined : encodeValue(counter, 'a counter') })
    }
  }
}
