import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'

/** A heartbeat is overdue when it is this many ticks late. */
const OVERDUE_TICKS = 2

/**
 * Returns how many ticks (at least 1) the host may sleep before the core next needs a timely tick. The ticks in between
 * cannot detect a failure, and nothing is waiting for them. The host may therefore deliver them late and in a batch, as
 * long as it does so before any other event.
 */
export function restTicks(state: Readonly<State>, options: CoreOptions, rules: Rules): number {
  const { phase, tick } = state
  if (state.sync !== null || state.marks.complete < state.knownChosen) return 1
  // Do not batch ticks while a write is pending. Otherwise time spent blocked on the disk could be mistaken for peer
  // silence.
  if (state.durableToken < state.token) return 1
  if (phase.type === 'leading') {
    const heartbeatAt = tick - (tick % options.heartbeatTicks) + options.heartbeatTicks
    if (!isQuiet(state, phase, heartbeatAt - options.suspectTicksMax, rules)) return 1
    const rotateAt = options.rotateTicks > 0 ? phase.since + options.rotateTicks : heartbeatAt
    return Math.max(1, Math.min(heartbeatAt, rotateAt) - tick)
  }
  if (phase.type !== 'follower') return 1
  // Wake up as soon as a heartbeat is overdue, instead of sleeping until the election timeout. A host that wakes up
  // late cannot tell whether the leader was silent or its own machine was paused.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return state.electionAt > overdueAt + 1 ? Math.max(1, overdueAt - tick) : 1
}

/** Whether the leader has nothing in progress, and has been in contact with a majority at or after tick `since`. */
function isQuiet({ id }: Readonly<State>, phase: Leading, since: number, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
