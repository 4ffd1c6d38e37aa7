import { memoize } from '../../lang/lru.ts'
import type { Failed, Program, WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { LIVE_PREFIX } from '../../proto/wire/entries-format.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError, errorCode } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { notesIn } from '../program/notes.ts'
import { onAbort } from '../session/cancellation.ts'
import type { Connection } from '../session/connection.ts'
import { type Feed, type FeedConsumer, openFeed, programBytes } from './feed.ts'

export interface LiveOptions {
  /** Ends the iteration with the error `cancelled`. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called with `stale` when the query loses its server, or has been waiting for a run for three seconds. Called with
   * `current` when the first result arrives, and after each recovery, even if the result is unchanged. If the callback
   * throws, the iteration throws that error.
   */
  readonly onStatus?: ((status: 'current' | 'stale', reason?: DecreeError) => void) | undefined
}

export interface EncodedLiveResult {
  readonly status: 'committed' | 'aborted'
  readonly value: WireValue
}

/** Returns what a query remembers of its last value to recognize a repeat: the value itself, or a digest. */
type Fingerprint = (value: WireValue) => Uint8Array

/** Copies a value out of its response, once for all the queries that receive it. */
const sharedCopy = memoize(unshared)

/** A connection's live queries. They share one stream, which is separate from that of the watches. */
export class LiveFeed {
  readonly #feed: Feed
  readonly #all = new Set<LiveQuery>()
  #closedError: DecreeError | undefined

  constructor(connection: Connection) {
    this.#feed = openFeed(connection)
  }

  /** Starts a query, or throws a DecreeError. The caller must `stop` the query. */
  begin(program: Program, { signal, onStatus }: LiveOptions, fingerprint: Fingerprint = (value) => value): LiveQuery {
    const cancelled = () => new DecreeError('cancelled', 'the live query was cancelled', { cause: signal?.reason })
    if (this.#closedError !== undefined) throw this.#closedError
    if (signal?.aborted) throw cancelled()
    if (this.#feed.isFull)
      throw new DecreeError('limit_exceeded', `a connection can have up to ${LIMITS.watchesMax} live queries`)
    if (programBytes(program) > LIMITS.requestBytesMax)
      throw new DecreeError('limit_exceeded', `a request must not exceed ${LIMITS.requestBytesMax} bytes`)
    const query: LiveQuery = new LiveQuery(program, onStatus, fingerprint, () => {
      forget?.()
      this.#all.delete(query)
      this.#feed.remove(id)
    })
    const forget = signal && onAbort(signal, () => query.stop(cancelled()))
    const id = this.#feed.add(query)
    this.#all.add(query)
    return query
  }

  close(error: DecreeError): void {
    this.#closedError = error
    for (const query of this.#all) query.stop(error)
  }
}

/** One subscription. It keeps only the newest unread result. */
export class LiveQuery implements FeedConsumer {
  readonly prefix = LIVE_PREFIX
  readonly after = 0
  readonly program: Program
  lineage: string | undefined
  /** An error explains why the latest result may be out of date. */
  status: 'starting' | 'current' | DecreeError = 'starting'
  isStopped = false
  readonly #onStatus: LiveOptions['onStatus']
  readonly #fingerprint: Fingerprint
  readonly #onStopped: () => void
  #error: unknown
  #taken: { readonly status: string; readonly fingerprint: Uint8Array } | undefined
  #unread: EncodedLiveResult | undefined
  readonly #waiting: (() => void)[] = []

  constructor(program: Program, onStatus: LiveOptions['onStatus'], fingerprint: Fingerprint, onStopped: () => void) {
    this.program = program
    this.#onStatus = onStatus
    this.#fingerprint = fingerprint
    this.#onStopped = onStopped
  }

  get unreadValue(): WireValue | undefined {
    return this.#unread?.value
  }

  /** Returns the unread result, if any. Throws if the query has failed. */
  take(): EncodedLiveResult | undefined {
    if (this.#error !== undefined) throw this.#error
    const result = this.#unread
    this.#unread = undefined
    if (result !== undefined) this.#taken = { status: result.status, fingerprint: this.#fingerprint(result.value) }
    return result
  }

  /** Resolves when a result arrives, the status changes, or the query stops. */
  changed(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /** Resolves when there is an unread result, or the query has stopped. */
  async settled(): Promise<void> {
    while (this.#unread === undefined && !this.isStopped) await this.changed()
  }

  /** Waits for the next result. Returns undefined if the query has stopped without an error. */
  async next(): Promise<EncodedLiveResult | undefined> {
    while (this.#unread === undefined && !this.isStopped) await this.changed()
    return this.take()
  }

  stop(error?: unknown): void {
    if (this.isStopped) return
    this.isStopped = true
    this.#error = error
    this.#unread = undefined
    this.#onStopped()
    this.#wake()
  }

  setStatus(status: 'current' | DecreeError): void {
    const isSame = status === 'current' ? this.status === status : typeof this.status === 'object'
    this.status = status
    // The callback may close the connection, so it must not run in the middle of the feed's work.
    if (!isSame) Promise.resolve(status).then((reported) => this.#report(reported))
    this.#wake()
  }

  #report(status: 'current' | DecreeError): void {
    if (this.isStopped) return
    try {
      if (status === 'current') this.#onStatus?.(status)
      else this.#onStatus?.('stale', status)
    } catch (error) {
      this.stop(error)
    }
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  // --- Methods called by the feed ---

  rejectionIn({ result }: WatchBatch): DecreeError | undefined {
    // After a timeout, the server keeps trying.
    if (result?.kind?.$case !== 'failed' || result.kind.value.code === 'timeout') return undefined
    const error = errorOf(result.kind.value)
    // The feed may take a while to renew the token.
    this.setStatus(error)
    return error
  }

  received({ result }: WatchBatch): void {
    const kind = result?.kind
    if (kind?.$case === 'failed') return this.setStatus(errorOf(kind.value))
    if ((kind?.$case !== 'committed' && kind?.$case !== 'aborted') || kind.value.value === undefined)
      return this.stop(new DecreeError('protocol_error', 'the server sent an update without a result'))
    const status = kind.$case
    const value = sharedCopy(kind.value.value)
    // A new server repeats the result, and a result can change back before the application has read it.
    const isRepeat =
      this.#taken?.status === status && Buffer.compare(this.#taken.fingerprint, this.#fingerprint(value)) === 0
    this.#unread = isRepeat ? undefined : { status, value }
    this.setStatus('current')
  }

  progressed(): void {}

  interrupted(reason: DecreeError): void {
    this.setStatus(reason)
  }

  end(error: DecreeError): void {
    this.stop(error)
  }
}

function errorOf({ code, message, position, notes, readable, subject }: Failed): DecreeError {
  const details = { position, notes: notesIn({ notes }), readable: readable?.prefixes, subject }
  return new DecreeError(errorCode(code), message, details)
}
