import { Alarm } from '../../proto/util/timers.ts'
import { TICK_MS } from '../shared/tick.ts'

/** What a ticker drives. */
export interface Ticked {
  tick(): void
  /** See `Engine.restTicks`. */
  restTicks(): number
}

type Clock = Pick<Alarm, 'nowMs' | 'set' | 'clear'>

/** Timers count whole milliseconds, so they may fire this much too early. */
const EARLY_MS = 1

/**
 * Gives a tick for each `TICK_MS`. Waking a process takes more processor time than a tick, so ticks that nobody waits for come
 * together: before the next event, or with the first one that must be on time.
 *
 * In a busy process the timer fires a little late each time, and one tick more makes up for that. Otherwise, suspecting a leader would
 * take longer the busier the node is. After a longer stall of the event loop, the missed ticks are dropped, so that the messages that
 * arrived meanwhile are processed before the node suspects the leader.
 */
export class Ticker {
  readonly #ticked: Ticked
  readonly #alarm: Clock
  /** The time of the latest tick, by the alarm's clock. */
  #tickedAtMs: number
  /** The number of the next tick that must be on time, from 1. */
  #restTicks = 1
  #ringsAtMs = Number.POSITIVE_INFINITY
  #isTicking = false
  #hasEnded = false

  constructor(ticked: Ticked, alarmFor = (run: () => void): Clock => new Alarm(run)) {
    this.#ticked = ticked
    this.#alarm = alarmFor(() => this.#ring())
    this.#tickedAtMs = this.#alarm.nowMs()
    this.#restFor(1)
  }

  /** An event follows: gives the ticks that were put off. The next one is on time, unless `rest` is called. */
  wake(): void {
    if (this.#restTicks === 1 || this.#isTicking) return
    this.catchUp()
    this.#restFor(1)
  }

  /** As `wake`, if `rest` is called after the event. That saves setting the timer. */
  catchUp(): void {
    if (this.#restTicks > 1 && !this.#isTicking) this.#tick(this.#dueTicks())
  }

  /** An event has been handled, and may have changed which tick must be on time. */
  rest(): void {
    if (this.#isTicking) return
    const ticks = this.#ticked.restTicks()
    // Ticks that a stall has delayed were not put off, and must not count as such.
    this.#restFor(ticks > 1 && this.#restTicks === 1 && this.#dueTicks() > 0 ? 1 : ticks)
  }

  end(): void {
    this.#hasEnded = true
    this.#alarm.clear()
  }

  #ring(): void {
    this.#ringsAtMs = Number.POSITIVE_INFINITY
    const due = this.#dueTicks()
    if (due >= this.#restTicks) this.#tick(due)
    this.rest()
  }

  #dueTicks(): number {
    return Math.floor((this.#alarm.nowMs() + EARLY_MS - this.#tickedAtMs) / TICK_MS)
  }

  #tick(due: number): void {
    const most = Math.max(2, this.#restTicks)
    this.#tickedAtMs = due > most ? this.#alarm.nowMs() : this.#tickedAtMs + due * TICK_MS
    this.#isTicking = true
    try {
      for (let left = Math.min(due, most); left > 0 && !this.#hasEnded; left -= 1) this.#ticked.tick()
    } finally {
      this.#isTicking = false
    }
  }

  /** An alarm that is too early stays as it is: the process would wake up for it anyway. */
  #restFor(ticks: number): void {
    this.#restTicks = ticks
    const atMs = this.#tickedAtMs + ticks * TICK_MS
    if (atMs >= this.#ringsAtMs || this.#hasEnded) return
    this.#ringsAtMs = atMs
    this.#alarm.set(Math.max(1, Math.ceil(atMs - this.#alarm.nowMs())))
  }
}
