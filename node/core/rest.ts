import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'

/** A heartbeat is overdue after so many ticks more than usual. */
const OVERDUE_TICKS = 2

/**
 * The number of the next tick that must come on time, from 1. Those before it notice no failure, and nobody waits for them. So they may
 * come late and together, as long as they come before the next other event.
 */
export function restTicks(state: Readonly<State>, options: CoreOptions, rules: Rules): number {
  const { phase, tick } = state
  if (state.sync !== null || state.marks.complete < state.knownChosen) return 1
  // A disk that blocks the process must not count as the silence of others.
  if (state.durableToken < state.token) return 1
  if (phase.type === 'leading') {
    const heartbeatAt = tick - (tick % options.heartbeatTicks) + options.heartbeatTicks
    if (!isQuiet(state, phase, heartbeatAt - options.suspectTicksMax, rules)) return 1
    const rotateAt = options.rotateTicks > 0 ? phase.since + options.rotateTicks : heartbeatAt
    return Math.max(1, Math.min(heartbeatAt, rotateAt) - tick)
  }
  if (phase.type !== 'follower') return 1
  // Not until the election: a host that wakes up late cannot tell whether the leader was silent, or the whole machine stood still.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return state.electionAt > overdueAt + 1 ? Math.max(1, overdueAt - tick) : 1
}

/** Whether a leader has nothing in progress, and has heard a majority at the tick `since` or later. */
function isQuiet({ id }: Readonly<State>, phase: Leading, since: number, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
