import type { MicroOperation } from '../check/event.ts'
import type { Json } from '../check/json.ts'
import type { Random } from '../support/random.ts'

/** A parameter value in a workload call. */
export type ParameterValue = null | number | string

/** The result of a call that was executed. */
export interface ObservedResult {
  /** For each key read with `get`, its value before the program ran. Missing keys are omitted. */
  readonly reads: ReadonlyMap<string, Json>
  /** The return value of the program. */
  readonly value: Json
}

/** A program to run, with a description of its operations for the history checkers. */
export interface WorkloadCall {
  readonly workload: string
  readonly program: string
  readonly parameters: Readonly<Record<string, ParameterValue>>
  /**
   * Whether the result depends on the time or on random numbers. Such a program cannot be replayed, so the history
   * records the call without its program text and parameters.
   */
  readonly isByChance?: boolean
  /**
   * The operations that the program attempts. Null if the call is checked in another way, such as by replaying the
   * program.
   */
  readonly ops: readonly MicroOperation[] | null
  /**
   * Returns the call's operations (`ops`), with the values of the reads filled in from the observed result. Throws an
   * Error if a correct database could not have returned that result.
   */
  done(seen: ObservedResult): readonly MicroOperation[] | null
}

/**
 * Generates calls whose results can be verified. A workload supports any number of concurrent clients. If its checker
 * needs unique values, the workload never writes the same value twice in a run.
 */
export interface Workload {
  readonly name: string
  /** Calls that prepare the workload. They run one at a time, before any other call starts. */
  readonly setup: readonly WorkloadCall[]
  next(random: Random): WorkloadCall
  /** Calls that read every key. They run after fault injection has stopped. */
  readonly final: readonly WorkloadCall[]
  /**
   * Throws an Error if the final reads violate the workload's invariants. `count` returns how many calls of a program
   * were acknowledged, and how many have an unknown outcome.
   */
  verify?(final: readonly ObservedResult[], count: (program: string) => Count): void
}

export interface Count {
  readonly acknowledged: number
  readonly unknown: number
}
