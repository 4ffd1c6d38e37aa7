import type { Message } from '../../node/core/index.ts'
import type { Engine } from '../../node/engine/engine.ts'
import type { MemberBody } from '../../node/peer/index.ts'
import { Ticker } from '../../node/runtime/ticker.ts'
import { TICK_MS } from '../../node/shared/tick.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** The parts of a server process that `RestingTicks` uses. */
interface Server {
  readonly name: string
  readonly clockRate: number
  /** Calls `run` on the simulated server. The call is queued if the server is paused, and dropped if it has exited. */
  act(run: () => void): void
}

/**
 * Delivers ticks to a simulated node. As in production, an idle node sleeps through its ticks and catches up on them
 * when it wakes. This class checks that sleeping never delays time-critical work.
 */
export class RestingTicks {
  readonly ticker: Ticker
  readonly #world: World
  readonly #server: Server
  /** When the tick timer is due to fire, in simulated time. */
  #timerDueAt = Number.POSITIVE_INFINITY
  /** When the latest tick was delivered. */
  #tickedAt = Number.NEGATIVE_INFINITY
  /** The type of the time-critical message that the latest tick sent, or null if it sent none. */
  #urgent: string | null = null
  #isTicking = false

  constructor(world: World, server: Server, engine: Engine) {
    this.#world = world
    this.#server = server
    const { schedule } = world
    let alarms = 0
    this.ticker = new Ticker({ tick: () => this.#tick(engine), restTicks: () => engine.restTicks }, (run) => ({
      nowMs: () => schedule.now * server.clockRate,
      set: (ms) => {
        const alarm = ++alarms
        this.#timerDueAt = schedule.now + ms / server.clockRate
        schedule.after(ms / server.clockRate, () => server.act(() => alarm === alarms && run()))
      },
      clear: () => {
        alarms += 1
      },
    }))
  }

  sent({ body }: Message<MemberBody>): void {
    if (!this.#isTicking || !URGENT.has(body.type)) return
    this.#urgent = body.type
    // The node must set its timer to wake up for each urgent message. It must not rely on being woken by other events.
    if (this.#restMs > ROUNDING_MS) this.#fail(`had set no timer for its ${body.type}`)
  }

  /**
   * Checks that the node will wake up for its next tick. Call this while a request is pending, because a sleeping node
   * cannot enforce the request's deadline.
   */
  checkNotDeferring(): void {
    if (this.#restMs > TICK_MS + ROUNDING_MS)
      this.#fail(`defers ticks for ${Math.round(this.#restMs)} ms while a request is pending`)
  }

  /** The time until the tick timer fires, by the server's clock. */
  get #restMs(): number {
    return (this.#timerDueAt - this.#world.schedule.now) * this.#server.clockRate
  }

  #tick(engine: Engine): void {
    const { now } = this.#world.schedule
    // Sleeping must never delay an urgent message. If two ticks run at the same instant, the node slept through the
    // first one, so any message from that tick was sent late. Skip the check if the timer is overdue, because in that
    // case the simulator caused the delay by pausing the node.
    if (now === this.#tickedAt && now <= this.#timerDueAt) {
      this.#world.witness.record('tick postponed')
      if (this.#urgent !== null) this.#fail(`deferred the tick for its ${this.#urgent}`)
    }
    this.#tickedAt = now
    this.#urgent = null
    this.#isTicking = true
    engine.tick()
    this.#isTicking = false
  }

  #fail(what: string): void {
    this.#world.checkSoon(() => {
      throw new Failure('liveness', `${this.#server.name} ${what}`)
    })
  }
}

/** The types of messages that a node must send on time, even when it is idle. `accept` and `handoff` can wait. */
const URGENT: ReadonlySet<MemberBody['type']> = new Set(['heartbeat', 'preVote', 'prepare'])

/** The tolerance in timing checks. A tick may run a millisecond early, and the next timer delay is rounded up. */
const ROUNDING_MS = 2
