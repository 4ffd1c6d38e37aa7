import { isLeaving } from './membership.ts'
import { backoffFactor } from './roles.ts'
import type { Follower, Leading } from './state.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/** A member counts as caught up if its last known lag is at most this many slots. */
export const LAG_SLOTS_MAX = 8
/**
 * How long the leader waits for a takeover, as a multiple of the successor's latest vote latency. The successor needs
 * time to receive the handoff and persist its promise.
 */
const TAKEOVER_LATENCY_FACTOR = 3
/**
 * How long leader rotation is suspended after a member becomes unreachable or comes back, as a multiple of
 * `suspectTicksMax`.
 *
 * Such a member is probably restarting. We avoid handoffs during a restart, because the member is slow until it has
 * caught up and warmed up. The restart also slows down other members on the same machine.
 */
const ROTATION_PAUSE_FACTOR = 10
/**
 * How long the leader waits for an explicitly requested successor to take over, as a multiple of `suspectTicksMax`. A
 * requested successor may be on a high-latency link, so it gets more time than a successor in a periodic rotation.
 */
const REQUESTED_HANDOFF_TIMEOUT_FACTOR = 3
/** A member counts as responsive if we have heard from it within one heartbeat interval plus this many ticks. */
const LATE_TICKS = 2
/** A leader is busy if it spends this long on requests, which 10 short requests per second do. */
const BUSY_MS_PER_TICK = 0.1
/** While members compile stored programs, a rotation interval can last up to this many times as long. */
const PREPARING_INTERVALS_MAX = 3

/**
 * Drives leader rotation on each tick. Starts a handoff when one is due, and abandons the handoff if the successor does
 * not take over in time.
 */
export function tickRotation(step: Step, phase: Leading, busyMs = 0): void {
  const { state, options } = step
  phase.busyMs += busyMs
  if (phase.stage === 'completing') return handOffIfFarBehind(step, phase)
  if (phase.stage !== 'established') return
  if (phase.handoff === null) {
    if (isLeaving(step, phase)) return beginHandoff(step, phase)
    const isDue = options.rotateTicks > 0 && state.tick - phase.since >= options.rotateTicks
    if (!isDue || extendIfBusy(step, phase) || awaitsPreparation(step, phase)) return
    if (![...phase.followers.values()].every((follower) => isStable(step, follower))) return
    // Rotation is optional, so staying is better than moving to a slow disk.
    const successor = pickSuccessor(step, phase, undefined)
    if (successor !== null && state.avoided.includes(successor)) phase.since = state.tick
    else beginHandoff(step, phase)
    return
  }
  const voteTicks = phase.followers.get(phase.handoff.to)?.voteTicks ?? 0
  const ticksMax = Math.min(phase.handoff.patienceTicks, options.heartbeatTicks + TAKEOVER_LATENCY_FACTOR * voteTicks)
  if (phase.handoff.sentAt > 0 && state.tick - phase.handoff.sentAt > ticksMax) abandonHandoff(step, phase)
}

/** A handoff would move a busy leader's work to a node whose code is less optimized, and whose caches are cold. */
function extendIfBusy(step: Step, phase: Leading): boolean {
  const { state, options } = step
  const { busyMs } = phase
  phase.busyMs = 0
  if (busyMs < BUSY_MS_PER_TICK * options.rotateTicks || phase.extensions >= options.extensionsMax) return false
  // A silent member may be cut off from this node only, and could then catch up under another leader.
  if ([...phase.followers.values()].some(({ heardAt }) => isLongAgo(step, heardAt))) return false
  phase.extensions += 1
  phase.since = state.tick
  return true
}

/** A preparing follower would be a slow leader. A preparing leader may be in the middle of a deployment. */
function awaitsPreparation(step: Step, { followers, since }: Leading): boolean {
  if (step.state.tick - since >= PREPARING_INTERVALS_MAX * step.options.rotateTicks) return false
  return step.state.isPreparing || [...followers.values()].some((each) => each.isPreparing && isResponsive(step, each))
}

/**
 * A new leader serves no requests until it has caught up, which can take minutes for a large store. If catching up is
 * slow, we ask the most complete member to take over. We keep catching up in case that member does not.
 */
function handOffIfFarBehind(step: Step, phase: Leading): void {
  const { state, options } = step
  const isOverdue = phase.round * options.heartbeatTicks > options.suspectTicksMax
  if (!isOverdue || state.tick % options.heartbeatTicks !== 0) return
  // Every handoff interrupts our catching up. If several ballots have failed, the other member probably cannot lead.
  if (backoffFactor(step) > 1) return
  const lagOf = ({ complete }: { readonly complete: number }): number => (phase.reproposed?.slot ?? 1) - 1 - complete
  const ownLag = lagOf(state.marks)
  if (ownLag <= LAG_SLOTS_MAX) return
  const [best] = [...phase.followers]
    .filter(([id, follower]) => step.isMember(id) && isResponsive(step, follower) && follower.isDamaged !== true)
    .sort(([, a], [, b]) => b.complete - a.complete)
  // Each handoff must halve the lag. Otherwise two lagging members could keep interrupting each other.
  if (best !== undefined && 2 * lagOf(best[1]) < ownLag) step.send(best[0], { type: 'handoff', ballot: phase.ballot })
}

/**
 * Abandons the handoff because the successor has not responded, so this node remains the leader. If the successor did
 * start an election, its higher ballot still wins.
 */
export function abandonHandoff(step: Step, phase: Leading): void {
  if (phase.handoff === null) return
  // Mark the member as slow, so that it is not picked as the successor again for a while. The member's next vote
  // replaces the mark with a measured latency.
  const follower = phase.followers.get(phase.handoff.to)
  if (follower !== undefined) {
    follower.voteTicks = Number.POSITIVE_INFINITY
    follower.timedAt = step.state.tick
  }
  phase.handoff = null
  phase.since = step.state.tick
}

/**
 * Starts a handoff if there is a suitable successor. If `wanted` is given, only that member may take over. During a
 * handoff, the leader proposes nothing new, but a decree that is already in flight may still be chosen.
 */
export function beginHandoff(step: Step, phase: Leading, wanted?: NodeId): void {
  const to = pickSuccessor(step, phase, wanted)
  if (to === null) {
    if (wanted !== undefined) return
    phase.since = step.state.tick
    return
  }
  const { suspectTicksMin, suspectTicksMax } = step.options
  const patienceTicks = wanted === undefined ? suspectTicksMin : REQUESTED_HANDOFF_TIMEOUT_FACTOR * suspectTicksMax
  phase.handoff ??= { to, sentAt: 0, patienceTicks }
  continueHandoff(step, phase)
}

/** Tells the successor to take over, unless a slot is still in flight. */
export function continueHandoff(step: Step, phase: Leading): void {
  if (phase.handoff === null || phase.handoff.sentAt > 0 || phase.inFlight !== null) return
  phase.handoff.sentAt = step.state.tick
  step.send(phase.handoff.to, { type: 'handoff', ballot: phase.ballot })
}

/**
 * Picks the next member in round-robin order that is alive, caught up and quick to vote. If `wanted` is given, only
 * that member is considered. A member that has just come back online is a second choice, one that is still
 * compiling stored programs is the third, and one with a slow disk is the last resort. A damaged member is picked only
 * if this node is leaving the cluster.
 */
function pickSuccessor(step: Step, phase: Leading, wanted: NodeId | undefined): NodeId | null {
  const { state, options } = step
  const ids = phase.ruling.members.map((member) => member.id)
  const own = ids.indexOf(state.id)
  let returned: NodeId | null = null
  let preparing: NodeId | null = null
  let avoided: NodeId | null = null
  for (const id of [...ids.slice(own + 1), ...ids.slice(0, own)]) {
    const follower = phase.followers.get(id)
    if (follower === undefined || (wanted !== undefined && id !== wanted)) continue
    if (follower.isDamaged === true && !isLeaving(step, phase)) continue
    const isLive = isResponsive(step, follower) && follower.round > 0
    // Tolerate a higher vote latency if the successor was explicitly requested. Otherwise, a leader that is far from
    // all other members could never hand off, because they would all look slow.
    const ticksMax = wanted === undefined ? options.suspectTicksMin : options.suspectTicksMax
    // Ignore stale latency measurements. Members do not vote while the cluster is idle, so one slow vote could
    // otherwise disqualify a member forever.
    const isSlow = follower.voteTicks > ticksMax && !isLongAgo(step, follower.timedAt)
    if (!isLive || isSlow || follower.lag > LAG_SLOTS_MAX) continue
    if (state.avoided.includes(id)) avoided ??= id
    else if (follower.isPreparing === true) preparing ??= id
    else if (hasJustReturned(step, follower)) returned ??= id
    else return id
  }
  return returned ?? preparing ?? avoided
}

/** Whether the member has responded within the last heartbeat interval, plus a small tolerance. */
function isResponsive({ state, options }: Step, { heardAt }: Follower): boolean {
  return state.tick - heardAt <= options.heartbeatTicks + LATE_TICKS
}

/** Whether the member has been continuously up, or continuously down, for a long time. */
function isStable(step: Step, follower: Follower): boolean {
  return (isResponsive(step, follower) || isLongAgo(step, follower.heardAt)) && !hasJustReturned(step, follower)
}

function hasJustReturned(step: Step, { returnedAt }: Follower): boolean {
  return !isLongAgo(step, returnedAt)
}

function isLongAgo({ state, options }: Step, tick: number): boolean {
  return state.tick - tick >= ROTATION_PAUSE_FACTOR * options.suspectTicksMax
}
