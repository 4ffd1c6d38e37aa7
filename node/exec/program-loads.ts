import { Lru, type Program, withoutLiterals } from '../../lang/index.ts'

/** The cumulative cost on this node of the programs of one shape, since tracking of that shape began. */
export interface ProgramLoad {
  /** The program's name, or else its text on one line, with `?` in place of literals; cut if it is long. */
  readonly text: string
  readonly runs: number
  /** The total cost of all runs, in the language's cost units. */
  readonly cost: number
  /** A shape that is evicted and runs again restarts from zero, with a new id. */
  readonly id: number
}

/** Accumulates program costs by shape. Only recently run shapes are kept. */
export class ProgramLoads {
  readonly #loads = new Lru<{ text: string; runs: number; cost: number; id: number }>(BYTES_MAX)
  #lastId = 0

  /** Records one run of a program. This takes about 0.1 microseconds, unless the shape is new. */
  add(program: Program, cost: number): void {
    const load = this.#loads.get(program.shapeKey)
    if (load !== undefined) {
      load.runs += 1
      load.cost += cost
      return
    }
    const text = program.name ?? withoutLiterals(program.text, LENGTH_MAX)
    this.#loads.add(program.shapeKey, { text, runs: 1, cost, id: ++this.#lastId }, BYTES_MIN + program.shapeKey.length)
  }

  get all(): readonly ProgramLoad[] {
    return Array.from(this.#loads.values(), (load) => ({ ...load }))
  }
}

/** Maximum length of a reported program text. */
const LENGTH_MAX = 500
/** Bounds memory use. `BYTES_MIN` also limits the number of shapes to 200. */
const BYTES_MAX = 2 * 1024 * 1024
const BYTES_MIN = BYTES_MAX / 200
