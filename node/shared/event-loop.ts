import { WORK_CLOCK, type WorkClock } from '../../proto/util/time-budget.ts'
import { later, setImmediate } from '../../proto/util/timers.ts'

/** Scheduling and time for code that also runs in the simulator, where time is simulated. */
export interface EventLoop {
  /** Calls `run` in a later event loop turn, after other pending work. */
  soon(run: () => void): void
  /** Calls `run` once after `ms`. Returns a function that cancels the call. */
  later(ms: number, run: () => void): () => void
  /** Returns the current monotonic time in milliseconds. */
  nowMs(): number
  /** The clock used to measure how long work takes. A test that fakes `nowMs` must fake this clock too. */
  readonly workClock: WorkClock
}

export const EVENT_LOOP: EventLoop = {
  soon: (run) => void setImmediate(run),
  later: (ms, run) => later(run, ms),
  nowMs: () => performance.now(),
  workClock: WORK_CLOCK,
}

export function after(ms: number, { later }: EventLoop = EVENT_LOOP): Promise<void> {
  return new Promise((resolve) => {
    later(ms, resolve)
  })
}

/** Waits for the time that a `Pacer` has returned. If that is 0, waits only for the next turn of the event loop. */
export function rest(ms: number, loop: EventLoop = EVENT_LOOP): Promise<void> {
  return ms === 0 ? new Promise((resolve) => loop.soon(resolve)) : after(ms, loop)
}
