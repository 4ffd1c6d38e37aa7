import type { Marks } from '../core/index.ts'

/** Tombstones are retained for one hour, so that disconnected watchers can resume. */
const RETENTION_TICKS = 360_000
/** The maximum number of tombstones to retain for watchers. If there are more, the oldest may be dropped early. */
const TOMBSTONES_MAX = 500_000
/** The node samples its log position and tombstone count once per second. */
const SAMPLE_TICKS = 100
/**
 * For one minute after a restart, a node retains tombstones even if it knows of no watchers. This gives clients time to
 * resume their watches.
 */
const RECONNECT_GRACE_TICKS = 6_000

/** Limits on the age and number of tombstones retained for reconnecting watchers. */
export interface RetentionOptions {
  readonly keptTicks: number
  readonly tombstonesMax: number
}

interface Sample {
  readonly tick: number
  readonly slot: number
  /** The total number of tombstones created between startup and this sample. */
  readonly tombstonesCreated: number
}

/**
 * Decides which tombstones the cluster retains for watchers. Without tombstones, a reconnecting client would have to
 * fetch all entries to learn what was deleted.
 *
 * The decision is based on periodic samples of the log position and the tombstone count. Only the leader decides, but
 * every node takes samples in case it becomes the leader.
 */
export class Retention {
  readonly #options: RetentionOptions
  /** Periodic samples of this node's merge progress, oldest first. */
  #samples: readonly Sample[]
  #watchedAt: number
  #through: number
  #tombstonesCreated = 0
  /** Number of tombstones at the latest sample. */
  #tombstones = 0

  /** The age of the tombstones already on disk is unknown, so they are treated as created at startup. */
  constructor({ complete, floor }: Marks, options: Partial<RetentionOptions> = {}) {
    this.#options = { keptTicks: RETENTION_TICKS, tombstonesMax: TOMBSTONES_MAX, ...options }
    this.#watchedAt =
      complete === 0 ? Number.NEGATIVE_INFINITY : Math.min(0, RECONNECT_GRACE_TICKS - this.#options.keptTicks)
    this.#samples = [{ tick: 0, slot: floor, tombstonesCreated: 0 }]
    this.#through = floor
  }

  /**
   * Returns the slot up to which tombstones may be dropped. Call this on every tick. `isWatched` is true if this node
   * knows of a watcher anywhere in the cluster.
   */
  tick(tick: number, complete: number, isWatched: boolean, tombstones: () => number): number {
    if (isWatched) this.#watchedAt = tick
    if (tick % SAMPLE_TICKS === 0) this.#sample(tick, complete, tombstones())
    return tick - this.#watchedAt > this.#options.keptTicks ? Number.POSITIVE_INFINITY : this.#through
  }

  #sample(tick: number, slot: number, tombstones: number): void {
    this.#tombstonesCreated += Math.max(0, tombstones - this.#tombstones)
    this.#tombstones = tombstones
    const samples = [...this.#samples, { tick, slot, tombstonesCreated: this.#tombstonesCreated }]
    const { keptTicks, tombstonesMax } = this.#options
    // Tombstones are normally kept for `keptTicks` ticks. If there are more than `tombstonesMax` tombstones, drop the
    // oldest until at most `tombstonesMax / 2` remain. We use `tombstonesCreated` to find the cutoff, because the
    // `tombstones` count does not shrink until the next checkpoint.
    const old = samples.findLastIndex((sample) => tick - sample.tick >= keptTicks)
    const isOverLimit = tombstones > tombstonesMax
    const half = isOverLimit
      ? samples.findIndex(({ tombstonesCreated }) => this.#tombstonesCreated - tombstonesCreated <= tombstonesMax / 2)
      : 0
    this.#samples = samples.slice(Math.max(0, old, half))
    this.#through = this.#samples[0]?.slot ?? slot
  }
}
