import { hash } from 'node:crypto'
import { Catalog } from '../../../lang/indexes/catalog.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import type { Value } from '../../../lang/value.ts'
import type { IndexVerification } from './indexes.ts'

/** Bounds the memory for unique values, to a few hundred megabytes. */
const VALUES_MAX = 2_000_000
const CONFLICTS_MAX = 10_000

/** Builds indexes in memory, in order to find all the records that would prevent their deployment. */
export class TrialBuild {
  readonly #trials
  /** The key of the first record with each unique entry, by the entry's hash. */
  readonly #holders = new Map<string, string>()
  readonly #valuesMax: number

  constructor(indexes: Module['indexes'], valuesMax = VALUES_MAX) {
    this.#valuesMax = valuesMax
    this.#trials = indexes.map((index, id) => ({
      index,
      catalog: new Catalog([{ id, name: index.name, state: 'building', text: definitionOf(index) }]),
      found: { faults: 0, examples: [] } as Conflicts,
    }))
  }

  add(key: string, readValue: () => Value): void {
    for (const { index, catalog, found } of this.#trials) {
      const { entries, excess } = catalog.deriverFor(key)?.(readValue()) ?? {}
      const problems = new Set(excess && [excess(undefined).message])
      for (const entry of (index.isUnique && entries?.keys()) || []) {
        const id = hash('sha256', entry, 'binary')
        const holder = this.#holders.get(id)
        if (holder !== undefined) problems.add(`it has the same value as ${JSON.stringify(holder)}`)
        else if (this.#holders.size < this.#valuesMax) this.#holders.set(id, key)
        else found.isIncomplete = true
      }
      for (const problem of problems) if (++found.faults <= CONFLICTS_MAX) found.examples.push({ key, problem })
    }
  }

  conflictsOf(name: string): Conflicts | undefined {
    return this.#trials.find(({ index }) => index.name === name)?.found
  }
}

interface Conflicts {
  faults: number
  examples: IndexVerification['examples'][number][]
  isIncomplete?: true
}
