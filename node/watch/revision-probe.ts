/** Runs an empty program, like `LiveProgram.run`. Only a successful run has a revision. */
type Read = (done: (outcome: { readonly type: string; readonly revision?: number }) => void) => void

/** A read that has not succeeded is repeated after this many ticks. */
const RETRY_TICKS = 50

/**
 * Asks the leader for the cluster's revision, because a node cannot tell whether a higher revision than its own exists.
 * The answer can refute only revisions that a client has sent earlier, so each request needs a new probe.
 */
export class RevisionProbe {
  /** Undefined until the leader has answered. */
  revision: number | undefined
  readonly #read: Read
  #askedTick = Number.NEGATIVE_INFINITY

  constructor(read: Read) {
    this.#read = read
  }

  /** Call this repeatedly until `revision` is known. */
  ask(tick: number): void {
    if (this.revision !== undefined || tick - this.#askedTick < RETRY_TICKS) return
    this.#askedTick = tick
    this.#read((outcome) => {
      this.revision ??= outcome.revision
    })
  }
}
