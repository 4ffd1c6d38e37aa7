import { Lru, type Program, withoutLiterals } from '../../lang/index.ts'

/**
 * Cumulative execution statistics for one program shape on this node. Programs have the same shape if they differ only
 * in their literals. The totals start when the node begins tracking the shape.
 */
export interface ProgramLoad {
  /**
   * The program's name if it has one, and otherwise its source. The source is put on one line, has its literals
   * replaced with `?`, and is truncated if it is long.
   */
  readonly text: string
  readonly runs: number
  /** The total cost of all runs, in the language's cost units. */
  readonly cost: number
  /**
   * Changes whenever the counters restart from zero. That happens when an idle program is evicted from the statistics
   * and later runs again.
   */
  readonly id: number
}

/** Accumulates execution costs per program shape (the text without literals). Only recently run shapes are kept. */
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
/** Memory limit for the statistics. Each entry counts as at least `BYTES_MIN` bytes, so at most 200 fit. */
const BYTES_MAX = 2 * 1024 * 1024
const BYTES_MIN = BYTES_MAX / 200
