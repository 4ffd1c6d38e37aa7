import { Alarm } from '../../proto/util/timers.ts'
import { TICK_MS } from '../shared/tick.ts'

/** The object that receives ticks from a `Ticker`. */
export interface TickTarget {
  tick(): void
  /** Returns the number of ticks until the next time-critical one, at least 1. See `Engine.restTicks`. */
  restTicks(): number
}

type Clock = Pick<Alarm, 'nowMs' | 'set' | 'clear'>

/** Tolerance for timers that fire early because they have only millisecond resolution. */
const TIMER_TOLERANCE_MS = 1

/**
 * Delivers one tick per `TICK_MS`. Waking the process costs more CPU time than a tick does, so ticks that are not
 * time-critical are deferred. They are delivered in a batch, either before the next event or with the next
 * time-critical tick.
 *
 * In a busy process, the timer always fires slightly late. Whenever the delays add up to a whole tick, the ticker
 * delivers an extra tick, so that load does not slow down the detection of a failed leader.
 *
 * After a long event loop stall, the missed ticks are dropped. Delivering them would make the node suspect the leader
 * before it had read the messages that arrived during the stall.
 */
export class Ticker {
  readonly #target: TickTarget
  readonly #alarm: Clock
  /** The time of the latest tick, as measured by `#alarm.nowMs()`. */
  #tickedAtMs: number
  /** The number of ticks until the next one that cannot be deferred. Always at least 1. */
  #restTicks = 1
  #alarmAtMs = Number.POSITIVE_INFINITY
  #isTicking = false
  #hasEnded = false

  constructor(ticked: TickTarget, alarmFor = (run: () => void): Clock => new Alarm(run)) {
    this.#target = ticked
    this.#alarm = alarmFor(() => this.#onAlarm())
    this.#tickedAtMs = this.#alarm.nowMs()
    this.#restFor(1)
  }

  /**
   * Delivers any deferred ticks, and resumes regular ticking until the next `rest` call. Call `wake` before handling an
   * event.
   */
  wake(): void {
    if (this.#restTicks === 1 || this.#isTicking) return
    this.catchUp()
    this.#restFor(1)
  }

  /** Like `wake`, but leaves the timer alone. The caller must call `rest` after handling the event. */
  catchUp(): void {
    if (this.#restTicks > 1 && !this.#isTicking) this.#tick(this.#dueTicks())
  }

  /**
   * Sets the timer for the next tick that cannot be deferred. Call this after handling an event, because the event may
   * affect which ticks can be deferred.
   */
  rest(): void {
    if (this.#isTicking) return
    const ticks = this.#target.restTicks()
    // An overdue tick may mean that the event loop has stalled. Do not start deferring ticks in that case, or we would
    // later deliver the ticks missed during the stall instead of dropping them.
    this.#restFor(ticks > 1 && this.#restTicks === 1 && this.#dueTicks() > 0 ? 1 : ticks)
  }

  end(): void {
    this.#hasEnded = true
    this.#alarm.clear()
  }

  #onAlarm(): void {
    this.#alarmAtMs = Number.POSITIVE_INFINITY
    const due = this.#dueTicks()
    if (due >= this.#restTicks) this.#tick(due)
    this.rest()
  }

  #dueTicks(): number {
    return Math.floor((this.#alarm.nowMs() + TIMER_TOLERANCE_MS - this.#tickedAtMs) / TICK_MS)
  }

  #tick(due: number): void {
    const most = Math.max(2, this.#restTicks)
    this.#tickedAtMs = due > most ? this.#alarm.nowMs() : this.#tickedAtMs + due * TICK_MS
    this.#isTicking = true
    try {
      for (let left = Math.min(due, most); left > 0 && !this.#hasEnded; left -= 1) this.#target.tick()
    } finally {
      this.#isTicking = false
    }
  }

  /**
   * Sets the alarm to fire after the given number of ticks, counting from the latest tick. If an earlier alarm is
   * already set, we keep it. Firing early is harmless, because `#onAlarm` sets the alarm again.
   */
  #restFor(ticks: number): void {
    this.#restTicks = ticks
    const atMs = this.#tickedAtMs + ticks * TICK_MS
    if (atMs >= this.#alarmAtMs || this.#hasEnded) return
    this.#alarmAtMs = atMs
    this.#alarm.set(Math.max(1, Math.ceil(atMs - this.#alarm.nowMs())))
  }
}
