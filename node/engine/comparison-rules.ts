import type { UnequalRow } from '../store/index.ts'

type Slots = Pick<UnequalRow, 'own' | 'deleted' | 'other'>

/** The slot up to which each node has merged all decrees. `own` refers to this node, and `other` to the peer. */
export interface Merged {
  readonly own: number
  readonly other: number
}

/**
 * The initial verdict on a row that differs between two nodes.
 *
 * - `difference`: one of the two nodes holds wrong data.
 * - `pending`: one node may simply be behind, so we ignore the mismatch in this scan.
 * - `unclear`: one node has no row and may have just deleted it. `recheckMismatch` decides
 *   once the nodes have caught up.
 */
export type Verdict = 'difference' | 'pending' | 'unclear'

/**
 * Decides whether a mismatch is real, or whether one node is merely behind.
 *
 * - If the two rows were written in different slots, the mismatch is real once the node with the older row has merged
 *   the newer slot.
 * - If they were written in the same slot, the mismatch is real once both nodes have merged every decree up to that
 *   slot. Earlier decrees matter because a session row is built from several decrees.
 * - If the row is missing on one node, we cannot decide yet, because that node may have merged a later delete.
 *
 * A tombstone counts as a missing row, because nodes drop tombstones at different times.
 */
export function classifyMismatch({ own, deleted, other }: Slots, merged: Merged): Verdict {
  if (own === 0) return other <= merged.own && deleted <= merged.other ? 'unclear' : 'pending'
  if (other === 0) return own <= merged.other ? 'unclear' : 'pending'
  const isMergedHere = own > other || other <= merged.own
  const isMergedThere = other > own || own <= merged.other
  return isMergedHere && isMergedThere ? 'difference' : 'pending'
}

/**
 * The result of rechecking a row whose first verdict was `unclear`.
 *
 * - `difference`: one of the two nodes holds wrong data.
 * - `pending`: the mismatch may be due to a decree that only one node has merged.
 */
export type RecheckVerdict = 'difference' | 'pending'

/**
 * Rechecks a row for which `classifyMismatch` returned `unclear`. `bound` is the highest slot that could have been
 * chosen at the time of the first check.
 *
 * If the row exists on only one node, that node may simply have a delete left to merge. The mismatch is real if the row
 * is unchanged after the node has caught up to `bound`.
 */
export function recheckMismatch(before: Slots, now: Slots, merged: Merged, bound: number): RecheckVerdict {
  if (before.own !== now.own) return 'pending'
  const isSettled = bound <= (now.own === 0 ? merged.other : merged.own)
  return before.other === now.other && isSettled ? 'difference' : 'pending'
}
