import { awaySince } from './absence.ts'
import type { Body } from './messages.ts'
import type { Follower, Leading } from './state.ts'
import type { Step } from './step.ts'
import {
  type Config,
  isMemberOf,
  type Member,
  type MemberChange,
  membersAndLearner,
  type NodeId,
  type Removal,
} from './types.ts'

/**
 * Maximum number of removed members listed in a configuration. The list is kept short because every decree contains it.
 */
const REMOVALS_MAX = 8

/**
 * The timeout for an unresponsive joining node, as a multiple of `suspectTicksMax`. On timeout, we cancel the join so
 * that it does not block other membership changes.
 */
const LEARNER_TIMEOUT_FACTOR = 200

/**
 * Returns a configuration that records `change` as pending, or cancels the pending change if `change` is null. Members
 * are added or removed later, by `nextConfig`.
 */
export function withChange(config: Config, change: MemberChange | null): Config {
  const { change: _, ...rest } = config
  const version = config.version + 1
  return change === null ? { ...rest, version } : { ...rest, version, change }
}

/** Returns a configuration in which member `id` has the given address. */
export function withAddress(config: Config, id: NodeId, address: string): Config {
  const moved = (member: Member): Member => (member.id === id ? { id, address } : member)
  return { ...config, version: config.version + 1, members: config.members.map(moved) }
}

/** Returns the configuration that results from adding the joining node to the members. */
function withAdded(config: Config, { add, remove, timeMs }: MemberChange): Config {
  const members = add === null ? config.members : [...config.members, add].sort((a, b) => (a.id < b.id ? -1 : 1))
  return { ...withChange(config, remove === null ? null : { add: null, remove, timeMs }), members }
}

/** Returns the configuration that results from removing the departing member. */
function withoutRemoved(config: Config, { add, remove, timeMs }: MemberChange): Config {
  const members = config.members.filter(({ id }) => id !== remove)
  const removal: readonly Removal[] = config.members
    .filter(({ id }) => id === remove)
    .map((member) => ({ ...member, timeMs }))
  const removed = [...removal, ...(config.removed ?? [])].slice(0, REMOVALS_MAX)
  return { ...withChange(config, add === null ? null : { add, remove: null, timeMs }), members, removed }
}

/**
 * Returns the configuration that the decree for `slot` should introduce, or null if there is nothing to change yet.
 *
 * We add or remove one member at a time, so that the old and new majorities always overlap. We also wait for a majority
 * of the new configuration to catch up. Otherwise, after several changes, an entire majority could be missing an old
 * decree.
 */
export function nextConfig(step: Step, phase: Leading, slot: number): Config | null {
  const { ruling, requested } = phase
  if (requested !== null) return requested.version === ruling.version + 1 ? requested : null
  const { change } = ruling
  if (change === undefined) return null
  const { add, remove } = change
  if (add !== null && hasLearnerTimedOut(step, phase, add.id)) return withChange(ruling, null)
  if (add !== null && !step.rules.hasEnough(knownComplete(step, phase, add.id), slot)) return null
  // Choose the order of the two steps in a replacement. If the old member is unreachable, remove it first, because it
  // does not contribute to a majority anyway. Otherwise add the new member first, so that the cluster can tolerate a
  // node failure throughout.
  const isLeavingFirst = add === null || (remove !== null && !isReachable(step, phase, remove))
  // A leader does not remove itself. It hands off leadership, and its successor continues the change.
  if (isLeavingFirst && remove === step.state.id) return null
  const half = isLeavingFirst ? withoutRemoved(ruling, change) : withAdded(ruling, change)
  const next = step.rules.replacesAtOnce() && half.change !== undefined ? completeReplacement(half, half.change) : half
  return canTakeEffect(step, phase, next, slot) ? next : null
}

function hasLearnerTimedOut({ state, options }: Step, phase: Leading, id: NodeId): boolean {
  const follower = phase.followers.get(id)
  const since = follower === undefined ? null : awaySince(state, options, id, follower)
  return since !== null && state.tick - since > LEARNER_TIMEOUT_FACTOR * options.suspectTicksMax
}

function completeReplacement(half: Config, change: MemberChange): Config {
  const { members, removed = [] } = change.add === null ? withoutRemoved(half, change) : withAdded(half, change)
  const { change: _, ...rest } = half
  return { ...rest, members, removed }
}

function canTakeEffect(step: Step, phase: Leading, next: Config, slot: number): boolean {
  const { rules } = step
  const areComplete = rules.isQuorum(next, (id) => rules.hasEnough(knownComplete(step, phase, id), slot))
  return areComplete && rules.isQuorum(next, (id) => hasResponded(step, phase, id))
}

/**
 * Whether a node is reachable and has answered a heartbeat since the current configuration took effect. Reachability
 * alone is not enough, because a member that has just failed still looks reachable. If we mistook that member for a
 * live one, we could switch to a configuration with no live majority.
 */
function hasResponded(step: Step, phase: Leading, id: NodeId): boolean {
  if (id === step.state.id) return true
  return isReachable(step, phase, id) && (phase.followers.get(id)?.round ?? 0) > phase.rulingSince
}

/** Whether the leader has recently been in contact with a majority of the members in `config`. */
export function hasMajority(step: Step, phase: Leading, config: Config): boolean {
  return step.rules.isQuorum(config, (id) => isReachable(step, phase, id))
}

function isReachable({ state, options }: Step, phase: Leading, id: NodeId): boolean {
  if (id === state.id) return true
  const follower = phase.followers.get(id)
  return follower !== undefined && state.tick - follower.heardAt <= options.suspectTicksMax
}

/** Returns how far a node is known to have caught up. It has durably applied every decree up to the returned slot. */
function knownComplete({ state }: Step, phase: Leading, id: NodeId): number {
  if (id === state.id) return state.durableComplete
  const follower = phase.followers.get(id)
  if (follower === undefined) return -1
  const { complete, votedFrom, votedTo } = follower
  // Under load, the follower's reported progress (`complete`) is often out of date, so we also use its recent votes. A
  // vote for slot n proves that the follower has applied slot n - 1. We count these applied slots only if there is no
  // gap between them and `complete`.
  return complete >= votedFrom - 2 ? Math.max(complete, votedTo - 1) : complete
}

/** Whether the leader must propose a decree to advance a membership change, even with no client requests waiting. */
export function wantsDecree(step: Step, phase: Leading): boolean {
  // Propose an extra decree after each change, so that a removed member can shut down. Until a decree is chosen under
  // the new configuration, an election might still need that member's vote.
  return step.state.settledVersion < phase.ruling.version || nextConfig(step, phase, phase.chosen + 1) !== null
}

/** Whether this leader is no longer a member, or is to be removed next. */
export function isLeaving({ state }: Step, { ruling }: Leading): boolean {
  if (!isMemberOf(ruling, state.id)) return true
  return ruling.change?.remove === state.id && ruling.change.add === null
}

/** Adopts a chosen configuration if it is newer than the current one. */
export function learnConfig(step: Step, config: Config): void {
  const { state } = step
  if (config.version <= state.config.version) return
  state.config = config
  if (state.phase.type === 'leading') updateFollowers(step, state.phase)
}

/**
 * Updates the leader's follower list. A newly chosen configuration may not be in effect yet, so the list covers both
 * the old and new configurations.
 */
export function updateFollowers({ state }: Step, phase: Leading): void {
  const needed = new Set([...membersAndLearner(phase.ruling), ...membersAndLearner(state.config)].map(({ id }) => id))
  needed.delete(state.id)
  for (const id of phase.followers.keys()) if (!needed.has(id)) phase.followers.delete(id)
  for (const id of needed) if (!phase.followers.has(id)) phase.followers.set(id, newFollower(state.tick))
}

function newFollower(tick: number): Follower {
  return {
    heardAt: tick,
    returnedAt: Number.NEGATIVE_INFINITY,
    round: 0,
    complete: -1,
    resendAt: 0,
    lag: 0,
    voteTicks: 0,
    timedAt: tick,
    votedFrom: 0,
    votedTo: -1,
    configVersion: 0,
  }
}

/**
 * Sends the configuration to a node whose copy may be outdated.
 *
 * A node shuts down when it learns of its removal. So we do not notify a removed node while an election might still
 * need its vote.
 */
export function sendConfig(step: Step, to: NodeId): void {
  const { config, settledVersion } = step.state
  const isIncluded = membersAndLearner(config).some(({ id }) => id === to)
  if (isIncluded || step.rules.mayDismiss(config, settledVersion)) step.send(to, { type: 'config', config })
}

/**
 * Sends this node's configuration to all members. Any member with a newer configuration replies with its own. This is
 * how a removed node learns of its removal.
 */
export function shareConfig(step: Step): void {
  step.broadcast({ type: 'config', config: step.state.config })
}

export function onConfig(step: Step, from: NodeId, { config }: Body<'config'>): void {
  const { state } = step
  if (config.version > state.config.version) {
    learnConfig(step, config)
    step.persist({ type: 'formed', config })
  }
  const isOwnLater = config.version < state.config.version
  if (isOwnLater || !membersAndLearner(config).some(({ id }) => id === from)) sendConfig(step, from)
  if (!isOwnLater && !membersAndLearner(config).some(({ id }) => id === state.id))
    step.notice({ type: 'removed', config })
}
