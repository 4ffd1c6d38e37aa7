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
 * Delivers one tick per `TICK_MS`. Waking the process costs more CPU time than a tick does, so ticks that nothing
 * depends on are deferred. They are delivered in a batch before the next event, or with the first tick that must be on
 * time.
 *
 * In a busy process the timer always fires slightly late, and an extra tick compensates for the drift. Otherwise, the
 * busier the node, the longer it would take to suspect a leader. After a long event loop stall, the missed ticks are
 * dropped, so that messages that arrived during the stall are processed before the node suspects the leader.
 */
export class Ticker {
  readonly #ticked: Ticked
  readonly #alarm: Clock
  /** The time of the latest tick, by the alarm's clock. */
  #tickedAtMs: number
  /** The number of ticks until the next one that must be on time; at least 1. */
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

  /** Call before an event to deliver the deferred ticks. The next tick will be on time unless `rest` is called. */
  wake(): void {
    if (this.#restTicks === 1 || this.#isTicking) return
    this.catchUp()
    this.#restFor(1)
  }

  /** Like `wake`, but avoids setting the timer. The caller must call `rest` after the event. */
  catchUp(): void {
    if (this.#restTicks > 1 && !this.#isTicking) this.#tick(this.#dueTicks())
  }

  /** Call after handling an event, which may have changed which tick must be on time. */
  rest(): void {
    if (this.#isTicking) return
    const ticks = this.#ticked.restTicks()
    // Ticks delayed by a stall must not be counted as deferred ticks.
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

  /** An alarm that is already set for an earlier time is left alone: the process would wake up for it anyway. */
  #restFor(ticks: number): void {
    this.#restTicks = ticks
    const atMs = this.#tickedAtMs + ticks * TICK_MS
    if (atMs >= this.#ringsAtMs || this.#hasEnded) return
    this.#ringsAtMs = atMs
    this.#alarm.set(Math.max(1, Math.ceil(atMs - this.#alarm.nowMs())))
  }
}
