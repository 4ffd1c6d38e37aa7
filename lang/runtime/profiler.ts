import { limits } from '../limits.ts'
import type { Line } from '../source.ts'
import type { Value } from '../value.ts'

/** Where a run has spent its budget, in cost units. Each list has up to 100 entries, the most expensive first. */
export interface Profile {
  /** The cost of a line excludes the helpers that it calls, so that all lines add up to the cost of the run. */
  readonly lines: readonly (Line & { readonly cost: number })[]
  /** The cost of a helper includes all of its calls, and the helpers that it calls. */
  readonly helpers: readonly { readonly name: string; readonly calls: number; readonly cost: number }[]
}

/** Collects the profile of one run. */
export class Profiler {
  /** The cost at each token. Checking a module's arguments has no token. */
  readonly #costs = new Map<number | undefined, number>()
  readonly #helpers = new Map<string, { name: string; calls: number; cost: number }>()

  add(at: number | undefined, units: number): void {
    if (units > 0) this.#costs.set(at, (this.#costs.get(at) ?? 0) + units)
  }

  /** Runs a helper, and counts the call even if it aborts or exceeds the budget. */
  call<Frame extends { at: number | undefined; readonly cost: number }>(
    routine: { readonly declaration: { readonly name: string }; run(frame: Frame, args: Value[]): Value },
    frame: Frame,
    args: Value[],
  ): Value {
    const { name } = routine.declaration
    const { at, cost } = frame
    try {
      const value = routine.run(frame, args)
      // Otherwise, the helper's last line would pay for what the caller does with the result.
      frame.at = at
      return value
    } finally {
      const before = this.#helpers.get(name) ?? { calls: 0, cost: 0 }
      this.#helpers.set(name, { name, calls: before.calls + 1, cost: before.cost + frame.cost - cost })
    }
  }

  /** `lineOf` must return the same object for all tokens of a line. */
  finish(lineOf: (at: number | undefined) => Line): Profile {
    const lines = new Map<Line, number>()
    for (const [at, cost] of this.#costs) lines.set(lineOf(at), (lines.get(lineOf(at)) ?? 0) + cost)
    return {
      lines: mostExpensive(Array.from(lines, ([line, cost]) => ({ ...line, cost }))),
      helpers: mostExpensive([...this.#helpers.values()]),
    }
  }
}

function mostExpensive<T extends { readonly cost: number }>(entries: T[]): T[] {
  return entries.sort((a, b) => b.cost - a.cost).slice(0, limits.profileEntriesMax)
}
