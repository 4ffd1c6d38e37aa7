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
 * - `pending`: the mismatch may be due to a decree that only one node has merged.
 * - `unclear`: `recheckMismatch` must decide later. Either this node's row is unreadable, or one node lacks the row and
 *   may have merged a delete that the other node has not merged yet.
 */
export type Verdict = 'difference' | 'pending' | 'unclear'

/**
 * Classifies a row that differs between two nodes. Tombstones count as missing rows, because nodes drop them at
 * different times. There are three cases, shown here for nodes A and B:
 *
 * - Both copies were written in slot 5. Only one decree is chosen per slot, so the copies must be equal once both nodes
 *   have merged all slots up to 5. This holds even for session rows, which depend on earlier decrees.
 * - A's copy was written in slot 5, and B's in slot 8. If A has merged slot 8, its copy is wrong, because merging
 *   always keeps the newer row.
 * - A's copy was written in slot 5. B has merged that slot, but has no copy. This is inconclusive, because B may have
 *   merged a later delete and dropped the tombstone.
 */
export function classifyMismatch({ own, deleted, other }: Slots, merged: Merged): Verdict {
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
export type RecheckVerdict = 'difference' | 'restorable' | 'damaged' | 'pending'

/**
 * Rechecks a row whose first verdict was `unclear`. At the time of the first check, no slot above `bound` had been
 * chosen or merged. There are two cases:
 *
 * - Only one node has the row. The other node may have deleted it, but only in a slot up to `bound`. If the first node
 *   has now merged all those slots and its row is unchanged, there was no such delete, so the mismatch is an error.
 * - This node's row is unreadable. The peer's copy may replace it if that copy's slot is at most `bound`, and both
 *   nodes have merged all slots up to `bound`. The replacement cannot undo a newer write, because a newer write would
 *   have made the row readable again.
 */
export function recheckMismatch(before: Slots, now: Slots, merged: Merged, bound: number): RecheckVerdict {
  if (before.own !== now.own) return 'pending'
  if (now.own === null) {
    if (Math.min(merged.own, merged.other) < bound || now.other > bound) return 'pending'
    return now.other === 0 ? 'damaged' : 'restorable'
  }
  const isSettled = bound <= (now.own === 0 ? merged.other : merged.own)
  return before.other === now.other && isSettled ? 'difference' : 'pending'
}
