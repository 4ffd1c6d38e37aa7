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
 * The value of `State.collectable` that a leader sends to its followers. Safety does not depend on it, since a node
 * below its source's floor takes a whole snapshot. It only spares slightly lagging nodes from that snapshot.
 */
export function collectableNow(step: Step, phase: Leading): number {
  const { state, options } = step
  let collectable = Math.min(state.durableComplete, state.collectMax)
  for (const [id, follower] of phase.followers) {
    const since = awaySince(state, options, id, follower)
    if (since !== null) state.absentSince.set(id, since)
    // Older software would take an ordinary snapshot even below the floor. Once `collectable` is above 0, all members
    // are known to support floors.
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

/** Under load, the floor rises with other writes. This raises it for the latest deletes when the load has ended. */
export function tickCollecting(step: Step): void {
  const { state } = step
  if (state.tick % IDLE_TICKS !== 0 || state.accepted === null) return
  if (state.marks.complete >= state.accepted.slot) raiseFloor(step)
}

/** A member that forces the other members to keep tombstones they do not need. */
export interface CollectingDelay {
  readonly member: NodeId
  /** `outdated`: its software does not support floors, so nothing may be dropped before it is updated. */
  readonly why: 'away' | 'behind' | 'outdated'
  /** Number of slots that it lacks; null if it has not reported that yet. */
  readonly slots: number | null
  /** Time since it disappeared, ticks; null if it is present. */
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
