import type { Operation } from '../history.ts'

/** The highest revision reported before a point in time, and the operation that reported it. */
export interface Floor {
  readonly revision: number
  readonly by: Operation | null
}

/**
 * Returns a lower bound on each operation's revision, in the same order as `operations`. The bound is the highest
 * revision reported before the operation began. A read must see at least that revision, and a write must get a higher
 * one.
 */
export function floorsOf(operations: readonly Operation[]): readonly Floor[] {
  let floor: Floor = { revision: 0, by: null }
  const floors: Floor[] = []
  const ended = operations.filter(hasRevision).sort((a, b) => a.completed - b.completed)
  let next = 0
  for (const { invoked } of operations) {
    for (let each = ended[next]; each !== undefined && each.completed < invoked; each = ended[next]) {
      const revision = each.answer.revision ?? 0
      if (revision > floor.revision) floor = { revision, by: each }
      next += 1
    }
    floors.push(floor)
  }
  return floors
}

/**
 * Returns the highest revision that each operation could have seen, or infinity if there is no bound. If operation A
 * finished before operation B began, A cannot have seen a higher revision than B did.
 *
 * `writers` are the operations that committed a write. Each writer saw the revision just before its own commit.
 */
export function ceilingsOf(operations: readonly Operation[], writers: ReadonlySet<Operation>): readonly number[] {
  let ceiling = Number.POSITIVE_INFINITY
  const ceilings = new Array<number>(operations.length).fill(ceiling)
  const latestFirst = operations.filter(hasRevision).reverse()
  let next = 0
  for (const { index, completed } of operations.toSorted((a, b) => b.completed - a.completed)) {
    for (let each = latestFirst[next]; each !== undefined && each.invoked > completed; each = latestFirst[next]) {
      ceiling = Math.min(ceiling, (each.answer.revision ?? 0) - (writers.has(each) ? 1 : 0))
      next += 1
    }
    ceilings[index] = ceiling
  }
  return ceilings
}

function hasRevision({ outcome, answer }: Operation): boolean {
  return outcome === 'committed' && answer.revision !== undefined
}
