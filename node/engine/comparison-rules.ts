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
 * - `unclear`: our row is unreadable, or one node has no row and may have just deleted it. `recheckMismatch` decides
 *   once the nodes have caught up.
 */
export type Verdict = 'difference' | 'pending' | 'unclear'

/**
 * Decides whether a mismatch is real, or whether one node is merely behind. Suppose that node A's copy of the row was
 * written in slot 5:
 *
 * - B's copy is also from slot 5. The mismatch is real once both nodes have merged all slots up to 5. (The earlier
 *   slots matter because a session row is built from several decrees.)
 * - B's copy is from slot 8. The mismatch is real if A has merged slot 8, because merging keeps the newer row.
 * - B has merged slot 5 but has no copy. We cannot decide yet, because B may also have merged a later delete.
 *
 * A tombstone counts as a missing row, because nodes drop tombstones at different times.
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
 * Rechecks a row that differs between two nodes, after `classifyMismatch` returned `unclear`. At the time of that first
 * check, no slot after `bound` had been chosen or merged.
 *
 * Suppose that node A has the row and node B does not. B may have merged a delete before A did, so we wait for A to
 * merge all slots up to `bound`. If A's row is still unchanged, there was no delete and the mismatch is real.
 *
 * If our own row is unreadable, we wait for both nodes to reach `bound`. We can then restore the row from the peer,
 * provided that the peer's copy was written at or before slot `bound`. This repair cannot undo a newer write, because
 * such a write would already have replaced our unreadable row.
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
