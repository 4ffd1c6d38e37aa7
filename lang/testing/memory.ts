import {
  compareKeys,
  compile,
  type ProgramView,
  type RunOptions,
  type RunResult,
  type ScanRange,
  type Value,
  type ViewEntry,
} from '../index.ts'
import { endOfScan, maxKey } from '../keys.ts'
import { firstIndex } from '../runtime/own-keys.ts'
import { ownedBy } from './scanned.ts'

/** An in-memory store for tests. It runs programs one at a time. */
export class Memory implements ProgramView {
  readonly #entries = new Map<string, ViewEntry>()
  /** The sorted keys; undefined if they must be sorted again. */
  #sorted: readonly string[] | undefined
  #revision = 0
  #hasOwners = false

  get revision(): number {
    return this.#revision
  }

  get(key: string): ViewEntry | undefined {
    return this.#entries.get(key)
  }

  *scan(...[prefix, from, to = '', isReverse = false]: ScanRange): Iterable<readonly [string, ViewEntry]> {
    this.#sorted ??= [...this.#entries.keys()].sort(compareKeys)
    const first = firstIndex(this.#sorted, maxKey(prefix, from))
    const end = firstIndex(this.#sorted, endOfScan(prefix, to))
    for (let count = 0; count < end - first; count++) {
      const key = this.#sorted[isReverse ? end - 1 - count : first + count] ?? ''
      const entry = this.#entries.get(key)
      if (entry !== undefined) yield [key, entry]
    }
  }

  get owned(): ProgramView['owned'] {
    return this.#hasOwners ? (owner, from) => ownedBy(this.#entries, owner, from) : undefined
  }

  /**
   * Compiles and runs a program, and applies its writes to this store. The program reads from `view`, which defaults to
   * this store.
   */
  run(
    text: string,
    parameters: Readonly<Record<string, Value>> = {},
    options: RunOptions = {},
    view: ProgramView = this,
  ): RunResult {
    const result = compile(text).run(view, new Map(Object.entries(parameters)), options)
    if (result.writes.size > 0) this.#revision += 1
    for (const [key, written] of result.writes) {
      if (this.#entries.has(key) === (written.value === null)) this.#sorted = undefined
      this.#hasOwners ||= written.owner !== undefined
      if (written.value === null) this.#entries.delete(key)
      else this.#entries.set(key, { ...written, revision: this.#revision })
    }
    return result
  }

  /** Runs a program, and returns the keys and values that it read, in the command-line client's output format. */
  show(text: string): string {
    const pairs = [...this.run(text).reads].map(([key, value]) => `${JSON.stringify(key)}: ${JSON.stringify(value)}`)
    return `result: {${pairs.join(', ')}}`
  }
}
