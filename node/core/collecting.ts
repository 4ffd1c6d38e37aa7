import { awaySince } from './absence.ts'
import { raiseFloor } from './merging.ts'
import type { CoreOptions } from './options.ts'
import { LAG_SLOTS_MAX } from './rotation.ts'
import type { Follower, Leading, State } from './state.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/** Ticks between two attempts of an idle node to drop more tombstones. */
const IDLE_TICKS = 100

/**
 * Computes the `State.collectable` value that a leader sends to its followers. Safety does not depend on this value,
 * because a node that needs tombstones its source has dropped fetches a whole snapshot instead. The value only saves
 * slightly lagging nodes from having to do that.
 */
export function collectableNow(step: Step, phase: Leading): number {
  const { state, options } = step
  let collectable = Math.min(state.durableComplete, state.collectMax)
  for (const [id, follower] of phase.followers) {
    const since = awaySince(state, options, id, follower)
    if (since !== null) state.absentSince.set(id, since)
    // Older versions would fetch an incremental snapshot even if the source has dropped tombstones that they need. Once
    // `collectable` is above 0, all members are known to support floors.
    if (state.collectable === 0 && !state.collectors.has(id)) {
      collectable = 0
      continue
    }
    if (since !== null && state.tick - since > options.absentTicks) continue
    const { complete } = follower
    collectable = Math.min(collectable, complete)
  }
  state.collectable = Math.max(state.collectable, collectable)
  return state.collectable
}

/**
 * Raises the floor on an idle node, so that the latest tombstones can be dropped. Under load, the floor rises as part
 * of other writes.
 */
export function tickCollecting(step: Step): void {
  const { state } = step
  if (state.tick % IDLE_TICKS !== 0 || state.accepted === null) return
  if (state.marks.complete >= state.accepted.slot) raiseFloor(step)
}

/** A member that forces the other members to keep tombstones they do not need. */
export interface CollectingDelay {
  readonly member: NodeId
  /**
   * `outdated` means that the member's version does not support floors, so no tombstones may be dropped until it is
   * upgraded.
   */
  readonly why: 'away' | 'behind' | 'outdated'
  /** Number of slots that the member is missing; null if it has not reported its progress yet. */
  readonly slots: number | null
  /** How long the member has been unreachable, in ticks; null if it is reachable. */
  readonly awayTicks: number | null
  /**
   * The maximum remaining time that the other members will wait, in ticks. Null if they wait until this member returns
   * or catches up.
   */
  readonly leftTicks: number | null
}

/**
 * The member that delays the dropping of tombstones most, as far as this node knows. Null if there is none or this node
 * does not lead.
 */
export function collectingDelay(state: Readonly<State>, options: CoreOptions): CollectingDelay | null {
  if (state.phase.type !== 'leading') return null
  const delays = [...state.phase.followers].flatMap(([id, follower]) => delayBy(state, options, id, follower) ?? [])
  const lacking = ({ why, slots }: CollectingDelay): number =>
    why === 'outdated' ? Number.POSITIVE_INFINITY : (slots ?? Number.MAX_SAFE_INTEGER)
  return delays.reduce<CollectingDelay | null>(
    (most, delay) => (most === null || lacking(delay) > lacking(most) ? delay : most),
    null,
  )
}

function delayBy(state: Readonly<State>, options: CoreOptions, id: NodeId, follower: Follower): CollectingDelay | null {
  const { complete, lag } = follower
  const isUnknown = state.collectable === 0 && !state.collectors.has(id)
  const slots = complete < 0 ? null : Math.max(0, state.durableComplete - complete)
  const since = awaySince(state, options, id, follower)
  if (since !== null) {
    const awayTicks = state.tick - since
    // The member's software version is unknown until it responds again.
    if (isUnknown) return { member: id, why: 'away', slots, awayTicks, leftTicks: null }
    const leftTicks = options.absentTicks - awayTicks
    return leftTicks < 0 ? null : { member: id, why: 'away', slots, awayTicks, leftTicks }
  }
  // The member has not responded in this ballot yet.
  if (slots === null) return null
  const present = { member: id, slots, awayTicks: null, leftTicks: null }
  if (isUnknown) return { ...present, why: 'outdated' }
  return lag > LAG_SLOTS_MAX ? { ...present, why: 'behind' } : null
}
