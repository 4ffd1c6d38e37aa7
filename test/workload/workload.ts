import type { MicroOperation } from '../check/event.ts'
import type { Json } from '../check/json.ts'
import type { Random } from '../support/random.ts'

/** The values of the workloads' parameters. */
export type Simple = null | number | string

/** The result of a call that was executed. */
export interface Seen {
  /** The values that the keys read with `get` had before the program ran. Missing keys are omitted. */
  readonly reads: ReadonlyMap<string, Json>
  /** The return value of the program. */
  readonly value: Json
}

/** A program to be run, and its meaning for the checkers. */
export interface WorkloadCall {
  readonly workload: string
  readonly program: string
  readonly parameters: Readonly<Record<string, Simple>>
  /**
   * Whether the result depends on the time or on random numbers, so that a replay would differ. The program is then
   * left out of the history.
   */
  readonly isByChance?: boolean
  /** The operations that the program attempts. Null if only a replay can check the call. */
  readonly ops: readonly MicroOperation[] | null
  /** The operations including the values read. Throws an Error if the result is impossible. */
  done(seen: Seen): readonly MicroOperation[] | null
}

/**
 * A kind of load whose results can be checked. It creates calls for any number of concurrent clients. Written values
 * are unique within a run if the checkers need that.
 */
export interface Workload {
  readonly name: string
  /** Calls to run sequentially before all others. */
  readonly setup: readonly WorkloadCall[]
  next(random: Random): WorkloadCall
  /** Reads of all keys, to be made after fault injection has ended. */
  readonly final: readonly WorkloadCall[]
  /**
   * Checks the results of the final reads beyond what the checkers do, and throws an Error if they are wrong. `count`
   * returns how many calls of a program were acknowledged, and how many have an unknown outcome.
   */
  verify?(final: readonly Seen[], count: (program: string) => Count): void
}

export interface Count {
  readonly acknowledged: number
  readonly unknown: number
}
