import { compareBallots, type NodeId } from '../../node/core/index.ts'
import { type Disk, deletedBy } from '../../node/core/testing/disk.ts'
import { fail } from '../walk/invariants.ts'
import type { Histories, History } from './histories.ts'
import type { Outcome, Win } from './local.ts'

/**
 * Adds a step's votes to the vote history, and returns the new history. Throws a `Violation` if the step's effects
 * contradict the history.
 */
export function checkStep(
  histories: Histories,
  before: History,
  node: NodeId,
  { votes, merges, wins, isDismissed }: Outcome,
): History {
  let history = before
  for (const vote of votes) history = histories.add(history, vote)
  for (const { view, writes } of merges) {
    history.invariants.checkWrites(node, view, writes)
    history.invariants.checkRows(node, view)
  }
  for (const win of wins) checkWin(history, node, win)
  if (isDismissed) history.invariants.checkRemoval(node)
  return history
}

/** Checks that every chosen decree is stored on a majority of the disks. */
export function checkDisks({ invariants }: History, diskOf: (id: NodeId) => Disk | undefined): void {
  for (const slot of invariants.chosen.keys()) invariants.checkHeld(slot, diskOf)
}

/**
 * Checks that a newly elected leader preserves all decrees chosen in lower ballots (rule C). The leader's first
 * proposal is for `slot`, and these conditions must hold:
 * - The leader has merged all slots below `slot`.
 * - If a decree was chosen for `slot`, the leader re-proposes that decree.
 * - No decree was chosen above `slot`.
 *
 * Decrees chosen in higher ballots are ignored, because they mean that this leader has already been superseded.
 */
function checkWin({ invariants, chosenIn }: History, node: NodeId, { ballot, view, slot, body }: Win): void {
  for (const [chosen, chosenBody] of invariants.chosen) {
    const before = chosenIn.get(chosen)
    if (before === undefined || compareBallots(before, ballot) >= 0) continue
    if (chosen > slot) fail(`${node} leads from slot ${slot}; ${chosen} is chosen`)
    if (chosen === slot && body !== chosenBody)
      fail(`${node} proposes ${body} for slot ${slot}; ${chosenBody} is chosen`)
    if (chosen < slot && view.merged.get(chosen) !== chosenBody)
      fail(`${node} leads from ${slot} without slot ${chosen}`)
  }
  checkRows(invariants.chosen, node, view, slot, body)
}

/**
 * Checks that a new leader's rows reflect every decree chosen before `slot`.
 *
 * The leader may already have merged `proposed`, the decree for `slot` itself. So we skip any key that `proposed`
 * deletes.
 */
function checkRows(
  chosen: ReadonlyMap<number, string>,
  node: NodeId,
  { merged, rows }: Disk,
  slot: number,
  proposed: string | null,
): void {
  // If this node has merged anything beyond `slot`, there must be a newer leader. This node can then no longer commit
  // anything, so its rows do not matter.
  if ([...merged.keys()].some((above) => above > slot)) return
  const deleted = new Set([...chosen].map(([below, body]) => (below < slot ? deletedBy(body) : null)))
  for (const [key, body] of chosen) {
    if (key >= slot || key === deletedBy(proposed ?? '')) continue
    const found = rows.get(key)?.body ?? null
    const expected = deleted.has(key) ? null : body
    if (found !== expected)
      fail(`${node} leads from ${slot} with ${found ?? 'nothing'} under key ${key}, not ${expected ?? 'nothing'}`)
  }
}
