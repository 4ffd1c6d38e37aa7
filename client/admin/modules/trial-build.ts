import { Catalog } from '../../../lang/indexes/catalog.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import type { Value } from '../../../lang/value.ts'
import { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { ChangeSorter } from '../change-sorter.ts'
import type { IndexVerification } from './indexes.ts'

const CONFLICTS_MAX = 10_000
const BLANK = KeyChange.decode(new Uint8Array())

/** Derives the entries of indexes, in order to find all the records that would prevent their deployment. */
export class TrialBuild {
  readonly #trials
  /** Rows of an index's name, a unique entry as JSON, and the key of its record. */
  readonly #entries = new ChangeSorter()
  /** Rows of an index's name, a record's key, and a problem as JSON. */
  readonly #problems = new ChangeSorter()

  constructor(indexes: Module['indexes']) {
    this.#trials = indexes.map((index, id) => ({
      index,
      catalog: new Catalog([{ id, name: index.name, state: 'building', text: definitionOf(index) }]),
    }))
  }

  add(key: string, readValue: () => Value): void {
    for (const { index, catalog } of this.#trials) {
      const { entries, excess } = catalog.deriverFor(key)?.(readValue()) ?? {}
      if (excess) this.#addProblem(index.name, key, excess(undefined).message)
      for (const entry of (index.isUnique && entries?.keys()) || [])
        this.#entries.add(rowOf(index.name, JSON.stringify(entry), key))
    }
  }

  /** Returns the conflicts by the name of their index. */
  finish(): ReadonlyMap<string, Conflicts> {
    let first = { entry: '', key: '' }
    for (const row of this.#entries) {
      const [name = '', entry = '', key = ''] = row.key.split('\0')
      if (entry !== first.entry) first = { entry, key }
      else this.#addProblem(name, key, `it has the same value as ${JSON.stringify(first.key)}`)
    }
    const conflicts = new Map<string, Conflicts>()
    for (const row of this.#problems) {
      const [name = '', key = '', problem = ''] = row.key.split('\0')
      const found = conflicts.get(name) ?? { faults: 0, examples: [] }
      conflicts.set(name, found)
      if (++found.faults <= CONFLICTS_MAX) found.examples.push({ key, problem: JSON.parse(problem) })
    }
    return conflicts
  }

  close(): void {
    this.#entries.close()
    this.#problems.close()
  }

  #addProblem(name: string, key: string, problem: string): void {
    this.#problems.add(rowOf(name, key, JSON.stringify(problem)))
  }
}

/** Rows sort by their columns, none of which may contain U+0000. */
function rowOf(...columns: readonly string[]): KeyChange {
  return { ...BLANK, key: columns.join('\0') }
}

interface Conflicts {
  faults: number
  examples: IndexVerification['examples'][number][]
}
