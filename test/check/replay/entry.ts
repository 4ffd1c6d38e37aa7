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

/** Whether the program's reported reads are enough to reproduce its writes exactly. */
export function isCertain({ reach, operation }: Entry): boolean {
  return reach.isTold && operation.answer.reads !== undefined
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
   * The first and last revisions in the gap between the previous group and this one. These revisions have no known
   * writer, so a program whose outcome is unknown may have committed at any of them. If `writers` is empty, the gap
   * also includes this group's revision.
   */
  readonly firstFree: number
  readonly lastFree: number
}

/** Whether the gap before this group contains at least one revision with no known writer. See `Group.firstFree`. */
export function hasFreeRevision({ firstFree, lastFree }: Group): boolean {
  return firstFree <= lastFree
}
