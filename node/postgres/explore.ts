import { randomUUID } from 'node:crypto'
import type { Program, ProgramView, RunOptions, Value } from '../../lang/index.ts'
import type { Layers } from '../exec/index.ts'

/**
 * Dry-runs a program to find out what to fetch from the database. Fetching keys on demand would cost one round trip
 * each. Instead, the dry run pretends that unfetched keys do not exist. Each miss is recorded, so that the keys can
 * then be fetched together.
 */
export function explore(
  program: Program,
  layers: Layers,
  parameters: ReadonlyMap<string, Value>,
  options: RunOptions,
): void {
  const view: ProgramView = {
    revision: layers.revision,
    get: (key) => {
      try {
        return layers.get(key)
      } catch {
        return undefined
      }
    },
    *scan(...range) {
      try {
        yield* layers.scan(...range)
      } catch {
        // The rest of the range was not fetched, so treat it as empty.
      }
    },
  }
  try {
    program.run(view, parameters, options)
  } catch {
    // Ignore the error, because the program may have failed only for lack of the unfetched entries. A genuine error
    // will recur in the real run.
  }
}

/** Generates random ids for programs. A retried program gets the same ids, so that it accesses the same keys. */
export class RepeatableIds {
  readonly #ids = new WeakMap<object, string[]>()
  #current: string[] = []
  #next = 0

  /** Rewinds to the start of the request's sequence of ids. Call this before each run of its program. */
  begin(request: object): void {
    this.#current = this.#ids.get(request) ?? []
    this.#ids.set(request, this.#current)
    this.#next = 0
  }

  next(): string {
    const id = this.#current[this.#next] ?? randomUUID()
    this.#current[this.#next] = id
    this.#next += 1
    return id
  }
}
