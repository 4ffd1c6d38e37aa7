import { status } from '@grpc/grpc-js'
import { limits } from '../../../lang/limits.ts'
import { memoize } from '../../../lang/lru.ts'
import type { KeyChange, WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import {
  type Event,
  Event_EventType as EventType,
  WatchCreateRequest_FilterType as Filter,
  type WatchCreateRequest,
} from '../../../proto/gen/etcd.ts'
import { RESTORE_REVISIONS } from '../../../proto/util/revisions.ts'
import type { Feed, FeedConsumer } from '../../watch/feed.ts'
import { BatchAssembler } from '../../watch/parts.ts'
import { keyValue } from './entries.ts'
import { EtcdError, etcdError } from './errors.ts'
import { bytesOf } from './keys.ts'
import { isIn, type KeyRange, prefixOf, rangeOf } from './ranges.ts'
import { fragmentsOf, type Outbox, rejection, watchResponse } from './watch-responses.ts'

/** The state shared by all watches on one stream. */
interface WatchContext {
  readonly feed: Feed
  readonly outbox: Outbox
  readonly token: string
  readonly onLimit: (why: string) => void
  /**
   * Whether the server keeps past revisions. Without them, a client may see only the last of several changes to a key.
   */
  readonly hasHistory: boolean
}

/**
 * A single watch created by an etcd client. A watch that cannot deliver every event is cancelled with a compaction
 * error.
 */
export class EtcdWatch implements FeedConsumer {
  /** The revision up to which all events have been queued for the client. */
  after: number
  lineage: string | undefined
  readonly exact = true
  readonly previous: boolean
  readonly #id: bigint
  readonly #request: WatchCreateRequest
  readonly #createdAt: number
  readonly #context: WatchContext
  readonly #onClose: () => void
  readonly #parts = new BatchAssembler()
  #range: KeyRange = []
  /** The id under which this watch is registered with the node's change feed, or 0 while the watch is paused. */
  #feedId = 0
  /**
   * The lowest revision that a progress notification may report. Reported revisions must never decrease, because the
   * client uses them to resume the watch.
   */
  #reportedRevision: number
  /** Resolves the promise returned by `begin`. Null once the client has received the result of its create request. */
  #resolveBegin: (() => void) | null = null
  #isQuiet = true
  #isClosed = false

  /** @param now The cluster's current revision. If the request has no start revision, the watch starts at `now + 1`. */
  constructor(id: bigint, request: WatchCreateRequest, now: number, context: WatchContext, onClose: () => void) {
    this.#id = id
    this.#request = request
    this.#createdAt = now
    this.#context = context
    this.#onClose = onClose
    this.previous = request.prevKv
    this.after = request.startRevision === 0n ? now : clamp(request.startRevision - 1n)
    this.#reportedRevision = this.after
  }

  get prefix(): string {
    const prefix = prefixOf(this.#range)
    // Nodes reject a prefix that exceeds the maximum key length. Truncating is safe, because the shorter prefix still
    // matches every key in the range.
    return Buffer.byteLength(prefix) > limits.keyBytesMax
      ? [...prefix].slice(0, limits.keyBytesMax / 4).join('')
      : prefix
  }

  /** Starts the watch. Resolves once the client's create request has been accepted or rejected. */
  begin(): Promise<void> {
    return new Promise((resolve) => {
      this.#resolveBegin = resolve
      const { key, rangeEnd } = this.#request
      try {
        this.#range = rangeOf(key.length === 0 ? Buffer.of(0) : key, rangeEnd)
        this.#resume()
      } catch (error) {
        this.end(error)
      }
    })
  }

  /**
   * Checks whether a progress notification may report `revision`, and if so, records the revision as reported.
   *
   * Returns false if any events up to `revision` have yet to be queued, or if a higher revision has already been
   * reported.
   */
  isAt(revision: number): boolean {
    this.#context.feed.credit(this.#feedId)
    const isAt = this.#resolveBegin === null && this.#reportedRevision <= revision && revision <= this.after
    if (isAt) this.#reportedRevision = revision
    return isAt
  }

  notifyIfQuiet(revision: number): void {
    const isDue = this.#request.progressNotify && this.#isQuiet && revision > 0 && this.isAt(revision)
    if (isDue && !this.#context.outbox.isFull) this.#context.outbox.add(watchResponse(this.#id, revision))
    this.#isQuiet = true
  }

  received(part: WatchBatch): void {
    this.#confirm()
    if (this.#request.startRevision < -1n) return this.#cancelAsCompacted(part.revision)
    const changes = part.changes.filter(({ key }) => isIn(this.#range, key))
    if (part.reset && this.#canCheckKey(part.revision)) return this.#receivedListing({ ...part, changes })
    if (this.#lacksEvents(part, changes)) return this.#cancelAsCompacted(part.revision)
    const batch = this.#parts.add({ ...part, changes })
    if (batch === undefined) return
    this.progressed(batch.revision)
    const events = batch.changes
      .toSorted((one, other) => one.revision - other.revision)
      .map(part.also.length > 0 ? sharedEventOf : eventOf)
      .filter(({ type }) => !this.#request.filters.includes(type === EventType.PUT ? Filter.NOPUT : Filter.NODELETE))
    if (events.length > 0) this.#send(events, batch.revision)
  }

  progressed(revision: number): void {
    this.after = Math.max(this.after, revision)
  }

  interrupted(): void {
    this.#parts.clear()
  }

  end(error: unknown): void {
    const reason = reasonOf(error, this.#context.token)
    const cancelled = { ...watchResponse(this.#id, this.#createdAt), canceled: true, cancelReason: reason }
    this.#context.outbox.add(this.#resolveBegin === null ? cancelled : rejection(this.#createdAt, reason))
    this.close()
  }

  /** Closes the watch at the client's request, and confirms the cancellation. */
  cancel(): void {
    this.close()
    const revision = Math.max(this.#createdAt, this.#context.feed.revision)
    this.#context.outbox.add({ ...watchResponse(this.#id, revision), canceled: true })
  }

  close(): void {
    this.#isClosed = true
    this.#pause()
    this.#resolveBegin?.()
    this.#onClose()
  }

  #confirm(): void {
    if (this.#resolveBegin === null) return
    this.#context.outbox.add({ ...watchResponse(this.#id, this.#createdAt), created: true })
    this.#resolveBegin()
    this.#resolveBegin = null
  }

  /**
   * Whether the watched key's entry at `revision` can show what the client has missed. The entries of a range cannot,
   * because they do not reveal deletions. Nor can a restored entry, which may be older than what the client has seen.
   */
  #canCheckKey(revision: number): boolean {
    const isSameHistory = this.after > 0 && this.after <= revision && revision - this.after < RESTORE_REVISIONS
    return typeof this.#range === 'string' && this.#context.hasHistory && isSameHistory
  }

  /**
   * Handles the full listing that a node sends if it has dropped the tombstones since `after`. If the watched key
   * exists, no tombstone is needed: the listing is as good as a merged batch.
   */
  #receivedListing(part: WatchBatch): void {
    const listing = this.#parts.add(part)
    if (listing === undefined) return
    if (listing.changes.length === 0) return this.#cancelAsCompacted(part.revision)
    const changes = listing.changes.filter(({ revision }) => revision > this.after)
    this.received({ ...part, changes, reset: false, merged: true })
  }

  /**
   * Whether a batch may be missing events that the client needs.
   *
   * A merged batch keeps only the last change to each key, so it may be incomplete. However, nothing is missing if all
   * of its changes belong to the next revision that the client expects. Accepting such a batch lets a watch start at
   * the oldest readable revision, as in etcd.
   */
  #lacksEvents({ reset, merged, revision }: WatchBatch, changes: readonly KeyChange[]): boolean {
    if (reset && this.after > 0) return true
    if (!this.#context.hasHistory) return false
    if (reset && revision > 1) return true
    return changes.some(
      (change) => (merged && change.revision > this.after + 1) || (this.previous && change.previous === undefined),
    )
  }

  /**
   * Cancels the watch with a compaction error. The client can recover by reading the state at `revision` and watching
   * from there.
   */
  #cancelAsCompacted(revision: number): void {
    // Some clients simply restart the watch from `compactRevision`. Pointing them at the revision that just failed
    // (`after + 1`) would make them loop forever.
    const compactRevision = BigInt(revision === this.after + 1 ? revision + 1 : revision)
    this.#context.outbox.add({ ...watchResponse(this.#id, revision), canceled: true, compactRevision })
    this.close()
  }

  #send(events: Event[], revision: number): void {
    const { outbox } = this.#context
    const response = { ...watchResponse(this.#id, revision), events }
    for (const each of this.#request.fragment ? fragmentsOf(response) : [response]) outbox.add(each)
    this.#reportedRevision = revision
    this.#isQuiet = false
    if (!outbox.isFull) return
    this.#pause()
    void outbox.waitIfFull().then(() => this.#resume())
  }

  #pause(): void {
    this.#context.feed.remove(this.#feedId)
    this.#feedId = 0
  }

  #resume(): void {
    const { feed } = this.#context
    if (this.#isClosed) return
    // Exceeding the watch limit would make the node close the whole feed, which other clients are also using.
    if (feed.isFull) {
      this.#context.onLimit('too many watches')
      this.end(new EtcdError(status.RESOURCE_EXHAUSTED, 'too many watches'))
    } else this.#feedId = feed.add(this)
  }
}

function eventOf(change: KeyChange): Event {
  const { key, value, revision, previous } = change
  const prevKv = previous?.value === undefined ? undefined : keyValue(key, previous)
  if (value !== undefined) return { type: EventType.PUT, kv: keyValue(key, change), prevKv }
  const nothing = { createRevision: 0n, version: 0n, value: Buffer.alloc(0), lease: 0n }
  return { type: EventType.DELETE, kv: { ...nothing, key: bytesOf(key), modRevision: BigInt(revision) }, prevKv }
}

/** Watches that receive the same change share its event, which lets `sharingEvents` recognize equal responses. */
const sharedEventOf = memoize(eventOf)

/** Status names as Go prints them. etcd's Go client matches on this exact text. */
const STATUS_NAMES: { readonly [code: number]: string } = {
  [status.INVALID_ARGUMENT]: 'InvalidArgument',
  [status.PERMISSION_DENIED]: 'PermissionDenied',
  [status.UNAUTHENTICATED]: 'Unauthenticated',
}

function reasonOf(error: unknown, token: string): string {
  const { code, message } = etcdError(error, token)
  const name = STATUS_NAMES[code]
  return name === undefined ? message : `rpc error: code = ${name} desc = ${message}`
}

function clamp(revision: bigint): number {
  return Math.max(0, Math.min(Number(revision), Number.MAX_SAFE_INTEGER))
}
