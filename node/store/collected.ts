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
  /** Merged slots, each with the last revision assigned by then. Ascending, and at least `#distance` slots apart. */
  #samples: Sample[] = []
  #distance = 1
  #latest: number
  #revision: number

  /**
   * `revision` is the initial value of the tracked revision. `latest` is the last revision that any merged decree
   * assigned.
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
    // Skipping a decree, such as a late one, is safe: the next sample has a higher revision.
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

  /** Tombstones of slots up to `floor` may be dropped from now on. */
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
