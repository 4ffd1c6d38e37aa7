/** Maximum number of slots whose revision is remembered. */
const SAMPLES_MAX = 4_096

interface Sample {
  readonly slot: number
  readonly revision: number
}

/**
 * Tracks the revision up to which tombstones may have been dropped.
 *
 * The store drops tombstones by slot, but watchers ask for changes by revision. This class converts slots to revisions.
 * When in doubt it rounds up, because an underestimate could make a watcher miss a deletion.
 */
export class CollectedRevision {
  /** Each sample records a slot and the last revision in that slot. The samples are sorted by slot. */
  #samples: Sample[] = []
  #distance = 1
  #latest: number
  #revision: number

  /**
   * Tombstones up to `revision` may already have been dropped. `latest` is the highest revision that the store has
   * applied.
   */
  constructor(revision: number, latest: number) {
    this.#revision = revision
    this.#latest = latest
  }

  /** If a key was deleted at or before this revision, its tombstone may have been dropped. */
  get revision(): number {
    return this.#revision
  }

  /** Records that the store has applied the decree in `slot`. The decree's last revision is `revision`. */
  merged(slot: number, revision: number): void {
    this.#latest = Math.max(this.#latest, revision)
    // It is safe to skip some slots. For a slot with no sample, `raise` rounds up to the revision of a later slot.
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

  /** Records that the store may now drop the tombstones from all slots up to and including `floor`. */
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
