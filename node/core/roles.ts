import { randomInt } from './state.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/** Number of failed elections after which the timeouts start to back off exponentially. */
export const ELECTIONS_BEFORE_BACKOFF = 3
/** During backoff, each failed election doubles the timeouts. They stop growing after this many doublings. */
const DOUBLINGS_MAX = 4

/**
 * Returns the backoff multiplier for timeouts. If disks or networks are so slow that no election finishes in the usual
 * time, each candidate interrupts the previous one. Exponential backoff prevents that livelock.
 */
export function backoffFactor({ state }: Step): number {
  return 2 ** Math.min(Math.max(0, state.failedElections - ELECTIONS_BEFORE_BACKOFF), DOUBLINGS_MAX)
}

/**
 * Records contact from a leader, or from a candidate that this node has promised to support. The sender's ballot must
 * be the highest that this node has seen.
 */
export function recordLeaderContact(step: Step, leader: NodeId): void {
  const { state } = step
  state.leaderHeardAt = state.tick
  state.deferUntil = 0
  state.skipPreVote = false
  resetElectionTimer(step)
  if (state.phase.type === 'follower') step.setRole('follower', leader)
}

/**
 * Restarts the election timer with a random timeout. A little jitter is enough. If several nodes time out together, the
 * pre-vote breaks the tie in favour of the most up-to-date one.
 */
export function resetElectionTimer(step: Step): void {
  const { state, options } = step
  const latest = Math.min(options.suspectTicksMin + options.heartbeatTicks, options.suspectTicksMax)
  state.electionAt = state.tick + randomInt(state, options.suspectTicksMin, latest) * backoffFactor(step)
}

/** Makes this node a follower, stepping down if it is a candidate or the leader. */
export function becomeFollower(step: Step, leader: NodeId | null): void {
  const { state } = step
  const { phase } = state
  state.phase = { type: 'follower' }
  if (phase.type === 'leading') {
    if (state.sync?.everything) state.sync = null
    step.notice({ type: 'deposed', leader })
  }
  if (phase.type !== 'follower') resetElectionTimer(step)
  step.setRole('follower', leader)
}

/**
 * Abandons a ballot that cannot succeed. After a delay, the node retries with a higher ballot and without a pre-vote,
 * unless another leader appears first.
 */
export function retryElection(step: Step, afterTicks: number): void {
  const { state } = step
  becomeFollower(step, null)
  state.skipPreVote = true
  state.electionAt = state.tick + afterTicks * backoffFactor(step)
}
