import { Lru, type Program, withoutLiterals } from '../../../lang/index.ts'

/**
 * Cumulative execution statistics for one program shape, since this node began tracking it. Programs have the same
 * shape if they differ only in their literals.
 */
export interface ProgramLoad {
  /**
   * The program's name or, if it has none, its source on one line with `?` in place of literals. Long source text is
   * truncated.
   */
  readonly text: string
  readonly runs: number
  /** The total cost of all runs, in the language's cost units. */
  readonly cost: number
  /**
   * Identifies this set of counters. If a program is evicted from the statistics and later runs again, its counters
   * restart from zero with a new id.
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
    const text = reportedText(program)
    this.#loads.add(program.shapeKey, { text, runs: 1, cost, id: ++this.#lastId }, BYTES_MIN + program.shapeKey.length)
  }

  get all(): readonly ProgramLoad[] {
    return Array.from(this.#loads.values(), (load) => ({ ...load }))
  }
}

/** See `ProgramLoad.text`. */
export function reportedText(program: Program): string {
  return program.name ?? withoutLiterals(program.text, LENGTH_MAX)
}

/** Maximum length of a reported program text. */
const LENGTH_MAX = 500
/** Memory limit for the statistics. Each entry counts as at least `BYTES_MIN` bytes, so at most 200 fit. */
const BYTES_MAX = 2 * 1024 * 1024
const BYTES_MIN = BYTES_MAX / 200
