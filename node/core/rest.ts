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
  if (phase.type === 'leading') {
    return isQuiet(state, phase, options, rules) ? options.heartbeatTicks - (tick % options.heartbeatTicks) : 1
  }
  if (phase.type !== 'follower') return 1
  // Not until the election: a host that wakes up late cannot tell whether the leader was silent, or the whole machine stood still.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return Math.max(1, Math.min(overdueAt, state.electionAt) - tick)
}

/** Whether a leader has nothing in progress, and keeps its majority at least until the next heartbeat. */
function isQuiet({ id, tick }: Readonly<State>, phase: Leading, options: CoreOptions, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  const since = tick + options.heartbeatTicks - options.suspectTicksMax
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
