import { onAccept, onChosenNotice } from './acceptor.ts'
import { assert } from './assert.ts'
import type { Event } from './effects.ts'
import { hasMajority, nextConfig, updateFollowers } from './membership.ts'
import { completeUpTo, learnConfigFromDecree, merge } from './merging.ts'
import type { Body } from './messages.ts'
import { backoffFactor, becomeFollower, retryElection } from './roles.ts'
import { beginRound, onContact, recordVote } from './rounds.ts'
import { type InFlight, type Leading, type Preparing, randomInt } from './state.ts'
import type { Step } from './step.ts'
import { startSync, syncAwaitsDisk } from './sync.ts'
import { type Accepted, type Ballot, type Config, compareBallots, type Decree, type NodeId } from './types.ts'

/** The leader remembers the proposal times of this many recent slots, so that it can measure vote latency. */
const PROPOSAL_TIMES_MAX = 64

/** Takes over as leader once a majority has promised (rule C). */
export function lead(step: Step, { ballot, promises }: Preparing): void {
  const { state } = step
  const reproposed = newestAccepted(promises.values())
  const phase: Leading = {
    type: 'leading',
    ballot,
    promises,
    reproposed,
    stage: 'completing',
    ruling: reproposed?.decree.header.config ?? state.config,
    rulingSince: 0,
    requested: null,
    union: null,
    chosen: 0,
    inFlight: null,
    since: state.tick,
    busyMs: 0,
    extensions: 0,
    round: 0,
    roundChosen: new Map(),
    flights: new Map(),
    confirmed: 0,
    wantsRound: false,
    followers: new Map(),
    handoff: null,
  }
  updateFollowers(step, phase)
  state.phase = phase
  state.sync = null
  step.setRole('candidate', state.id)
  beginRound(step, phase)
  catchUpBeforeLeading(step, phase)
}

/**
 * Returns the newest decree reported in the promises: the one with the highest slot, and within that slot the highest
 * ballot. Paxos guarantees that if a decree was already chosen for that slot, it is this one.
 */
function newestAccepted(promises: Iterable<{ readonly accepted: Accepted | null }>): Accepted | null {
  let newest: Accepted | null = null
  for (const { accepted } of promises) {
    if (accepted === null) continue
    const isNewer =
      newest === null ||
      accepted.slot > newest.slot ||
      (accepted.slot === newest.slot && compareBallots(accepted.ballot, newest.ballot) > 0)
    if (isNewer) newest = accepted
  }
  return newest
}

/**
 * Brings a new leader up to date, so that programs never run on incomplete data. The leader fetches any missing slots
 * that precede the newest accepted decree, and then re-proposes that decree.
 */
function catchUpBeforeLeading(step: Step, phase: Leading): void {
  const { state, rules } = step
  const last = (phase.reproposed?.slot ?? 1) - 1
  if (rules.completeThrough(state.marks) < last && phase.reproposed !== null) {
    // We can avoid fetching slot `last` if one of the promises contains that slot's chosen decree.
    //
    // Slot `last` was already decided when ballot `origin` proposed a decree for the following slot. Any decree
    // accepted for `last` in that ballot or a later one must therefore be the chosen decree.
    for (const { accepted } of phase.promises.values()) {
      if (accepted?.slot === last && rules.isChosenOne(accepted, phase.reproposed.origin)) {
        merge(step, last, accepted.decree)
      }
    }
  }
  if (rules.completeThrough(state.marks) >= last) return repropose(step, phase)
  if (state.sync !== null) return
  const best = [...phase.promises].filter(([id]) => id !== state.id).sort((a, b) => b[1].complete - a[1].complete)[0]
  if (phase.union === null && best !== undefined && best[1].complete >= last) {
    return startSync(step, best[0])
  }
  // No single node that elected us has all the slots that we need, so sync from each node in turn. Together, these
  // nodes have every slot up to `last`:
  // - One of them accepted a decree for slot `last + 1`, so it must have applied slot `last`.
  // - Every earlier slot was applied by a majority, and any majority includes one of these nodes.
  phase.union ??= [...phase.promises.keys()].filter((id) => id !== state.id)
  const source = phase.union[0]
  if (source !== undefined) return startSync(step, source, true)
  completeUpTo(step, last)
  repropose(step, phase)
}

function repropose(step: Step, phase: Leading): void {
  const { reproposed } = phase
  phase.stage = 'reproposing'
  step.notice({
    type: 'leading',
    ballot: phase.ballot,
    slot: reproposed?.slot ?? 0,
    reproposed: reproposed?.decree ?? null,
  })
  if (reproposed === null) return establish(step, phase)
  putInFlight(step, phase, { ...reproposed, votesToAll: false })
}

function establish(step: Step, phase: Leading): void {
  phase.stage = 'established'
  phase.since = step.state.tick
  step.setRole('leader', step.state.id)
  step.notice({ type: 'established' })
}

/**
 * Queues `config` for the leader's next decree. The new configuration may update an address, or start or cancel a
 * membership change. Starting a change does not add or remove any members yet; later decrees do that.
 */
export function onReconfigure(step: Step, config: Config): void {
  const { phase } = step.state
  if (phase.type === 'leading' && config.version === phase.ruling.version + 1) phase.requested = config
}

export function canPropose(phase: Leading): boolean {
  return phase.stage === 'established' && phase.inFlight === null && phase.handoff === null
}

/** Proposes a decree for the next slot. Only an established leader may call this. */
export function propose(step: Step, { body, count, votesToAll = false }: Extract<Event, { type: 'propose' }>): void {
  const { state } = step
  const { phase } = state
  const isAllowed = phase.type === 'leading' && canPropose(phase)
  assert(isAllowed, 'only an established leader without a slot in flight proposes', { role: state.role })
  const slot = phase.chosen + 1
  const next = nextConfig(step, phase, slot)
  const header = { config: phase.ruling, collectable: 0, count }
  const decree: Decree = { header: next === null ? header : { ...header, next }, body }
  step.notice({ type: 'proposed', slot })
  putInFlight(step, phase, { slot, origin: phase.ballot, decree, votesToAll })
}

type Proposal = Pick<InFlight, 'slot' | 'origin' | 'decree' | 'votesToAll'>

function putInFlight(step: Step, phase: Leading, { slot, origin, decree, votesToAll }: Proposal): void {
  const { state, options } = step
  phase.inFlight = {
    slot,
    origin,
    decree,
    votesToAll,
    votes: new Set(),
    since: state.tick,
    resendAt: state.tick + options.resendTicks + transmissionTicks(decree),
    resendTicks: options.resendTicks,
  }
  phase.flights.set(slot, state.tick)
  phase.flights.delete(slot - PROPOSAL_TIMES_MAX)
  const message = acceptMessage(phase.ballot, phase.inFlight)
  step.sendToFollowers(phase, message)
  onAccept(step, state.id, message)
}

function acceptMessage(ballot: Ballot, { slot, origin, decree, votesToAll }: InFlight): Body<'accept'> {
  return { type: 'accept', ballot, slot, origin, decree, votesToAll }
}

export function onVoted(step: Step, from: NodeId, { ballot, slot }: Body<'voted'>): void {
  const { state } = step
  const { phase } = state
  if (phase.type !== 'leading' || compareBallots(phase.ballot, ballot) !== 0) return
  recordVote(step, phase, from, slot)
  const { inFlight } = phase
  if (inFlight === null || inFlight.slot !== slot) return
  inFlight.votes.add(from)
  const { config, next = config } = inFlight.decree.header
  if (!step.rules.isQuorum(config, (id) => inFlight.votes.has(id))) return
  phase.chosen = slot
  phase.inFlight = null
  state.failedElections = 0
  state.knownChosen = Math.max(state.knownChosen, slot)
  learnConfigFromDecree(step, inFlight.decree)
  if (next !== phase.ruling) {
    phase.ruling = next
    phase.rulingSince = phase.round
    phase.requested = null
    updateFollowers(step, phase)
  }
  step.notice({ type: 'chosen', slot })
  if (phase.stage === 'reproposing') establish(step, phase)
}

/**
 * Sends the latest chosen decree to a follower that missed it, provided that the decree is still cached. Also resends
 * any pending `accept`, because the follower could not vote while it was behind.
 */
export function onMissing(step: Step, from: NodeId, message: Body<'missing'>): void {
  const { state } = step
  const { phase } = state
  if (phase.type !== 'leading' || compareBallots(phase.ballot, message.ballot) !== 0) return
  onContact(step, phase, from)
  const decree = state.recent.get(message.slot)
  const latest = phase.inFlight === null ? phase.chosen : phase.inFlight.slot - 1
  if (message.slot !== latest || decree === undefined) return
  if (phase.inFlight === null) {
    const follower = phase.followers.get(from)
    if (follower === undefined || state.tick < follower.resendAt) return
    follower.resendAt = state.tick + transmissionTicks(decree)
  }
  step.send(from, { type: 'chosen', slot: message.slot, decree })
  if (phase.inFlight !== null) step.send(from, acceptMessage(phase.ballot, phase.inFlight))
}

/**
 * Handles a `refused` message (rule C in docs/internals/protocol.md). If the sender has promised a higher ballot, we
 * abandon ours.
 *
 * Otherwise, the sender refused because it has already accepted a decree for a later slot. We ignore such a refusal,
 * since the majority that elected us can still vote for our proposals. Starting a new election could lead to the same
 * refusal and cause a livelock.
 */
export function onRejected(step: Step, message: Body<'refused'>): void {
  const { state, options } = step
  state.counter = Math.max(state.counter, message.promised.counter)
  const { phase } = state
  if (phase.type !== 'leading' || compareBallots(phase.ballot, message.ballot) !== 0) return
  if (compareBallots(message.promised, phase.ballot) <= 0) return
  // Start a new election, because the competing candidate may have crashed. Wait for a short random delay first, so
  // that two live candidates do not keep preempting each other.
  retryElection(step, options.heartbeatTicks + randomInt(state, 1, options.suspectTicksMin))
}

/** Drives the leader's timeouts and retransmissions. Called on each tick after this node has won its ballot. */
export function tickLeader(step: Step, phase: Leading): void {
  const { state, options } = step
  if (!hasMajority(step, phase, phase.ruling)) return becomeFollower(step, null)
  const ticksMax = 3 * options.suspectTicksMax * backoffFactor(step)
  if (phase.stage === 'completing') {
    // `tickSync` limits the wait for a source, but not the wait for this node's disk.
    const awaitsSource = state.sync !== null && !syncAwaitsDisk(state)
    if (!awaitsSource && state.tick - phase.since > ticksMax) return retryElection(step, 0)
    catchUpBeforeLeading(step, phase)
  }
  const { inFlight } = phase
  if (inFlight !== null) {
    if (state.tick - inFlight.since > ticksMax + transmissionTicks(inFlight.decree)) return retryElection(step, 0)
    if (state.tick >= inFlight.resendAt) {
      inFlight.resendTicks *= 2
      inFlight.resendAt = state.tick + inFlight.resendTicks
      for (const id of phase.followers.keys()) {
        if (!inFlight.votes.has(id)) step.send(id, acceptMessage(phase.ballot, inFlight))
      }
    }
  } else if (phase.chosen > 0) {
    onChosenNotice(step, phase.ballot, phase.chosen)
  }
}

/**
 * Returns the number of ticks needed to transmit a decree over a slow (1 Mbit/s) link. Timeouts are extended by this
 * amount. Resending the `accept` sooner would only add to the congestion, and a new election would not help, because
 * the new leader would have to send the same decree.
 */
function transmissionTicks({ body }: Decree): number {
  return Math.floor(body.length / BYTES_PER_TICK)
}

const BYTES_PER_TICK = 1_250
