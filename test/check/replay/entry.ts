import type { Program, Value } from '../../../lang/index.ts'
import type { Operation } from '../history.ts'
import type { Floor } from './order.ts'
import type { Reach } from './reach.ts'

/** An operation whose program can be replayed. */
export interface Entry {
  readonly operation: Operation
  readonly program: Program
  readonly parameters: ReadonlyMap<string, Value>
  readonly reach: Reach
  readonly floor: Floor
}

/**
 * Whether the checker can work out exactly what the program wrote. For that, the response must list every value that
 * the program read.
 */
export function isCertain({ reach, operation }: Entry): boolean {
  return reach.usesOnlyGet && operation.answer.reads !== undefined
}

/** Committed programs with the same revision. */
export interface Group {
  readonly revision: number
  /** Programs that definitely wrote at this revision. In a valid history there is at most one. */
  readonly writers: readonly Entry[]
  /** Programs that may have written at this revision. */
  readonly uncertain: readonly Entry[]
  /** Programs that definitely wrote nothing. */
  readonly readers: readonly Entry[]
  /**
   * The revisions from `firstFree` to `lastFree`, inclusive, come after the previous group and have no known writer. A
   * program with an unknown outcome may have committed at any of these revisions.
   */
  readonly firstFree: number
  readonly lastFree: number
}

/** Whether any revision since the previous group has no known writer. */
export function hasFreeRevision({ firstFree, lastFree }: Group): boolean {
  return firstFree <= lastFree
}
