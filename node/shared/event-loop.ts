import type { WorkClock } from '../../proto/util/time-budget.ts'
import { later, setImmediate } from '../../proto/util/timers.ts'

/** What code knows of its process if the simulator runs it, too. There, time is simulated. */
export interface EventLoop {
  /** Calls `run` in a later turn, after other waiting work. */
  soon(run: () => void): void
  /** Calls `run` once after this time. Returns a function that prevents it. */
  later(ms: number, run: () => void): () => void
  /** Monotonic time, ms. */
  nowMs(): number
  /** Measures how long work takes. Default: the clock of the process. */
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

/** Between two pieces of its data, a node rests for this many times the time that it took to read one, */
const REST_FACTOR = 5
/** but not for longer, because the reader would turn to another node. */
const REST_MS_MAX = 250

/** How long a node rests after reading a piece of its data, so that clients hardly notice. Times in ms. */
export function restMs(tookMs: number): number {
  return Math.min(REST_MS_MAX, REST_FACTOR * tookMs)
}
