/** Maximum number of slots whose revision is remembered. */
const SAMPLES_MAX = 4_096

interface Sample {
  readonly slot: number
  readonly revision: number
}

/**
 * Tracks the revision up to which tombstones may have been dropped. The store drops tombstones up to a slot (the
 * floor), but watchers specify revisions, so this class converts the floor to a revision. The conversion may
 * overestimate the revision, but never underestimates it.
 */
export class CollectedRevision {
  /**
   * A lookup table that converts a slot to the last revision assigned up to that slot. To save memory, the table holds
   * only a sample of the merged slots. The samples are in ascending order and at least `#distance` slots apart.
   */
  #samples: Sample[] = []
  #distance = 1
  #latest: number
  #revision: number

  /**
   * Starts by assuming that deletions at or before `revision` may have lost their tombstones. `latest` is the highest
   * revision assigned by any merged decree.
   */
  constructor(revision: number, latest: number) {
    this.#revision = revision
    this.#latest = latest
  }

  /** If a key was deleted at or before this revision, its tombstone may have been dropped. */
  get revision(): number {
    return this.#revision
  }

  /** Records that the decree of `slot` was merged. */
  merged(slot: number, revision: number): void {
    this.#latest = Math.max(this.#latest, revision)
    // Skip a slot that arrives out of order or is too close to the previous sample. A lookup of a skipped slot uses a
    // later slot's revision instead. That is safe, because overestimates are allowed.
    if (slot < (this.#samples.at(-1)?.slot ?? 0) + this.#distance) return
    this.#samples.push({ slot, revision })
    if (this.#samples.length <= SAMPLES_MAX) return
    this.#distance *= 2
    this.#samples = this.#samples.filter((_, index) => index % 2 === 1)
  }

  /** Records that the store received snapshot rows whose revisions are at most `revision`. */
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
