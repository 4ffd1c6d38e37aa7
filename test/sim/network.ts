import type { Random } from '../support/random.ts'
import type { Schedule } from './schedule.ts'

/** The behaviour of the simulated network. `loss` and `duplication` are probabilities per message. */
export interface NetworkBehavior {
  loss: number
  duplication: number
  /**
   * Typical delay in ms. Each message's delay is up to 50% shorter or longer, which lets messages arrive out of order.
   */
  delayMs: number
  /** The probability that a message gets an extra delay. That delay can reach `tailMs`, but is usually much shorter. */
  tail: number
  tailMs: number
}

const REPLAY_MS_MAX = 2_000

/** Carries messages between machines, which are identified by name. */
export class SimNetwork {
  readonly behavior: NetworkBehavior = { loss: 0, duplication: 0, delayMs: 0.5, tail: 0, tailMs: 0 }
  readonly counts = { sent: 0, lost: 0, duplicated: 0, late: 0, cut: 0, clogged: 0 }
  readonly #schedule: Schedule
  readonly #random: Random
  /** The one-way links that drop all messages, each written as `from>to`. */
  readonly #cut = new Set<string>()
  /** Loss rates that override the default for individual one-way links. */
  readonly #lossy = new Map<string, number>()
  /** For each stalled one-way link, the time until which its messages are held back. */
  readonly #cloggedUntil = new Map<string, number>()

  #isOrdered = false
  /** The arrival time of the latest message on each one-way link. Tracked only while delivery is in order. */
  readonly #lastAt = new Map<string, number>()

  /** The fixed delay of each one-way link, in ms. Keys have the form `from>to`. */
  readonly #linkDelays = new Map<string, number>()

  constructor(schedule: Schedule, random: Random) {
    this.#schedule = schedule
    this.#random = random
  }

  /**
   * Simulates sending a message, and calls `deliver` when the message arrives. The message may be lost, either at
   * random or because its link is cut before it arrives. If `mayDuplicate` is true, the message may arrive twice.
   */
  send(from: string, to: string, deliver: () => void, mayDuplicate = true): void {
    const { behavior, counts } = this
    const random = this.#random
    counts.sent += 1
    const link = `${from}>${to}`
    if (random.chance(this.#lossy.get(link) ?? behavior.loss)) {
      counts.lost += 1
      return
    }
    this.#scheduleDelivery(link, deliver)
    if (random.chance(behavior.duplication) && mayDuplicate) {
      counts.duplicated += 1
      // The duplicate may arrive much later, even after a new ballot has begun or the receiver has restarted.
      this.#schedule.after(random.chance(0.3) ? random.fraction() ** 2 * REPLAY_MS_MAX : 0, () =>
        this.#scheduleDelivery(link, deliver),
      )
    }
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from}>${to}`)
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`)
  }

  restore(from: string, to: string): void {
    this.#cut.delete(`${from}>${to}`)
  }

  /** Restores all links that are cut or stalled. */
  heal(): void {
    this.#cut.clear()
    this.#cloggedUntil.clear()
  }

  /**
   * Stops all network faults. Every later message arrives promptly, in order and exactly once, as on a real connection.
   */
  calm(): void {
    this.heal()
    this.#isOrdered = true
    this.#lossy.clear()
    Object.assign(this.behavior, { loss: 0, duplication: 0, delayMs: 0.5, tail: 0 })
  }

  /** Sets a fixed delay in ms between two machines, in both directions. */
  setLinkDelay(one: string, other: string, delayMs: number): void {
    this.#linkDelays.set(`${one}>${other}`, delayMs)
    this.#linkDelays.set(`${other}>${one}`, delayMs)
  }

  setLinkLoss(from: string, to: string, loss: number): void {
    this.#lossy.set(`${from}>${to}`, loss)
  }

  clog(from: string, to: string, forMs: number): void {
    this.#cloggedUntil.set(`${from}>${to}`, this.#schedule.now + forMs)
  }

  #scheduleDelivery(link: string, deliver: () => void): void {
    const { behavior, counts } = this
    const random = this.#random
    let delayMs = this.#linkDelays.get(link) ?? behavior.delayMs * (0.5 + random.fraction())
    if (random.chance(behavior.tail)) {
      counts.late += 1
      // Skew the distribution, so that most extra delays are short and a few are very long.
      delayMs += behavior.tailMs * random.fraction() ** 4
    }
    const cloggedMs = (this.#cloggedUntil.get(link) ?? 0) - this.#schedule.now
    if (cloggedMs > 0) {
      counts.clogged += 1
      delayMs += cloggedMs
    }
    if (this.#isOrdered) {
      const { now } = this.#schedule
      const arrivesAt = Math.max(now + delayMs, this.#lastAt.get(link) ?? 0)
      this.#lastAt.set(link, arrivesAt)
      delayMs = arrivesAt - now
    }
    this.#schedule.after(delayMs, () => {
      if (this.#cut.has(link)) counts.cut += 1
      else deliver()
    })
  }
}
