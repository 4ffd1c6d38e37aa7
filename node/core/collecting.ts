import { awaySince } from './absence.ts'
import { raiseFloor } from './merging.ts'
import type { CoreOptions } from './options.ts'
import { LAG_SLOTS_MAX } from './rotation.ts'
import type { Follower, Leading, State } from './state.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/** How often an idle node tries to drop more tombstones, in ticks. */
const IDLE_TICKS = 100

/**
 * Computes the slot up to which tombstones may be dropped. The leader sends this slot to its followers.
 *
 * A lagging node needs tombstones to catch up incrementally. Without them it must fetch a full snapshot, so dropping
 * them too early is expensive but safe.
 */
export function updateCollectable(step: Step, phase: Leading): number {
  const { state, options } = step
  let collectable = Math.min(state.durableComplete, state.collectMax)
  for (const [id, follower] of phase.followers) {
    const since = awaySince(state, options, id, follower)
    if (since !== null) state.absentSince.set(id, since)
    if (since !== null && state.tick - since > options.absentTicks) continue
    const { complete } = follower
    collectable = Math.min(collectable, complete)
  }
  state.collectable = Math.max(state.collectable, collectable)
  return state.collectable
}

/**
 * Lets an idle node continue to drop tombstones. A busy node drops them as it persists its progress, but an idle node
 * makes no progress and needs this periodic check instead.
 */
export function tickCollecting(step: Step): void {
  const { state } = step
  if (state.tick % IDLE_TICKS !== 0 || state.accepted === null) return
  if (state.marks.complete >= state.accepted.slot) raiseFloor(step)
}

/** Describes a member that is holding back tombstone removal, because it may still need the tombstones to catch up. */
export interface CollectingDelay {
  readonly member: NodeId
  /** The reason for the delay: the member is unreachable (`away`) or lagging (`behind`). */
  readonly why: 'away' | 'behind'
  /** Number of slots that the member is missing; null if it has not reported its progress yet. */
  readonly slots: number | null
  /** How long the member has been unreachable, in ticks; null if it is reachable. */
  readonly awayTicks: number | null
  /**
   * Ticks left until the cluster gives up waiting for this member and drops the tombstones anyway. Null if the member
   * is reachable.
   */
  readonly leftTicks: number | null
}

/**
 * Returns the member that holds back tombstone removal the most. Returns null if no member does, or if this node is not
 * the leader.
 */
export function collectingDelay(state: Readonly<State>, options: CoreOptions): CollectingDelay | null {
  if (state.phase.type !== 'leading') return null
  const delays = [...state.phase.followers].flatMap(
    ([id, follower]) => delayCausedBy(state, options, id, follower) ?? [],
  )
  const lacking = ({ slots }: CollectingDelay): number => slots ?? Number.MAX_SAFE_INTEGER
  return delays.reduce<CollectingDelay | null>(
    (most, delay) => (most === null || lacking(delay) > lacking(most) ? delay : most),
    null,
  )
}

function delayCausedBy(
  state: Readonly<State>,
  options: CoreOptions,
  id: NodeId,
  follower: Follower,
): CollectingDelay | null {
  const { complete, lag } = follower
  const slots = complete < 0 ? null : Math.max(0, state.durableComplete - complete)
  const since = awaySince(state, options, id, follower)
  if (since !== null) {
    const awayTicks = state.tick - since
    const leftTicks = options.absentTicks - awayTicks
    return leftTicks < 0 ? null : { member: id, why: 'away', slots, awayTicks, leftTicks }
  }
  // The member has not responded in this ballot yet.
  if (slots === null) return null
  return lag > LAG_SLOTS_MAX ? { member: id, why: 'behind', slots, awayTicks: null, leftTicks: null } : null
}
