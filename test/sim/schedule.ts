import { nextTick } from '../../proto/util/timers.ts'
import { Failure } from './failure.ts'

/** Guards against infinite loops: a simulation fails if it exceeds this number of events. */
const EVENTS_MAX = 5_000_000

/** A queue of events ordered by time. Simultaneous events run in the order in which they were scheduled. */
export class Schedule {
  /** The simulated time, in ms since the simulation started. */
  now = 0
  /** Number of events that have happened. */
  count = 0
  #sequence = 0
  /** A binary heap. */
  readonly #heap: ScheduledEvent[] = []

  /** Calls `run` after `delayMs` of simulated time. */
  after(delayMs: number, run: () => void): void {
    const planned = { at: this.now + Math.max(0, delayMs), sequence: this.#sequence++, run }
    const heap = this.#heap
    let index = heap.length
    heap.push(planned)
    while (index > 0) {
      const parent = (index - 1) >> 1
      const above = heap[parent] as ScheduledEvent
      if (!isBefore(planned, above)) break
      heap[index] = above
      index = parent
    }
    heap[index] = planned
  }

  /** Polls `condition` every millisecond, and calls `then` once it returns true or `msMax` has passed. */
  pollUntil(condition: () => boolean, msMax: number, then: () => void): void {
    const endMs = this.now + msMax
    const look = (): void => {
      if (condition() || this.now >= endMs) then()
      else this.after(1, look)
    }
    look()
  }

  /**
   * Processes events until the simulated time reaches `untilMs`. Stops early if `isDone` returns true. Pending promise
   * callbacks run before each event, so awaiting a promise takes no simulated time and the order is deterministic.
   */
  async run(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    await drainMicrotasks()
    while (!isDone()) {
      const next = this.#heap[0]
      if (next === undefined || next.at > untilMs) break
      this.#takeFirst()
      this.now = next.at
      this.count += 1
      if (this.count > EVENTS_MAX) throw new Failure('liveness', `the run exceeded ${EVENTS_MAX} events`)
      next.run()
      await drainMicrotasks()
    }
    if (!isDone()) this.now = Math.max(this.now, untilMs)
  }

  #takeFirst(): void {
    const heap = this.#heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let index = 0
    for (;;) {
      let child = 2 * index + 1
      if (child >= heap.length) break
      const right = heap[child + 1]
      if (right !== undefined && isBefore(right, heap[child] as ScheduledEvent)) child += 1
      const below = heap[child] as ScheduledEvent
      if (!isBefore(below, last)) break
      heap[index] = below
      index = child
    }
    heap[index] = last
  }
}

/** Resolves once the microtask queue has drained. */
function drainMicrotasks(): Promise<void> {
  return new Promise(nextTick)
}

interface ScheduledEvent {
  readonly at: number
  readonly sequence: number
  readonly run: () => void
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.at < b.at || (a.at === b.at && a.sequence < b.sequence)
}
