import { onPrepare } from './acceptor.ts'
import { lead } from './leader.ts'
import { learnConfig, sendConfig, shareConfig } from './membership.ts'
import type { Body, Credentials } from './messages.ts'
import { backoffFactor, becomeFollower, resetElectionTimer, retryElection } from './roles.ts'
import { abandonHandoff } from './rotation.ts'
import { type Preparing, randomInt } from './state.ts'
import type { Step } from './step.ts'
import { type Ballot, compareBallots, NO_BALLOT, type NodeId } from './types.ts'

/**
 * The pre-vote retry interval, in ticks. Other members may refuse the first attempt, because they have not noticed the
 * leader's failure yet. Without retries, the candidate would have to wait for another full election timeout.
 */
const PRE_VOTE_RETRY_TICKS = 2

/** Drives the election timers. Called on each tick while this node is not the leader. */
export function tickElection(step: Step): void {
  const { state, options } = step
  const { phase } = state
  if (phase.type === 'preparing') {
    const waited = state.tick - phase.since
    // Give up if the promises take too long. The timer restarts once our own promise is durable, because only then do
    // we ask the other members.
    if (waited >= options.suspectTicksMin * backoffFactor(step)) becomeFollower(step, null)
    else if (waited > 0 && waited % options.heartbeatTicks === 0) askForPromises(step, phase)
  } else if (state.tick >= state.electionAt) {
    if (!step.isMember(state.id)) {
      resetElectionTimer(step)
      shareConfig(step)
    } else if (state.skipPreVote) prepare(step)
    else askForPreVotes(step)
  } else if (phase.type === 'preVoting' && (state.electionAt - state.tick) % PRE_VOTE_RETRY_TICKS === 0) {
    repeatPreVote(step, phase.nonce)
  }
}

/**
 * Asks the other members whether they would vote for this node. Without this step, a node returning from a partition
 * could depose a healthy leader with a higher ballot.
 */
function askForPreVotes(step: Step): void {
  const { state } = step
  resetElectionTimer(step)
  // The last pre-vote may have failed because some members have not yet learned that this node joined the cluster. They
  // cannot reply to an unknown node, so send them the current configuration.
  if (state.phase.type === 'preVoting') shareConfig(step)
  state.nonce += 1
  state.phase = { type: 'preVoting', nonce: state.nonce, granted: new Set([state.id]) }
  step.setRole('follower', null)
  if (hasPreVotes(step, state.phase.granted)) return prepare(step)
  repeatPreVote(step, state.nonce)
}

function hasPreVotes({ state, rules }: Step, granted: ReadonlySet<NodeId>): boolean {
  return rules.isQuorum(state.config, (id) => granted.has(id))
}

function repeatPreVote(step: Step, nonce: number): void {
  step.broadcast({ type: 'preVote', nonce, credentials: ownCredentials(step) })
}

export function onPreVote(step: Step, from: NodeId, { nonce, credentials }: Body<'preVote'>): void {
  step.send(from, {
    type: 'preVoteReply',
    nonce,
    granted: grantsPreVote(step, from, credentials),
    promised: step.state.promised,
  })
}

function grantsPreVote(step: Step, from: NodeId, credentials: Credentials): boolean {
  const { state, options } = step
  if (!step.isMember(from)) {
    // The sender may have been removed without knowing it, so send it our configuration. It could also be a new member
    // that we have not heard of yet. Either way, we cannot vote for it.
    sendConfig(step, from)
    return false
  }
  if (state.phase.type === 'leading') return false
  if (state.tick - state.leaderHeardAt < options.suspectTicksMin) return false
  const isBetter = compareCredentials(ownCredentials(step), state.id, credentials, from) > 0
  if (!isBetter) return true
  // We would make a better leader than the sender, so refuse and run for election ourselves. If we still have not won
  // after `suspectTicksMax` ticks, stop refusing. Otherwise we could block every election forever.
  if (state.deferUntil === 0) state.deferUntil = state.tick + options.suspectTicksMax
  if (state.tick >= state.deferUntil) return true
  if (state.phase.type === 'follower') state.electionAt = Math.min(state.electionAt, state.tick + 1)
  return false
}

export function onPreVoteReply(step: Step, from: NodeId, message: Body<'preVoteReply'>): void {
  const { state } = step
  state.counter = Math.max(state.counter, message.promised.counter)
  const { phase } = state
  if (phase.type !== 'preVoting' || phase.nonce !== message.nonce || !message.granted) return
  phase.granted.add(from)
  if (hasPreVotes(step, phase.granted)) prepare(step)
}

/**
 * Handles a handoff, in which the leader asks this node to take over. Starts an election without a pre-vote, because
 * the pre-vote exists only to avoid disrupting the current leader.
 */
export function onHandoff(step: Step, from: NodeId, { ballot }: Body<'handoff'>): void {
  const { state } = step
  // The leader may have been elected without us, so its ballot can be higher than the one we promised.
  const isFromLeader = ballot.node === from && compareBallots(ballot, state.promised) >= 0
  if (!isFromLeader || state.phase.type !== 'follower') return
  state.counter = Math.max(state.counter, ballot.counter)
  prepare(step)
}

/**
 * Called when the stream to `node` has broken and could not be reopened, which suggests a crash or a network partition.
 * Abandons any leadership handoff to `node`. Starts an election if `node` is the leader.
 */
export function onUnreachable(step: Step, node: NodeId): void {
  const { state } = step
  if (state.phase.type === 'leading' && state.phase.handoff?.to === node) abandonHandoff(step, state.phase)
  if (node !== state.leader || state.phase.type !== 'follower') return
  state.leaderHeardAt = Number.NEGATIVE_INFINITY
  // Start an election on the next tick, without a random delay. If several nodes do so at the same time, the pre-vote
  // breaks the tie in favour of the most up-to-date node.
  state.electionAt = Math.min(state.electionAt, state.tick + 1)
}

/**
 * Starts a new ballot. This node first makes its own promise durable. Only then does it count that promise and ask the
 * other members for theirs.
 */
function prepare(step: Step): void {
  const { state } = step
  const ballot: Ballot = { counter: Math.max(state.counter, state.promised.counter) + 1, node: state.id }
  state.skipPreVote = false
  state.failedElections += 1
  resetElectionTimer(step)
  state.phase = { type: 'preparing', ballot, since: state.tick, promises: new Map() }
  step.setRole('candidate', null)
  onPrepare(step, state.id, { type: 'prepare', ballot })
}

function askForPromises(step: Step, phase: Preparing): void {
  const { state } = step
  if (!phase.promises.has(state.id)) return
  for (const { id } of state.config.members) {
    if (!phase.promises.has(id)) step.send(id, { type: 'prepare', ballot: phase.ballot })
  }
}

export function onPromise(step: Step, from: NodeId, message: Body<'promise'>): void {
  const { state } = step
  const { phase } = state
  if (phase.type !== 'preparing' || compareBallots(phase.ballot, message.ballot) !== 0) return
  // We may have missed a membership change. Adopt any newer configuration first, or we could count a quorum of the
  // wrong members.
  learnConfig(step, message.config)
  phase.promises.set(from, { accepted: message.accepted, complete: message.complete })
  if (from === state.id) {
    phase.since = state.tick
    askForPromises(step, phase)
  }
  const isWon = step.rules.isQuorum(state.config, (id) => phase.promises.has(id))
  if (phase.promises.has(state.id) && isWon) lead(step, phase)
}

/** Handles a refusal of this node's `prepare`. Backs off briefly, so that the competing candidate can win. */
export function onPrepareRejected(step: Step, { ballot }: Body<'refused'>): void {
  const { state, options } = step
  if (state.phase.type !== 'preparing' || compareBallots(state.phase.ballot, ballot) !== 0) return
  retryElection(step, options.heartbeatTicks + randomInt(state, 1, options.suspectTicksMin))
}

function ownCredentials({ state }: Step): Credentials {
  return {
    acceptedSlot: state.accepted?.slot ?? 0,
    acceptedBallot: state.accepted?.ballot ?? NO_BALLOT,
    complete: state.durableComplete,
  }
}

function compareCredentials(a: Credentials, aId: NodeId, b: Credentials, bId: NodeId): number {
  if (a.acceptedSlot !== b.acceptedSlot) return a.acceptedSlot - b.acceptedSlot
  const byBallot = compareBallots(a.acceptedBallot, b.acceptedBallot)
  if (byBallot !== 0) return byBallot
  if (a.complete !== b.complete) return a.complete - b.complete
  return aId < bId ? -1 : aId > bId ? 1 : 0
}
