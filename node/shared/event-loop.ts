import type { WorkClock } from '../../proto/util/time-budget.ts'
import { later, setImmediate } from '../../proto/util/timers.ts'

/** Scheduling and time for code that also runs in the simulator, where time is simulated. */
export interface EventLoop {
  /** Calls `run` in a later event loop turn, after other pending work. */
  soon(run: () => void): void
  /** Calls `run` once after `ms`. Returns a function that cancels the call. */
  later(ms: number, run: () => void): () => void
  /** Returns the current monotonic time in milliseconds. */
  nowMs(): number
  /** The clock used to measure how long work takes. Defaults to `performance.now`. */
  readonly workClock?: WorkClock
}

export const EVENT_LOOP: EventLoop = {
  soon: (run) => void setImmediate(run),
  later: (ms, run) => later(run, ms),
  nowMs: () => performance.now(),
}

export function after(ms: number, { later }: EventLoop = EVENT_LOOP): Promise<void> {
  return new Promise((resolve) => {
    later(ms, resolve)
  })
}

/** The pause after reading a snapshot or backup chunk, as a multiple of the read time. */
const CHUNK_PAUSE_FACTOR = 5
/** The maximum pause between chunks. After a longer pause, the receiver might give up and switch to another node. */
const CHUNK_PAUSE_MS_MAX = 250

/**
 * Returns how long to pause between the chunks of a snapshot or backup, so that the node has time to serve clients.
 * `tookMs` is the time spent reading the last chunk.
 */
export function restMs(tookMs: number): number {
  return Math.min(CHUNK_PAUSE_MS_MAX, CHUNK_PAUSE_FACTOR * tookMs)
}
