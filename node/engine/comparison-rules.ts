import type { UnequalRow } from '../store/index.ts'

type Slots = Pick<UnequalRow, 'own' | 'deleted' | 'other'>

/** Merge progress of this node (`own`) and of the peer (`other`): each has merged all slots up to its number. */
export interface Merged {
  readonly own: number
  readonly other: number
}

/**
 * The result of the first check of a row that differs between two nodes.
 *
 * - `difference`: one of the two nodes holds wrong data.
 * - `pending`: the mismatch may be due to a decree that only one node has merged.
 * - `unclear`: the mismatch may be due to a delete that only one node has merged, or this node's row is unreadable. The
 *   row must be rechecked.
 */
export type Verdict = 'difference' | 'pending' | 'unclear'

/**
 * Classifies a row that differs between two nodes. Tombstones count as missing rows, because nodes drop them at
 * different times.
 *
 * - Rows from the same slot must be equal once both nodes have merged that slot, because only one decree is chosen per
 *   slot. A session row also combines earlier decrees, but by then both nodes have those too.
 * - If the rows come from different slots, the older row is wrong if its node has merged the later slot, because
 *   merging keeps the row with the highest slot.
 * - If the other node has merged a row's slot but does not have the row, a decree that only the other node has merged
 *   may have deleted it, and the tombstone may be gone.
 */
export function judge({ own, deleted, other }: Slots, merged: Merged): Verdict {
  if (own === null) return 'unclear'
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
 * - `restorable`: this node's row is unreadable, and the other node has a correct copy.
 * - `damaged`: this node's row is unreadable, and the other node has no copy.
 * - `pending`: the mismatch may be due to a decree that only one node has merged.
 */
export type SecondVerdict = 'difference' | 'restorable' | 'damaged' | 'pending'

/**
 * Classifies a row that was `unclear` in the first check. At that time no slot above `bound` had been chosen, so no
 * node had merged one.
 *
 * - A missing row is an error if the node that holds it has merged everything up to `bound` and still has the same row,
 *   which proves that no decree up to `bound` deleted it.
 * - An unreadable record is replaced if both nodes have merged everything up to `bound` and the slot of the other
 *   node's row is at most `bound`. This node cannot have merged a later row, which would have overwritten the damaged
 *   record.
 */
export function judgeAgain(before: Slots, now: Slots, merged: Merged, bound: number): SecondVerdict {
  if (before.own !== now.own) return 'pending'
  if (now.own === null) {
    if (Math.min(merged.own, merged.other) < bound || now.other > bound) return 'pending'
    return now.other === 0 ? 'damaged' : 'restorable'
  }
  const isSettled = bound <= (now.own === 0 ? merged.other : merged.own)
  return before.other === now.other && isSettled ? 'difference' : 'pending'
}
