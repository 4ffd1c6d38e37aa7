import type { DeclaredIndex } from '../ast.ts'
import { TokenError } from '../errors.ts'
import type { Catalog } from '../indexes/catalog.ts'
import { definitionOf } from '../indexes/definition.ts'
import type { Index } from '../indexes/entries.ts'
import type { Value } from '../value.ts'
import { type IndexedState, recordOf } from './index-upkeep.ts'
import type { ScanRange } from './run.ts'

/** A record, and its place in the order of a scan: its entry in the index, or else its key. */
export interface Row {
  readonly position: string
  readonly key: string
  readonly value: Value
}

/** Reads records through an index. See `Transaction.openIndex`. */
export class IndexReader {
  readonly index: Index
  readonly #state: IndexedState

  /** Throws a TokenError unless the index is ready. */
  constructor(state: IndexedState, catalog: Catalog, declared: DeclaredIndex, at: number) {
    const index = catalog.find(definitionOf(declared))
    if (index?.state !== 'ready') {
      const problem = index?.state === 'building' ? 'is not completely built' : 'is not deployed'
      throw new TokenError(
        'unknown_index',
        `the index ${declared.name} ${problem}; run decree-client deploy with this module or call modules.deploy, unless this program is outdated`,
        at,
      )
    }
    this.index = index
    this.#state = state
  }

  /** Returns the record that has these encoded values in a unique index. */
  get(values: string): readonly [key: string, value: Value] | undefined {
    const entry = this.index.prefix + values
    return recordOf(this.#state, this.index, entry, this.#state.peek(entry))
  }

  /** Returns up to `most` records from the start of a range of entries. */
  scan(range: ScanRange, most: number, at: number): readonly Row[] {
    const rows: Row[] = []
    let skippable = this.#state.readAhead ?? Number.POSITIVE_INFINITY
    this.#state.forEachEntry(range, most, at, (position, stored) => {
      const record = recordOf(this.#state, this.index, position, stored)
      if (record !== undefined) rows.push({ position, key: record[0], value: record[1] })
      return record !== undefined || skippable-- <= 0
    })
    return rows
  }
}
