import { onChosenNotice } from './acceptor.ts'
import type { Body } from './messages.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/**
 * Counts votes on a node that does not lead (rule D): a decree is chosen if a majority has accepted it in one ballot,
 * whichever node counts. Votes usually go to the leader alone, which informs the others. If the members are far apart,
 * the leader has the votes sent to all (`votesToAll`).
 */
export function onVoteObserved(step: Step, from: NodeId, vote: Body<'voted'>): void {
  const { state, rules } = step
  const { accepted, votesHeard } = state
  // Without the accepted decree, this node knows neither the slot's configuration nor anything to merge.
  if (accepted === null || votesHeard === null || !rules.isVoteFor(accepted, vote.ballot, vote.slot)) return
  if (rules.isMerged(state.marks, accepted.slot)) return
  votesHeard.add(from)
  if (!rules.isQuorum(accepted.decree.header.config, (id) => votesHeard.has(id))) return
  onChosenNotice(step, accepted.ballot, accepted.slot)
  step.notice({ type: 'learned', slot: accepted.slot })
}
