import type { WatchCreateRequest, WatchDefinition, WatchRequest, WatchResponse } from '../../../proto/gen/etcd.ts'
import type { Watches } from '../../watch/watches.ts'
import { type EtcdCall, type Send, type ServiceHandlers, withSession } from './call.ts'
import { EtcdWatch } from './watch.ts'
import { ALL_WATCHES, Outbox, rejection, watchResponse } from './watch-responses.ts'

/** How often an idle watch receives a progress notification, if the client set `progress_notify`. */
const PROGRESS_MS = 5_000
const PROGRESS_RETRY_MS = 50

/**
 * Creates the Watch service. `hasHistory` says whether the server keeps the previous values of keys. A server backed by
 * PostgreSQL does not.
 */
export const watches = (hasHistory: boolean): ServiceHandlers<typeof WatchDefinition> => ({
  watch: (call, requests, send) =>
    withSession({ ...call, timeoutMs: Number.POSITIVE_INFINITY }, (pooled) =>
      new WatchStream(call, pooled.watches, send, hasHistory).serve(requests),
    ),
})

/** Manages the watches that a client creates on one Watch stream. */
class WatchStream {
  readonly #call: EtcdCall
  readonly #watches: Watches
  readonly #outbox: Outbox
  readonly #hasHistory: boolean
  readonly #watchesById = new Map<bigint, EtcdWatch>()
  #nextId = 0n
  #timer: NodeJS.Timeout | undefined
  #retry: NodeJS.Timeout | undefined
  #isProgressDue = false
  #hasHadWatches = false
  #onEmpty = (): void => {}

  constructor(call: EtcdCall, watches: Watches, send: Send<WatchResponse>, hasHistory: boolean) {
    this.#call = call
    this.#watches = watches
    this.#outbox = new Outbox(send)
    this.#hasHistory = hasHistory
  }

  /**
   * Handles the requests in order until the client disconnects.
   *
   * We close the stream ourselves once the client has finished sending and all its watches are cancelled. Otherwise
   * Patroni, an etcd client, would not notice the cancellation and would keep using a stale cache.
   */
  async serve(requests: AsyncIterable<WatchRequest>): Promise<void> {
    const { signal } = this.#call
    const gone = new Promise<void>((resolve) => {
      if (signal.aborted) resolve()
      else signal.addEventListener('abort', () => resolve(), { once: true })
    })
    const forget = this.#watches.onClose((error) => {
      for (const watch of [...this.#watchesById.values()]) watch.end(error)
    })
    try {
      for await (const { requestUnion: request } of requests) {
        if (request?.$case === 'createRequest') await Promise.race([this.#create(request.value), gone])
        else if (request?.$case === 'cancelRequest') this.#watchesById.get(request.value.watchId)?.cancel()
        else if (request?.$case === 'progressRequest') this.#reportProgress()
        // Apply backpressure, so that responses do not pile up if the client stops reading.
        await this.#outbox.waitIfFull()
      }
      await Promise.race([gone, this.#whenAllCancelled().then(() => this.#outbox.whenSent())])
    } finally {
      forget()
      clearInterval(this.#timer)
      clearTimeout(this.#retry)
      for (const watch of [...this.#watchesById.values()]) watch.close()
    }
  }

  #whenAllCancelled(): Promise<void> {
    return new Promise((resolve) => {
      this.#onEmpty = resolve
      if (this.#hasHadWatches && this.#watchesById.size === 0) resolve()
    })
  }

  /**
   * Creates a watch. Resolves only once the create response is queued, because clients expect create responses in the
   * same order as their requests.
   */
  async #create(request: WatchCreateRequest): Promise<void> {
    const { signal, token, onLimit } = this.#call
    // By default, a watch starts from the cluster's current revision. This node's own revision may be older, so
    // starting there could replay changes that the client has already seen.
    const now = await this.#watches.currentRevision(signal)
    const problem = this.#problemOf(request)
    if (problem !== null) return this.#outbox.add(rejection(now, problem))
    while (request.watchId === 0n && this.#watchesById.has(this.#nextId)) this.#nextId += 1n
    const id = request.watchId || this.#nextId++
    const context = { feed: this.#watches.feed, outbox: this.#outbox, token, onLimit, hasHistory: this.#hasHistory }
    const watch = new EtcdWatch(id, request, now, context, () => {
      this.#watchesById.delete(id)
      if (this.#watchesById.size === 0) this.#onEmpty()
    })
    this.#hasHadWatches = true
    this.#watchesById.set(id, watch)
    if (request.progressNotify) this.#timer ??= setInterval(() => this.#notifyQuietWatches(), PROGRESS_MS).unref()
    await watch.begin()
  }

  #problemOf({ key, rangeEnd, watchId, prevKv }: WatchCreateRequest): string | null {
    const isToEnd = rangeEnd.length === 0 || rangeEnd.equals(ZERO)
    if (!isToEnd && Buffer.compare(key.length === 0 ? ZERO : key, rangeEnd) >= 0) return 'mvcc: watcher range is empty'
    if (watchId !== 0n && this.#watchesById.has(watchId)) return 'mvcc: duplicate watch ID provided on the WatchStream'
    return prevKv && !this.#hasHistory ? 'Decree does not keep previous values on PostgreSQL' : null
  }

  /**
   * Responds to a progress request with the node's current revision. One response covers all watches on the stream, so
   * we wait until they are all at that revision. A watch can be behind (still catching up) or ahead (set to start at a
   * future revision).
   */
  #reportProgress(): void {
    if (this.#call.signal.aborted) return
    if (this.#watchesById.size === 0) return void this.#reportWithoutWatches()
    this.#watches.feed.requestProgress((revision) => {
      clearTimeout(this.#retry)
      const all = [...this.#watchesById.values()]
      if (all.every((watch) => watch.isAt(revision))) this.#outbox.add(watchResponse(ALL_WATCHES, revision))
      else this.#retry = setTimeout(() => this.#reportProgress(), PROGRESS_RETRY_MS).unref()
    })
  }

  async #reportWithoutWatches(): Promise<void> {
    if (this.#isProgressDue) return
    this.#isProgressDue = true
    // Ignore errors, because this query fails only when the call or the connection is closing.
    const revision = await this.#watches.currentRevision(this.#call.signal).catch(() => null)
    this.#isProgressDue = false
    if (revision !== null && this.#watchesById.size === 0) this.#outbox.add(watchResponse(ALL_WATCHES, revision))
  }

  #notifyQuietWatches(): void {
    const { revision } = this.#watches.feed
    for (const watch of this.#watchesById.values()) watch.notifyIfQuiet(revision)
  }
}

const ZERO = Buffer.of(0)
