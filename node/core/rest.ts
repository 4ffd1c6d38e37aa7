import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'

/** The grace period for a heartbeat. A sleeping follower wakes up this many ticks after the heartbeat was expected. */
const OVERDUE_TICKS = 2

/**
 * Returns how many ticks the host may sleep before the core has work to do, such as failure detection. The result is at
 * least 1. On waking, the host may deliver all the missed ticks at once. It must deliver them before it delivers any
 * other event.
 */
export function restTicks(state: Readonly<State>, options: CoreOptions, rules: Rules): number {
  const { phase, tick } = state
  if (state.sync !== null || state.marks.complete < state.knownChosen) return 1
  // Do not sleep while a write is pending, because a slow disk can stall the whole process. The host would then deliver
  // all the missed ticks together, and the core could wrongly conclude that its peers had been silent.
  if (state.durableToken < state.token) return 1
  if (phase.type === 'leading') {
    const heartbeatAt = tick - (tick % options.heartbeatTicks) + options.heartbeatTicks
    if (!isIdle(state, phase, heartbeatAt - options.suspectTicksMax, rules)) return 1
    const rotateAt = options.rotateTicks > 0 ? phase.since + options.rotateTicks : heartbeatAt
    return Math.max(1, Math.min(heartbeatAt, rotateAt) - tick)
  }
  if (phase.type !== 'follower') return 1
  // Wake up as soon as a heartbeat is overdue, instead of sleeping until the election timeout. A sleeping node does not
  // notice if its own machine is paused, so it could mistake such a pause for the leader's silence.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return state.electionAt > overdueAt + 1 ? Math.max(1, overdueAt - tick) : 1
}

/** Whether the leader has nothing in progress, and has been in contact with a majority at or after tick `since`. */
function isIdle({ id }: Readonly<State>, phase: Leading, since: number, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
