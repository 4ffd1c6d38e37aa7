import type { CoreOptions } from './options.ts'
import type { Rules } from './rules.ts'
import type { Leading, State } from './state.ts'

/** An idle follower wakes up when the leader's heartbeat is this many ticks late. See `restTicks`. */
const OVERDUE_TICKS = 2

/**
 * Returns the number of ticks until the core next has work to do, at least 1.
 *
 * To save wakeups, the host may sleep for that long. When it wakes, it must deliver the deferred ticks before any other
 * event. `deferredWrites` is the number of write batches that the host has not started to persist.
 */
export function restTicks(state: Readonly<State>, options: CoreOptions, rules: Rules, deferredWrites: number): number {
  const { phase, tick } = state
  if (state.sync !== null || state.marks.complete < state.knownChosen) return 1
  // Do not sleep during a write, because a slow disk can stall the whole process. The host would mistake the stall for
  // sleep and deliver the missed ticks instead of dropping them. Healthy peers could then appear to have timed out.
  if (state.durableToken + deferredWrites < state.token) return 1
  if (phase.type === 'leading') {
    const heartbeatAt = tick - (tick % options.heartbeatTicks) + options.heartbeatTicks
    if (!isIdle(state, phase, heartbeatAt - options.suspectTicksMax, rules)) return 1
    const rotateAt = options.rotateTicks > 0 ? phase.since + options.rotateTicks : heartbeatAt
    return Math.max(1, Math.min(heartbeatAt, rotateAt) - tick)
  }
  if (phase.type !== 'follower') return 1
  // Wake up as soon as the next heartbeat is overdue. The whole planned sleep counts toward the election timeout, even
  // if our process stalls and cannot receive heartbeats. With a longer sleep, such a stall could make us suspect a
  // healthy leader.
  const overdueAt = state.leaderHeardAt + options.heartbeatTicks + OVERDUE_TICKS
  return state.electionAt > overdueAt + 1 ? Math.max(1, overdueAt - tick) : 1
}

/** Whether the leader has no work in progress and has heard from a majority at or after tick `since`. */
function isIdle({ id }: Readonly<State>, phase: Leading, since: number, rules: Rules): boolean {
  if (phase.stage !== 'established' || phase.inFlight !== null || phase.handoff !== null || phase.wantsRound)
    return false
  if (phase.requested !== null || phase.ruling.change !== undefined) return false
  return rules.isQuorum(phase.ruling, (member) => {
    const follower = phase.followers.get(member)
    return member === id || (follower !== undefined && follower.heardAt >= since)
  })
}
