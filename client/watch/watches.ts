import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { onAbort } from '../session/cancellation.ts'
import type { Connection } from '../session/connection.ts'
import { DeliveryQueue } from './delivery-queue.ts'
import { type Feed, type FeedEvents, openFeed } from './feed.ts'
import { LiveFeed } from './live-query.ts'
import type { Position } from './position.ts'
import { Watching } from './watching.ts'

/** The starting revision and options for a new watch. */
export interface WatchStart {
  /** Deliver changes after this revision. */
  readonly after: Promise<number>
  /** See `Position.lineage`. */
  readonly lineage?: string | undefined
  /** Whether to deliver the first batch of changes even if nothing has changed. */
  readonly deliversEmptyFirstBatch: boolean
  /** Whether each change includes the key's previous entry. Defaults to false. */
  readonly previous?: boolean | undefined
  /** See `WatchOptions`. */
  readonly parts?: boolean | undefined
  readonly progress?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

/** Manages all watches on a connection. */
export class Watches {
  readonly #session: Connection
  readonly feed: Feed
  readonly live: LiveFeed
  readonly #deliveries = new DeliveryQueue()
  readonly #all = new Set<Watching>()
  readonly #onClose = new Set<(error: DecreeError) => void>()
  #isClosed = false

  constructor(session: Connection, events?: FeedEvents) {
    this.#session = session
    this.feed = openFeed(session, events)
    this.live = new LiveFeed(session)
  }

  /**
   * Returns the current revision by running an empty program. The request is sent immediately, ahead of later calls,
   * and waits indefinitely for a leader.
   */
  async currentRevision(signal?: AbortSignal): Promise<number> {
    const options = { timeoutMs: Number.POSITIVE_INFINITY, signal }
    const response = await this.#session.execute({ text: '', parameters: [] }, false, options)
    if (response.$case === 'committed') return response.value.revision
    throw new DecreeError('protocol_error', 'an empty program was reported as aborted')
  }

  /** Returns where a watch starts: at `position`, or else at the current revision. */
  startAt(position: Position | undefined, signal?: AbortSignal): Pick<WatchStart, 'after' | 'lineage' | 'signal'> {
    const after = position === undefined ? this.currentRevision(signal) : Promise.resolve(position.revision)
    return { after, lineage: position?.lineage, signal }
  }

  /** Starts a watch. The caller must end it. */
  begin(prefix: string, start: WatchStart): Watching {
    const { after, lineage, deliversEmptyFirstBatch, signal, previous = false, parts, progress } = start
    const watching: Watching = new Watching(
      this.feed,
      this.#deliveries,
      { prefix, previous, parts, progress },
      deliversEmptyFirstBatch,
      () => {
        forget?.()
        this.#all.delete(watching)
      },
    )
    this.#all.add(watching)
    const cancel = () =>
      watching.end(new DecreeError('cancelled', 'the watch was cancelled', { cause: signal?.reason }))
    const forget = signal && onAbort(signal, cancel)
    after.then(
      (revision) => watching.start(revision, lineage),
      (error: unknown) => watching.end(DecreeError.from(error)),
    )
    if (this.#isClosed) watching.end(closed())
    if (signal?.aborted) cancel()
    if (this.#all.size > LIMITS.watchesMax || this.feed.isFull) watching.end(tooManyWatches())
    return watching
  }

  /**
   * Registers `end` to run when the connection closes, and returns an unregister function. Use this method to clean up
   * subscriptions that were not created through this class.
   */
  onClose(end: (error: DecreeError) => void): () => void {
    this.#onClose.add(end)
    return () => this.#onClose.delete(end)
  }

  /** Fails all watches with `closed`. */
  close(): void {
    this.#isClosed = true
    this.live.close(closed())
    for (const watching of this.#all) watching.end(closed())
    for (const end of this.#onClose) end(closed())
  }
}

function tooManyWatches(): DecreeError {
  const message = `a connection can have up to ${LIMITS.watchesMax} watches; open another one for more`
  return new DecreeError('limit_exceeded', message)
}

function closed(): DecreeError {
  return new DecreeError('closed', 'the connection was closed')
}
