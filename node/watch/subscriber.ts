import { hash } from 'node:crypto'
import { Response } from '../../proto/gen/decree/v1/store.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { EncodedBatches, type Progress } from './batch.ts'
import type { StreamedQuery, WatchStream } from './stream.ts'

/** A result or failure of a live query. Its subscribers share the encoding. */
export class Update {
  readonly batches: EncodedBatches
  readonly digest: string
  /** The number of subscribers that have yet to send this update. */
  holders = 0

  /** `result` is an encoded `Response`. Equal results must have equal encodings. */
  constructor(result: Uint8Array, revision = 0) {
    this.batches = new EncodedBatches([{ revision, changes: [], result }])
    this.digest = hash('sha256', result, 'base64')
  }

  static failure(code: string, message: string, subject?: string): Update {
    const value = { code, message, subject, unknown: false, position: undefined, retryAfterMs: 0 }
    return new Update(encoded(Response, { number: 0, kind: { $case: 'failed', value } }))
  }
}

export type SubscriberStream = Pick<WatchStream<StreamedQuery>, 'add' | 'hasRoom' | 'reject'>

/** The scheduler, as its subscribers see it. */
export interface Publisher {
  /** The total size of the updates that have holders. */
  unsentBytes: number
  /** Requests a run that starts after this call. */
  refresh(subscriber: Subscriber): void
  leave(subscriber: Subscriber): void
}

/** One subscription to a live query. It holds at most one unsent update. */
export class Subscriber implements StreamedQuery {
  /** The query's id. */
  readonly sharingKey: string
  readonly isBehind = false
  readonly effort = 0
  readonly stream: SubscriberStream
  /** The number of runs that the node had started when the subscriber joined. Their results may be too old for it. */
  readonly joinedAfter: number
  readonly #publisher: Publisher
  #wake = (): void => {}
  #unsent: Update | null = null
  #sentDigest = ''
  #hasSkipped = false

  /** Adds the subscriber to `stream`, as the watch `id`. */
  constructor(publisher: Publisher, queryId: string, joinedAfter: number, stream: SubscriberStream, id: number) {
    this.#publisher = publisher
    this.sharingKey = queryId
    this.joinedAfter = joinedAfter
    this.stream = stream
    stream.add(id, (wake) => {
      this.#wake = wake
      return this
    })
  }

  get hasUnsent(): boolean {
    return this.#unsent !== null
  }

  get hasSkipped(): boolean {
    return this.#hasSkipped
  }

  /** Replaces the unsent update. Nothing is sent if the client already has the same result. */
  offer(update: Update): void {
    this.#hasSkipped = false
    this.#hold(update.digest === this.#sentDigest ? null : update)
    if (this.hasUnsent) this.#wake()
  }

  /** Omits a result because the stream is full. The subscriber requests a new run when the stream has room again. */
  skip(): void {
    this.#hasSkipped = true
    this.#wake()
  }

  read(): Progress {
    if (this.#hasSkipped) this.#publisher.refresh(this)
    this.#hasSkipped = false
    const update = this.#unsent
    if (update === null) return 'idle'
    this.#hold(null)
    this.#sentDigest = update.digest
    return update.batches
  }

  unsubscribe(): void {
    this.#hold(null)
    this.#publisher.leave(this)
  }

  #hold(update: Update | null): void {
    const before = this.#unsent
    if (before !== null && --before.holders === 0) this.#publisher.unsentBytes -= before.batches.bytes
    if (update !== null && update.holders++ === 0) this.#publisher.unsentBytes += update.batches.bytes
    this.#unsent = update
  }
}
