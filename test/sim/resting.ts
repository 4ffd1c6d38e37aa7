import type { Message } from '../../node/core/index.ts'
import type { Engine } from '../../node/engine/engine.ts'
import { Ticker } from '../../node/runtime/ticker.ts'
import { TICK_MS } from '../../node/shared/tick.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** What `RestingTicks` needs of a server process. */
interface Server {
  readonly name: string
  readonly clockRate: number
  /** Runs a function now, when the process is resumed, or never. */
  act(run: () => void): void
}

/** Delivers ticks as a real node does, deferring some, and checks that nothing was waiting for a deferred tick. */
export class RestingTicks {
  readonly ticker: Ticker
  readonly #world: World
  readonly #server: Server
  /** When the alarm is due, in simulated time. */
  #ringsAt = Number.POSITIVE_INFINITY
  /** When the latest tick was delivered. */
  #tickedAt = Number.NEGATIVE_INFINITY
  /** A message sent by the latest tick that other nodes are waiting for. */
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
        this.#ringsAt = schedule.now + ms / server.clockRate
        schedule.after(ms / server.clockRate, () => server.act(() => alarm === alarms && run()))
      },
      clear: () => {
        alarms += 1
      },
    }))
  }

  sent({ body }: Message): void {
    if (!this.#isTicking || !URGENT.has(body.type)) return
    this.#urgent = body.type
    // If the alarm is not due yet, this tick ran only because another event happened to trigger it.
    if (this.#restMs > ROUNDING_MS) this.#fail(`had set no alarm for its ${body.type}`)
  }

  /** Called while a request is pending. Its deadline is checked on ticks. */
  awaited(): void {
    if (this.#restMs > TICK_MS + ROUNDING_MS)
      this.#fail(`rests for ${Math.round(this.#restMs)} ms while a request waits`)
  }

  /** The time until the alarm, by the server's clock. */
  get #restMs(): number {
    return (this.#ringsAt - this.#world.schedule.now) * this.#server.clockRate
  }

  #tick(engine: Engine): void {
    const { now } = this.#world.schedule
    // Skip the check if the alarm is overdue, because every tick is late after the process was paused.
    if (now === this.#tickedAt && now <= this.#ringsAt) {
      this.#world.witness.saw('tick put off')
      if (this.#urgent !== null) this.#fail(`has put off the tick for its ${this.#urgent}`)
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

/**
 * The message types that a deferred tick must not delay. `accept` and `handoff` are excluded, because a decree that
 * only drops idle sessions may be late, and so may the check of the leader's clock.
 */
const URGENT: ReadonlySet<Message['body']['type']> = new Set(['heartbeat', 'preVote', 'prepare'])

/** A tick may come a millisecond early, and the alarm for the next one is rounded up. */
const ROUNDING_MS = 2
