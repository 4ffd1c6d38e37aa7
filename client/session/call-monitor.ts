import { LIMITS } from '../limits.ts'
import type { SessionCall } from './call.ts'
import type { Calls } from './calls.ts'
import type { Routes } from './routes.ts'
import type { Stream } from './stream.ts'

/**
 * Periodically checks pending calls for expired deadlines and silent servers. Invokes `onTimeout` when a deadline has
 * passed. Invokes `ask` to send a copy of a call to another server.
 */
export function createCallMonitor(
  calls: Calls,
  routes: Routes,
  onTimeout: (call: SessionCall) => void,
  ask: (call: SessionCall, stream: Stream) => void,
) {
  let timer: NodeJS.Timeout | undefined
  // All times are on the `performance.now()` clock.
  /** When the next check is due. */
  let dueMs = Number.POSITIVE_INFINITY
  /** When a call was last resent to a different server because the original server was silent. */
  let probedAtMs = Number.NEGATIVE_INFINITY
  /**
   * The time of the last probe to the preferred server. After a failover, probes test whether that server has
   * recovered.
   */
  let homeAtMs = Number.NEGATIVE_INFINITY
  /** The sequence number of the last probe to the preferred server. It identifies the response to that probe. */
  let homeNumber = 0
  let isClosed = false

  const scheduleCheck = (atMs: number, now: number): void => {
    clearTimeout(timer)
    dueMs = atMs
    timer = setTimeout(check, atMs - now)
  }

  const check = (): void => {
    timer = undefined
    const now = performance.now()
    for (const stream of routes.all) stream.checkActivity(now)
    let waiting: SessionCall | undefined
    // Waking an idle process is expensive, so sleep as long as possible. Sleeping for `silenceMs` is safe even if a new
    // call starts in the meantime, because it takes at least that long to declare the call's server silent.
    let nextMs = now + LIMITS.silenceMs
    for (const call of calls) {
      if (now >= call.deadlineMs) {
        onTimeout(call)
        continue
      }
      nextMs = Math.min(nextMs, call.deadlineMs)
      if (!call.isInFlight) continue
      nextMs = Math.min(nextMs, call.sentAtMs + LIMITS.silenceMs)
      if (waiting === undefined || isMoreUrgent(call, waiting, now)) waiting = call
    }
    if (waiting !== undefined) {
      probe(waiting, now)
      probeHome(waiting, now)
    }
    if (calls.size > 0 && !isClosed) scheduleCheck(Math.max(nextMs, now + LIMITS.sweepMs), now)
  }

  /**
   * Tests whether the preferred ("home") server has recovered after a failover, by sending it a copy of a pending call
   * at most once a second. If the server responds quickly, the client switches back to it.
   */
  const probeHome = (call: SessionCall, now: number): void => {
    const { home, leader } = routes
    if (home === undefined || home === leader || call.askedOn.includes(home) || now - homeAtMs < LIMITS.failbackMs)
      return
    homeAtMs = now
    ask(call, home)
    homeNumber = call.number
  }

  /**
   * If the call's server is unresponsive, sends a copy of the call to another server. Only the most urgent call is
   * resent, because a single call is enough to find a working server.
   */
  const probe = (call: SessionCall, now: number): void => {
    const silent = isSilent(call, now)
    if (!silent && now - call.sentAtMs < LIMITS.patienceMs + call.bytes / LIMITS.slowBytesPerMs) return
    if (now - probedAtMs < (silent ? LIMITS.probeMs : LIMITS.patienceMs)) return
    const { leader } = routes
    if (call.askedOn.includes(leader)) routes.failOverFrom(leader)
    const other = routes.nextUntried(call.askedOn)
    if (other === undefined) return
    probedAtMs = now
    ask(call, other)
  }

  return {
    /** Registers a new call's deadline. Checks continue as long as calls are pending. */
    begin(deadlineMs: number): void {
      if (isClosed || (timer !== undefined && deadlineMs >= dueMs)) return
      const now = performance.now()
      // Record any activity that occurred while the timer was stopped. Otherwise the next check would treat that
      // activity as recent, and a dead server would seem alive.
      if (timer === undefined) for (const stream of routes.all) stream.checkActivity(now)
      scheduleCheck(Math.min(now + LIMITS.silenceMs, deadlineMs), now)
    },

    /**
     * Whether the preferred server has recovered. Returns true if the given response answers the latest probe to that
     * server and arrived in time.
     */
    isBack(stream: Stream, number: number): boolean {
      if (stream !== routes.home || number !== homeNumber) return false
      return performance.now() - homeAtMs < LIMITS.silenceMs + stream.waitMs.value
    },

    close(): void {
      isClosed = true
      clearTimeout(timer)
    },
  }
}

/**
 * Whether `one` needs to be resent more urgently than `other`. A call to a silent server takes priority. In a tie, the
 * call that was sent first wins.
 */
export function isMoreUrgent(one: SessionCall, other: SessionCall, now: number): boolean {
  const isFirst = isSilent(one, now)
  if (isFirst !== isSilent(other, now)) return isFirst
  return one.sentAtMs < other.sentAtMs
}

/** Whether the response is overdue and no data has arrived recently from any server that the call is waiting on. */
export function isSilent(call: SessionCall, now: number): boolean {
  const waitedMs = now - call.sentAtMs
  const silenceMs = LIMITS.silenceMs + uploadGraceMs(call)
  if (waitedMs < silenceMs || hasRecentResponse(call, now)) return false
  // Allow for the usual response time of the slowest server, which may be far away.
  const usualMs = Math.max(...Array.from(call.askedOn, ({ waitMs }) => waitMs.value))
  return waitedMs >= silenceMs + usualMs
}

/**
 * Returns how much longer to wait before treating a server as silent. Large requests need this grace period because
 * servers report upload progress only twice a second.
 */
function uploadGraceMs({ bytes }: SessionCall): number {
  return bytes < LIMITS.largeBytes ? 0 : LIMITS.takingInMs
}

/** Whether any server that the call is waiting on has sent data recently. */
export function hasRecentResponse(call: SessionCall, now: number): boolean {
  const heardMs = LIMITS.heardMs + uploadGraceMs(call)
  for (const { heardAtMs } of call.askedOn) if (now - heardAtMs < heardMs) return true
  return false
}
