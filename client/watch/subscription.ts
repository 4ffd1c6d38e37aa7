import type { WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import type { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { type Backlog, BatchList } from './backlog.ts'
import type { DeliveryQueue } from './delivery-queue.ts'
import type { Feed, FeedConsumer } from './feed.ts'
import { packChange, UNPACKED_CHANGES_MAX } from './packed-change.ts'
import { BatchAssembler, PartMarker, type WholeBatch } from './parts.ts'

/** An application-level watch, which reads the batches of a subscription. */
export interface Subscriber {
  subscription: Subscription
  readonly backlog: Backlog
  /** Whether the application is waiting for a batch. */
  readonly isAwaited: boolean
  /** Called when a batch has been added to the backlog. */
  wake(): void
  end(error: DecreeError): void
}

/** The key prefix to watch, and whether the server should include previous values. */
export interface Interest {
  readonly prefix: string
  readonly previous: boolean
  /** Whether to deliver the parts of a batch as they arrive. Such a subscription is never shared. */
  readonly parts?: boolean | undefined
  /** See `WatchOptions.progress`. Such a subscription is not shared either. */
  readonly progress?: boolean | undefined
}

/** The least time between a batch and a progress report. It is below the interval of a server's heartbeats. */
const PROGRESS_MS_MIN = 500

/**
 * The backlog sizes are checked each time this many bytes have arrived. Checking after every batch would be expensive,
 * because a check visits every subscriber.
 */
const CHECK_BYTES = LIMITS.watchBytesMax / 64

/**
 * Maps a batch to the first subscription that received it. If another subscription to the same prefix receives the
 * batch too, we merge the two subscriptions.
 */
const FIRST_RECEIVERS = new WeakMap<WatchBatch, Subscription>()

/**
 * A server-side watch that is shared by one or more application-level watches, called subscribers. Each subscriber
 * starts with its own subscription. Once two subscriptions to the same prefix receive the same batch, they are in step,
 * so we merge them.
 *
 * When every subscriber's backlog is full, the subscription pauses by cancelling the server-side watch. It restarts
 * that watch once a subscriber has drained its backlog.
 */
export class Subscription implements FeedConsumer {
  readonly prefix: string
  readonly previous: boolean
  readonly progress: boolean | undefined
  readonly batches = new BatchList()
  readonly subscribers = new Set<Subscriber>()
  /** All changes up to this revision have arrived. */
  after = 0
  lineage: string | undefined
  readonly #feed: Feed
  readonly #deliveries: DeliveryQueue
  readonly #parts = new BatchAssembler()
  readonly #marker: PartMarker | undefined
  /** Whether to deliver the first batch even if it is empty. Undefined after the first batch. */
  #deliversEmptyFirstBatch: boolean | undefined
  /** This subscription's id in the feed. Valid only in the `served` state. */
  #id = 0
  #state: 'starting' | 'served' | 'paused' = 'starting'
  /** Whether a subscriber has asked for a batch that has not arrived yet. */
  #isAwaited = false
  /** The total bytes received as of the last backlog check, including any partly received batch. */
  #checkedBytes = 0
  #lastBatchMs = 0

  constructor(
    feed: Feed,
    deliveries: DeliveryQueue,
    { prefix, previous, parts, progress }: Interest,
    deliversEmptyFirstBatch: boolean | undefined,
  ) {
    this.#feed = feed
    this.#deliveries = deliveries
    this.prefix = prefix
    this.previous = previous
    this.progress = progress
    this.#marker = parts ? new PartMarker() : undefined
    this.#deliversEmptyFirstBatch = deliversEmptyFirstBatch
  }

  /** The size of the batch that is still arriving. */
  get incomplete(): Pick<BatchAssembler, 'bytes' | 'changes'> {
    return this.#parts
  }

  /** Starts watching for changes after the given revision. */
  start(after: number, lineage: string | undefined): void {
    this.lineage = lineage
    this.after = after
    this.#serve()
  }

  /** Asks for the next batch on behalf of a subscriber that has nothing left to read. Resumes a paused subscription. */
  request(): void {
    this.#isAwaited = true
    if (this.#state === 'paused') this.#serve()
    else this.#feed.setPaused(this.#id, false)
  }

  /** Removes a subscriber, and cancels the server-side watch if no subscribers remain. */
  leave(subscriber: Subscriber): void {
    this.subscribers.delete(subscriber)
    if (this.subscribers.size === 0) this.#pause()
  }

  received(part: WatchBatch): void {
    if (this.#marker !== undefined) return this.#deliverPart(part, this.#marker)
    const isLarge = this.#parts.changes >= UNPACKED_CHANGES_MAX
    const batch = this.#parts.add(isLarge ? { ...part, changes: part.changes.map(packChange) } : part, this.lineage)
    if (batch !== undefined) this.#complete(batch)
    if (batch !== undefined && part.also.length > 0 && !this.progress) {
      const first = FIRST_RECEIVERS.get(part)
      const isAlike = first?.prefix === this.prefix && first.previous === this.previous
      if (isAlike && first.#state === 'served') return this.#join(first)
      FIRST_RECEIVERS.set(part, this)
    }
    this.#checkBacklogs()
  }

  progressed(revision: number): void {
    this.after = Math.max(this.after, revision)
    if (!this.progress || !this.#isAwaited || performance.now() - this.#lastBatchMs < PROGRESS_MS_MIN) return
    const empty = { revision: this.after, lineage: this.lineage, changes: [], merged: false, reset: false, bytes: 0 }
    this.#complete({ ...empty, ...(this.#marker && { part: { first: true, last: true } }) }, true)
  }

  interrupted(): void {
    this.#parts.clear()
    if (this.#marker !== undefined) this.#marker.isMidBatch = false
  }

  end(error: DecreeError): void {
    for (const subscriber of this.subscribers) subscriber.end(error)
  }

  /** Cancelling the server-side watch would restart its batch, so a full backlog only makes the server wait. */
  #deliverPart(part: WatchBatch, marker: PartMarker): void {
    const isFull = () => [...this.subscribers].some(({ backlog }) => backlog.bytes >= LIMITS.watchBytesMax)
    // Otherwise each reconnection would add to the backlog.
    if (part.more && !marker.isMidBatch && isFull()) return this.#pause()
    const isNeeded = part.more || marker.isUnfinished
    this.#complete(marker.mark(part, { revision: this.after, lineage: this.lineage }), isNeeded)
    if (!isFull()) return
    if (part.more) this.#feed.setPaused(this.#id, true)
    else this.#pause()
  }

  #complete(batch: WholeBatch, deliversEmpty = false): void {
    // After a reset, adopt the batch's revision even if it is lower than ours. We may now be connected to a different
    // cluster, whose revisions are unrelated.
    this.after = batch.reset ? batch.revision : Math.max(this.after, batch.revision)
    const isShown = deliversEmpty || batch.changes.length > 0 || (this.#deliversEmptyFirstBatch ?? batch.reset)
    this.#deliversEmptyFirstBatch = undefined
    if (!isShown) return
    const nowMs = performance.now()
    this.#lastBatchMs = nowMs
    this.batches.add(batch, nowMs)
    this.#deliveries.arrived(batch.bytes, nowMs)
    if (!this.#isAwaited) return
    this.#isAwaited = false
    for (const subscriber of this.subscribers) subscriber.wake()
  }

  #join(other: Subscription): void {
    other.#isAwaited ||= this.#isAwaited
    for (const subscriber of this.subscribers) {
      subscriber.backlog.join(other.batches)
      this.#moveSubscriber(subscriber, other)
    }
  }

  /**
   * Keeps unread batches from piling up. A subscriber that falls far behind the others is moved to a separate, paused
   * subscription. If every subscriber falls behind, this subscription pauses.
   */
  #checkBacklogs(): void {
    const bytes = this.batches.bytes + this.#parts.bytes
    if (Math.abs(bytes - this.#checkedBytes) < CHECK_BYTES) return
    this.#checkedBytes = bytes
    const all = [...this.subscribers]
    const leastBytes = all.reduce((least, { backlog }) => Math.min(least, backlog.bytes), Number.POSITIVE_INFINITY)
    for (const subscriber of all) {
      if (!subscriber.isAwaited && subscriber.backlog.bytes - leastBytes >= LIMITS.watchBytesMax)
        this.#detach(subscriber)
    }
    // Never pause while a subscriber is waiting for the next batch. Pausing discards a partly received batch, so a
    // batch that exceeds `watchBytesMax` would never arrive.
    const isNextAwaited = all.some(({ isAwaited, backlog }) => isAwaited && backlog.count === 0)
    if (!isNextAwaited && leastBytes + this.#parts.bytes >= LIMITS.watchBytesMax) this.#pause()
  }

  /** Moves a slow subscriber to a separate, paused subscription, so that the subscriber's backlog stops growing. */
  #detach(subscriber: Subscriber): void {
    const own = new Subscription(this.#feed, this.#deliveries, this, undefined)
    own.after = this.after
    own.lineage = this.lineage
    own.#state = 'paused'
    subscriber.backlog.moveTo(own.batches)
    this.#moveSubscriber(subscriber, own)
  }

  #moveSubscriber(subscriber: Subscriber, to: Subscription): void {
    subscriber.subscription = to
    to.subscribers.add(subscriber)
    this.leave(subscriber)
  }

  #serve(): void {
    this.#state = 'served'
    this.#id = this.#feed.add(this)
  }

  #pause(): void {
    if (this.#state === 'served') this.#feed.remove(this.#id)
    this.#state = 'paused'
    this.#parts.clear()
  }
}
