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

/** Whether running the program on its reported reads gives exactly the writes that it made. */
export function isCertain({ reach, operation }: Entry): boolean {
  return reach.isTold && operation.answer.reads !== undefined
}

/** Committed programs with the same revision. */
export interface Group {
  readonly revision: number
  /** Programs that have certainly written at this revision. In a valid history there is at most one. */
  readonly writers: readonly Entry[]
  /** Programs that may have written at this revision. */
  readonly uncertain: readonly Entry[]
  /** Programs that have certainly written nothing. */
  readonly readers: readonly Entry[]
  /**
   * The range of revisions available to programs with an unknown outcome before this group. It starts after the
   * previous group, and ends at the last revision that has no certain writer.
   */
  readonly firstFree: number
  readonly lastFree: number
}

/** Whether an unknown program can have a revision directly before this group. */
export function hasRoom({ firstFree, lastFree }: Group): boolean {
  return firstFree <= lastFree
}
