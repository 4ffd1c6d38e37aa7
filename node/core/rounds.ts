import { onChosenNotice, reject } from './acceptor.ts'
import { updateCollectable } from './collecting.ts'
import { sendConfig } from './membership.ts'
import type { Body } from './messages.ts'
import { becomeFollower, recordLeaderContact, retryElection } from './roles.ts'
import type { Leading } from './state.ts'
import type { Step } from './step.ts'
import { requestLatestDecree } from './sync.ts'
import { compareBallots, type NodeId } from './types.ts'

/** The number of recent heartbeat rounds that the leader remembers in order to measure follower lag. */
const ROUND_HISTORY_MAX = 128

/**
 * Starts a heartbeat round. A successful round confirms that this node is still the leader. Reads depend on this
 * confirmation (rule E in docs/internals/protocol.md).
 */
export function beginRound(step: Step, phase: Leading): void {
  phase.round += 1
  phase.wantsRound = false
  phase.roundChosen.set(phase.round, phase.chosen)
  phase.roundChosen.delete(phase.round - ROUND_HISTORY_MAX)
  step.notice({ type: 'round', round: phase.round })
  const { ballot, chosen, round } = phase
  step.sendToFollowers(phase, { type: 'heartbeat', ballot, chosen, round, collectable: updateCollectable(step, phase) })
  updateOutdatedMembers(step, phase)
  confirmRounds(step, phase)
}

/**
 * Sends the configuration to followers whose copy may be out of date. For example, a follower may have been offline
 * when this node joined the cluster. That follower cannot reply until it learns this node's address.
 */
function updateOutdatedMembers(step: Step, phase: Leading): void {
  const { config } = step.state
  // Every member already has the initial configuration.
  if (config.version === 1) return
  for (const [id, { configVersion }] of phase.followers) if (configVersion < config.version) sendConfig(step, id)
}

/**
 * Starts a heartbeat round to confirm the leadership for pending reads. If a round is already in progress, the new
 * round starts when that one finishes or at the next tick, whichever comes first.
 */
export function onConfirm(step: Step): void {
  const { phase } = step.state
  if (phase.type !== 'leading') return
  if (phase.confirmed === phase.round) beginRound(step, phase)
  else phase.wantsRound = true
}

/**
 * Starts a heartbeat round every `heartbeatTicks`, or sooner if pending reads need a new round. The leader calls this
 * on every tick.
 */
export function tickRounds(step: Step, phase: Leading): void {
  if (phase.wantsRound || step.state.tick % step.options.heartbeatTicks === 0) beginRound(step, phase)
}

export function onHeartbeat(step: Step, from: NodeId, message: Body<'heartbeat'>): void {
  const { ballot, chosen, round, collectable } = message
  const { state } = step
  if (compareBallots(ballot, state.promised) < 0) return reject(step, from, ballot)
  becomeFollower(step, from)
  recordLeaderContact(step, from)
  state.counter = Math.max(state.counter, ballot.counter)
  state.collectable = Math.max(state.collectable, collectable)
  if (chosen > 0) {
    state.failedElections = 0
    onChosenNotice(step, ballot, chosen)
    requestLatestDecree(step, from, message)
  }
  step.send(from, {
    type: 'heartbeatAck',
    ballot,
    round,
    complete: state.durableComplete,
    applied: state.marks.applied,
    configVersion: state.config.version,
    isPreparing: state.isPreparing || undefined,
  })
}

export function onHeartbeatAck(step: Step, from: NodeId, message: Body<'heartbeatAck'>): void {
  const { phase } = step.state
  if (phase.type !== 'leading' || compareBallots(phase.ballot, message.ballot) !== 0) return
  onContact(step, phase, from)
  const follower = phase.followers.get(from)
  if (follower === undefined || message.round <= follower.round) return
  const chosenThen = phase.roundChosen.get(message.round)
  follower.round = message.round
  follower.complete = message.complete
  follower.isDamaged = message.isDamaged === true
  follower.isPreparing = message.isPreparing === true
  follower.configVersion = message.configVersion
  follower.lag = chosenThen === undefined ? Number.POSITIVE_INFINITY : Math.max(0, chosenThen - message.complete)
  const own = phase.inFlight?.slot ?? phase.chosen
  // The follower has applied a slot that we have not proposed yet. Only another leader could have proposed it, so
  // abandon our ballot.
  if (phase.stage === 'established' && message.applied > own) return retryElection(step, 0)
  confirmRounds(step, phase)
}

/**
 * Confirms the heartbeat rounds that a majority, including this node, has acknowledged. Acknowledging a round also
 * acknowledges all earlier rounds.
 */
function confirmRounds(step: Step, phase: Leading): void {
  const roundOf = (id: NodeId): number => (id === step.state.id ? phase.round : (phase.followers.get(id)?.round ?? 0))
  const rounds = phase.ruling.members.map(({ id }) => roundOf(id)).sort((a, b) => b - a)
  const confirmed = rounds.find((round) => step.rules.isQuorum(phase.ruling, (id) => roundOf(id) >= round)) ?? 0
  if (confirmed <= phase.confirmed) return
  phase.confirmed = confirmed
  step.notice({ type: 'confirmed', round: confirmed })
  if (phase.wantsRound && phase.confirmed === phase.round) beginRound(step, phase)
}

export function onContact(step: Step, phase: Leading, from: NodeId): void {
  const { state, options } = step
  const follower = phase.followers.get(from)
  if (follower === undefined) return
  if (state.tick - follower.heardAt > options.suspectTicksMax) follower.returnedAt = state.tick
  follower.heardAt = state.tick
}

/** Records how long a member took to vote, even if the slot was chosen without its vote. */
export function recordVote(step: Step, phase: Leading, from: NodeId, slot: number): void {
  onContact(step, phase, from)
  const follower = phase.followers.get(from)
  if (follower === undefined) return
  const since = phase.flights.get(slot)
  follower.voteTicks = since === undefined ? step.options.suspectTicksMax : step.state.tick - since
  follower.timedAt = step.state.tick
  if (slot <= follower.votedTo) return
  if (slot > follower.votedTo + 1) follower.votedFrom = slot
  follower.votedTo = slot
}
