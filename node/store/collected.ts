/** Maximum number of slots whose revision is remembered. */
const SAMPLES_MAX = 4_096

interface Sample {
  readonly slot: number
  readonly revision: number
}

/**
 * Tracks the revision up to which tombstones may have been dropped. Tombstones are dropped up to a slot (the floor),
 * but watchers specify revisions, so this class converts the floor to a revision. The result may be too high, but is
 * never too low.
 */
export class CollectedRevision {
  /**
   * A sparse mapping from merged slots to the last revision assigned as of each slot. The samples are in ascending
   * order and at least `#distance` slots apart.
   */
  #samples: Sample[] = []
  #distance = 1
  #latest: number
  #revision: number

  /**
   * `revision` is the revision up to which tombstones may already have been dropped. `latest` is the highest revision
   * assigned by any merged decree.
   */
  constructor(revision: number, latest: number) {
    this.#revision = revision
    this.#latest = latest
  }

  /** Tombstones of transactions up to this revision may have been dropped. */
  get revision(): number {
    return this.#revision
  }

  /** Records that the decree of `slot` was merged. */
  merged(slot: number, revision: number): void {
    this.#latest = Math.max(this.#latest, revision)
    // Do not sample a slot that arrives out of order or is too close to the previous sample. This is safe because
    // lookups then use the next sample, which can only overestimate the revision.
    if (slot < (this.#samples.at(-1)?.slot ?? 0) + this.#distance) return
    this.#samples.push({ slot, revision })
    if (this.#samples.length <= SAMPLES_MAX) return
    this.#distance *= 2
    this.#samples = this.#samples.filter((_, index) => index % 2 === 1)
  }

  /** Records that a snapshot delivered rows from transactions up to this revision. */
  received(revision: number): void {
    this.#latest = Math.max(this.#latest, revision)
  }

  /** Records that tombstones written at or before slot `floor` may now be dropped. */
  raise(floor: number): void {
    const index = this.#samples.findIndex(({ slot }) => slot >= floor)
    this.raiseTo(this.#samples[index]?.revision ?? this.#latest)
    if (index > 0) this.#samples = this.#samples.slice(index)
    if (this.#samples.length < SAMPLES_MAX / 4) this.#distance = Math.max(1, this.#distance / 2)
  }

  /** Records that tombstones up to `revision` must be treated as dropped. */
  raiseTo(revision: number): void {
    this.#revision = Math.max(this.#revision, revision)
  }
}
