import { randomUUID } from 'node:crypto'
import type { Program, ProgramView, RunOptions, Value } from '../../lang/index.ts'
import type { Layers } from '../exec/index.ts'

/**
 * Dry-runs a program to find out which keys it needs, so that we can fetch them together instead of one per round trip.
 * When the program reads an unfetched key, the miss is recorded and the key appears not to exist.
 */
export function predictReads(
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
    // The program may have failed only because we pretended that some keys do not exist. A genuine error will recur in
    // the real run.
  }
}

/**
 * Generates random ids for a program, and repeats the same ids when the program is retried. A program may build keys
 * from its ids. With fresh ids, every retry would need keys that we have not fetched.
 */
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
