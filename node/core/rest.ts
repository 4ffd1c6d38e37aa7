import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'

/** If a heartbeat is this many ticks late, the follower stops deferring ticks. See `restTicks`. */
const OVERDUE_TICKS = 2

/**
 * Returns the number of ticks until the core next has work to do. The result is at least 1.
 *
 * To save wakeups, the host may defer these ticks and deliver them in one batch. It must deliver them before any other
 * event.
 */
export function restTicks(state: Readonly<State>, options: CoreOptions, rules: Rules): number {
  const { phase, tick } = state
  if (state.sync !== null || state.marks.complete < state.knownChosen) return 1
  // A slow disk can stall the whole process. Deferred ticks would still be delivered after the stall, and the core
  // would blame its peers for the silence. So do not defer ticks while a write is pending.
  if (state.durableToken < state.token) return 1
  if (phase.type === 'leading') {
    const heartbeatAt = tick - (tick % options.heartbeatTicks) + options.heartbeatTicks
    if (!isIdle(state, phase, heartbeatAt - options.suspectTicksMax, rules)) return 1
    const rotateAt = options.rotateTicks > 0 ? phase.since + options.rotateTicks : heartbeatAt
    return Math.max(1, Math.min(heartbeatAt, rotateAt) - tick)
  }
  if (phase.type !== 'follower') return 1
  // Deferred ticks count even if this machine was paused. If we deferred them all the way to the election timeout, our
  // own pause could look like a dead leader. So defer them only until the next heartbeat is overdue.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return state.electionAt > overdueAt + 1 ? Math.max(1, overdueAt - tick) : 1
}

/** Whether the leader has nothing in progress and has recently heard from a majority (at tick `since` or later). */
function isIdle({ id }: Readonly<State>, phase: Leading, since: number, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
