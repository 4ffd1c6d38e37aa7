import { onChosenNotice } from './acceptor.ts'
import type { Body } from './messages.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/**
 * Lets a follower learn that a decree was chosen by counting the votes itself (rule D). This is safe because a decree
 * is chosen once a majority has accepted it in one ballot, regardless of which node counts the votes.
 *
 * Votes usually go only to the leader, which then notifies the other members. If the members are far apart, the leader
 * avoids that extra hop by asking them to broadcast their votes (`votesToAll`).
 */
export function onVoteObserved(step: Step, from: NodeId, vote: Body<'voted'>): void {
  const { state, rules } = step
  const { accepted, votesHeard } = state
  // Count only votes for the decree that we have accepted ourselves. We need the decree to determine the quorum and
  // apply the writes, and a vote does not include it.
  if (accepted === null || votesHeard === null || !rules.isVoteFor(accepted, vote.ballot, vote.slot)) return
  if (rules.isMerged(state.marks, accepted.slot)) return
  votesHeard.add(from)
  if (!rules.isQuorum(accepted.decree.header.config, (id) => votesHeard.has(id))) return
  onChosenNotice(step, accepted.ballot, accepted.slot)
  step.notice({ type: 'learned', slot: accepted.slot })
}
