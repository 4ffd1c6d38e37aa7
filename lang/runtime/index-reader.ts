import type { DeclaredIndex, Scan } from '../ast.ts'
import { TokenError } from '../errors.ts'
import type { Catalog } from '../indexes/catalog.ts'
import { decodeCounter, type Stored, type Totals } from '../indexes/counters.ts'
import { definitionOf } from '../indexes/definition.ts'
import { type Index, recordKeyOf } from '../indexes/entries.ts'
import { costs } from '../limits.ts'
import type { Value } from '../value.ts'
import { recordOf } from './index-upkeep.ts'
import type { IndexedState } from './indexed-state.ts'
import { orLost } from './lost.ts'
import type { ScanRange } from './run.ts'

/** A record, and its place in the order of a scan: its entry in the index, or else its key. For a group, the value contains the totals. */
export interface Row {
  readonly position: string
  readonly key: string
  readonly value: Value
  /** For a group: looks up the key of its first record. */
  readonly findMember?: () => string | undefined
}

/** Reads records and totals through an index. See `Transaction.openIndex`. */
export class IndexReader {
  readonly index: Index
  readonly #state: IndexedState
  readonly #recordPrefix: string
  readonly #at: number

  /** Throws a TokenError unless the index is ready. */
  constructor(state: IndexedState, catalog: Catalog, declared: DeclaredIndex, recordPrefix: string, at: number) {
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
    this.#recordPrefix = recordPrefix
    this.#at = at
  }

  /** Returns the record that has these encoded values in a unique index. */
  get(values: string): readonly [key: string, value: Value] | undefined {
    const entry = this.index.prefix + values
    return recordOf(this.#state, this.index, entry, this.#state.peek(entry))
  }

  /** Returns the count or the sum of the group with these encoded values. */
  total(group: string, name: string): bigint {
    this.#state.checkDeletions(this.#recordPrefix, this.#at)
    const { count, sum } = this.#totalsIn(orLost(() => this.#state.peek(this.index.counterPrefix + group)))
    return name === 'count' ? BigInt(count) : this.#checkedSum(sum)
  }

  /** Returns up to `most` rows from a range of entries or counters, after the first `offset`. */
  scan(range: ScanRange, most: number, offset: number, { yields, at }: Scan): readonly Row[] {
    const state = this.#state
    if (yields !== undefined || offset > 0) state.checkDeletions(this.#recordPrefix, at)
    const rows: Row[] = []
    let skipped = 0
    let skippable = state.readAhead ?? Number.POSITIVE_INFINITY
    state.forEachEntry(range, most, at, (position, stored) => {
      if (yields === 'groups') {
        state.spend(costs.get)
        const totals = this.#totalsIn(stored)
        return totals.count > 0 && skipped++ >= offset && rows.push(this.#groupAt(position, totals)) > 0
      }
      if (skipped++ < offset) {
        state.spend(this.index.definition.isUnique ? costs.untouched : costs.skipped)
        return false
      }
      const record =
        yields === 'columns' ? this.#keyAt(position, stored) : recordOf(state, this.index, position, stored)
      if (record !== undefined) rows.push({ position, key: record[0], value: record[1] })
      return record !== undefined || skippable-- <= 0
    })
    return rows
  }

  #keyAt(entry: string, stored: Value): readonly [key: string, value: null] | undefined {
    if (this.index.definition.isUnique) this.#state.spend(costs.untouched)
    const key = recordKeyOf(this.index, entry, stored)
    return key === undefined || this.#state.isExpired(key) ? undefined : [key, null]
  }

  #groupAt(position: string, { count, sum }: Totals): Row {
    const value = new Map([['count', BigInt(count)]])
    if (this.index.definition.sum !== undefined) value.set('sum', this.#checkedSum(sum))
    return { position, key: '', value, findMember: () => this.#firstKeyIn(position) }
  }

  #firstKeyIn(counter: string): string | undefined {
    const { prefix, counterPrefix } = this.index
    let key: string | undefined
    this.#state.forEachEntry([prefix + counter.slice(counterPrefix.length), ''], 1, this.#at, (entry, stored) => {
      key = recordKeyOf(this.index, entry, stored)
      return true
    })
    return key
  }

  #totalsIn(stored: Stored): Totals {
    const { totals } = decodeCounter(stored)
    if (totals !== undefined) return totals
    const problem = `a counter of the index ${this.index.name} is damaged; run decree-client verify with --rebuild`
    throw new TokenError('unknown_index', problem, this.#at)
  }

  #checkedSum(sum: bigint): bigint {
    if (BigInt.asIntN(64, sum) === sum) return sum
    throw new TokenError('overflow', `a sum of the index ${this.index.name} does not fit into 64 bits`, this.#at)
  }
}
