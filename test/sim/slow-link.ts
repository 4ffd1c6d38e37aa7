import type { PeerMessage } from '../../node/peer/index.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** The link becomes fast after this many parts. */
const SLOW_PARTS = 3

/**
 * Carries the parts of a data file in order, at first as slowly as a link of about 600 kbit/s, and loses one of them.
 * Fails the run if any other part is sent twice, so the network itself must not lose or reorder messages.
 */
export class SlowLink {
  readonly #world: World
  readonly #random: Random
  readonly #carried = new Set<string>()
  #lost: string | null = null
  #freeAtMs = 0

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  carry(message: PeerMessage, send: () => void): void {
    if (message.type !== 'core' || message.message.body.type !== 'filePart') return send()
    const { schedule, witness } = this.#world
    const { tag, offset, chunk } = message.message.body
    this.#freeAtMs = Math.max(this.#freeAtMs, schedule.now) + 0.01
    if (chunk.length > 0) {
      const part = `${offset} of ${tag}`
      if (this.#lost === null && this.#random.chance(0.3)) {
        this.#lost = part
        return
      }
      if (part === this.#lost) witness.record('lost part repeated on a slow link')
      this.#world.checkSoon(() => {
        if (this.#carried.has(part)) throw new Failure('liveness', `the part at ${part} crossed a slow link twice`)
      })
      if (this.#carried.add(part).size <= SLOW_PARTS) this.#freeAtMs += this.#random.between(1_600, 2_000)
    }
    schedule.after(this.#freeAtMs - schedule.now, send)
  }
}
