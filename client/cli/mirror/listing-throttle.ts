import { setTimeout as pause } from 'node:timers/promises'
import { Pacer } from '../../../proto/util/pacer.ts'

/** A listing rests this many times as long as the leader takes to respond. */
const REST_FACTOR = 4
const REST_MS_MAX = 1_000
/** The share of new changes at which a listing stops resting. It would otherwise never overtake the writers. */
const NEW_SHARE_MAX = 0.5

/** Slows one large batch down while other clients write. The longer their requests queue, the longer it rests. */
export class ListingThrottle {
  readonly #sampleRevision: () => Promise<bigint>
  readonly #rest: (ms: number) => Promise<unknown>
  readonly #pacer = new Pacer(REST_FACTOR, REST_MS_MAX)
  #firstRevision: bigint | undefined
  #changes = 0
  /** Those of `#changes` that were made after the batch began. */
  #newChanges = 0

  constructor(sampleRevision: () => Promise<bigint>, rest: (ms: number) => Promise<unknown> = pause) {
    this.#rest = rest
    this.#sampleRevision = sampleRevision
  }

  /** Counts a change, and returns whether it was made after the batch began. */
  count(revision: bigint): boolean {
    const isNew = revision > (this.#firstRevision ?? revision)
    this.#changes += 1
    if (isNew) this.#newChanges += 1
    return isNew
  }

  async rest(): Promise<void> {
    const isOvertaking = this.#newChanges <= NEW_SHARE_MAX * this.#changes
    this.#changes = 0
    this.#newChanges = 0
    if (!isOvertaking) return
    const beganMs = performance.now()
    const revision = await this.#sampleRevision()
    const restMs = this.#pacer.restMs(performance.now() - beganMs, Number(revision))
    if (restMs > 0) await this.#rest(restMs)
    this.#firstRevision ??= revision
  }
}
