import type { DecreeError } from '../errors.ts'
import { Backlog, BatchList } from './backlog.ts'
import type { Delivery, DeliveryQueue } from './delivery-queue.ts'
import type { Feed } from './feed.ts'
import type { WholeBatch } from './parts.ts'
import { type Interest, type Subscriber, Subscription } from './subscription.ts'

/** A pending call to `next()`. */
interface Reader {
  readonly resolve: (batch: WholeBatch | undefined) => void
  readonly reject: (error: DecreeError) => void
}

/** One application-level watch. Watches on the same prefix may share batch objects, so batches must not be modified. */
export class Watching implements Subscriber {
  subscription: Subscription
  backlog: Backlog
  readonly #deliveries: DeliveryQueue
  /** Called when the watch ends. */
  readonly #release: () => void
  readonly #readers: Reader[] = []
  /** The revision of the last delivered batch, or the starting revision if no batch has been delivered yet. */
  #deliveredRevision = 0
  #isDeliveryDue = false
  #hasEnded = false
  /** The error that stopped the watch, kept until a `next()` call rejects with it. */
  #error: DecreeError | undefined

  constructor(
    feed: Feed,
    deliveries: DeliveryQueue,
    interest: Interest,
    deliversEmptyFirstBatch: boolean,
    release: () => void,
  ) {
    this.subscription = new Subscription(feed, deliveries, interest, deliversEmptyFirstBatch)
    this.subscription.subscribers.add(this)
    this.backlog = new Backlog(this.subscription.batches)
    this.#deliveries = deliveries
    this.#release = release
  }

  /** The revision up to which all changes have been delivered to the reader. */
  get after(): number {
    return this.backlog.count === 0 && !this.#hasEnded ? this.subscription.after : this.#deliveredRevision
  }

  get isAwaited(): boolean {
    return this.#readers.length > 0
  }

  /** Whether other watches get the same batches. */
  get isShared(): boolean {
    return this.subscription.subscribers.size > 1
  }

  /** Starts watching for changes after the given revision. */
  start(after: number, lineage: string | undefined): void {
    if (this.#hasEnded) return
    this.#deliveredRevision = after
    this.subscription.start(after, lineage)
  }

  /**
   * Resolves with the next batch, or with undefined once the watch has ended. If the watch fails, one call rejects with
   * the error and later calls resolve with undefined. Empty batches are skipped unless they have `reset` set.
   */
  next(): Promise<WholeBatch | undefined> {
    return new Promise((resolve, reject) => {
      this.#readers.push({ resolve, reject })
      this.wake()
    })
  }

  /** Stops the watch and drops its buffered batches. If `error` is given, `next` reports it once. */
  end(error?: DecreeError): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#error = error
    this.subscription.leave(this)
    this.backlog = new Backlog(new BatchList())
    this.wake()
    this.#release()
  }

  wake(): void {
    if (this.#hasEnded) return this.#reportEnd()
    if (!this.isAwaited || this.#isDeliveryDue) return
    if (this.backlog.count === 0) return this.subscription.request()
    this.#isDeliveryDue = true
    this.#deliveries.add(this.#deliver)
  }

  readonly #deliver: Delivery = (nowMs) => {
    this.#isDeliveryDue = false
    // If the subscription is shared, a watch that has fallen behind can catch up by merging its queued batches.
    const batch = this.backlog.take(nowMs, this.isShared)
    if (batch === undefined) return 0
    this.#deliveredRevision = batch.revision
    this.#readers.shift()?.resolve(batch)
    this.wake()
    return batch.bytes
  }

  #reportEnd(): void {
    for (const { resolve, reject } of this.#readers.splice(0)) {
      if (this.#error === undefined) resolve(undefined)
      else reject(this.#error)
      this.#error = undefined
    }
  }
}
