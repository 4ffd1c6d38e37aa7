import { WatchResponseTag } from '../../proto/gen/decree/v1/store.tags.ts'
import type { SlicedWork } from '../../proto/util/sliced-work.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { LIMITS } from '../shared/limits.ts'
import { unlessLost } from '../store/index.ts'
import { type EncodedBatches, encodeRejection } from './batch.ts'
import type { WatchOptions } from './options.ts'
import type { Watch } from './watch.ts'

/** The response stream to one client. */
export interface WatchCall {
  /** Sends an encoded `WatchResponse`. Calls `written` asynchronously when the client can accept more. */
  write(response: Uint8Array, written: () => void): void
  /** Ends the call so that the client switches to another node. `why` is a full sentence. */
  reject(why: string): void
}

/**
 * Cost estimates that are used to limit a stream's work per event loop turn. Sending one byte costs one unit. Examining
 * a chunk of rows costs `ROWS_UNITS`, and polling a watch costs `READ_UNITS`.
 */
const ROWS_UNITS = 256 * 1024
const READ_UNITS = 1_024
/** Typical encoded size of a watch id. A shared batch carries one id for each watch that receives it. */
const ID_BYTES = 2
/**
 * When several watches need the same batches, each batch is sent once with a list of watch ids. These constants limit
 * the length of each list and the combined length of the lists.
 */
const SHARING_WATCHES_MAX = 1_000
const SHARED_IDS_MAX = 100_000

/** The part of a `Watch` that a `WatchStream` uses. */
export interface StreamedWatch extends Pick<Watch, 'isBehind' | 'effort' | 'read'> {
  /** Neighbouring watches with the same key usually need the same batches, which the stream then sends only once. */
  readonly sharingKey: string
}

/** A subscription to a live query. It does not belong to the hub, and never waits for a decree. */
export interface StreamedQuery extends StreamedWatch {
  unsubscribe(): void
}

/** The part of a `WatchHub` that a `WatchStream` uses. */
export interface StreamHub<W> {
  readonly options: Pick<WatchOptions, 'responseBytes' | 'unreadBytesMax'>
  readonly isReady: boolean
  /** The hub has dispatched all changes up to this revision, and has woken the affected watches. */
  readonly revision: number
  await(watch: W): void
  close(watch: W): void
}

interface OpenWatch<W> {
  readonly id: number
  readonly watch: W | StreamedQuery
  readonly wake: () => void
  isPaused: boolean
  /** Whether the client has been sent only some parts of a batch. */
  isMidBatch: boolean
}

/** Multiplexes all the watches of one streaming call onto its response stream. */
export class WatchStream<W extends StreamedWatch = Watch> {
  readonly #hub: StreamHub<W>
  readonly #work: SlicedWork
  readonly #slice = (units: number): number =>
    unlessLost(
      () => this.#runSlice(units),
      () => this.#endAfterDamage(),
    )
  readonly #call: WatchCall
  readonly #open = new Map<number, OpenWatch<W>>()
  /** Watches that may have something to send, in round-robin order. */
  readonly #ready = new Set<OpenWatch<W>>()
  /** Watches that are waiting for the next decree. */
  readonly #waiting = new Set<OpenWatch<W>>()
  #unreadBytes = 0
  #isProgressDue = false
  #isClosed = false

  constructor(hub: StreamHub<W>, work: SlicedWork, call: WatchCall) {
    this.#hub = hub
    this.#work = work
    this.#call = call
  }

  get size(): number {
    return this.#open.size
  }

  has(id: number): boolean {
    return this.#open.has(id)
  }

  /**
   * Adds a watch to the stream. `begin` creates the watch. The watch must call `wake` whenever it has something to
   * send.
   */
  add(id: number, begin: (wake: () => void) => W | StreamedQuery): void {
    const wake = (): void => {
      this.#waiting.delete(open)
      this.#ready.add(open)
      if (this.hasRoom) this.#work.add(this.#slice)
    }
    const open: OpenWatch<W> = { id, watch: begin(wake), wake, isPaused: false, isMidBatch: false }
    this.#open.set(id, open)
    wake()
  }

  /**
   * Notifies the client that a watch cannot start. If the client has too many unread responses, ends the call instead.
   */
  deny(id: number, why: string): void {
    if (this.#isClosed) return
    if (this.#unreadBytes > LIMITS.clientBacklogBytesMax) return this.reject('the client is not reading its responses.')
    this.#send([encodeRejection(id, why)])
  }

  /** Holds back the further parts of a watch's batches, or releases them. See `WatchRequest.pause` in store.proto. */
  setPaused(id: number, isPaused: boolean): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    open.isPaused = isPaused
    if (!isPaused) open.wake()
  }

  remove(id: number): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    this.#open.delete(id)
    this.#ready.delete(open)
    this.#waiting.delete(open)
    if ('unsubscribe' in open.watch) open.watch.unsubscribe()
    else this.#hub.close(open.watch)
  }

  /** Closes all watches. Nothing is sent afterwards. */
  close(): void {
    this.#isClosed = true
    this.#work.remove(this.#slice)
    for (const id of [...this.#open.keys()]) this.remove(id)
  }

  /** Closes the stream with an error. The client receives `why` as the message. */
  reject(why: string): void {
    if (this.#isClosed) return
    this.close()
    this.#call.reject(why)
  }

  /** Sends a heartbeat. It tells the client the revision up to which all changes have been sent. */
  sendHeartbeat(): void {
    // A client with unread responses needs no heartbeat.
    if (this.#unreadBytes === 0) this.#send([])
  }

  /** Schedules a progress notification. Once every watch has caught up, the client receives the current revision. */
  requestProgress(): void {
    this.#isProgressDue = true
    if (this.hasRoom) this.#work.add(this.#slice)
  }

  /** Makes the client resume its watches on another node. */
  #endAfterDamage(): number {
    this.reject('a record that a watch needs is damaged on this node.')
    return READ_UNITS
  }

  #runSlice(units: number): number {
    if (this.#isClosed) return 0
    const { responseBytes, unreadBytesMax } = this.#hub.options
    const bytesMax = Math.min(responseBytes, unreadBytesMax - this.#unreadBytes)
    let parts: Part[] = []
    let bytes = 0
    let spent = 0
    for (const open of this.#ready) {
      const last = parts.at(-1)
      const isFull = spent >= units || bytes >= bytesMax
      // Stop when the response is full. Make an exception if this watch might share the previous watch's batches,
      // because sharing takes very little space.
      if (isFull && (last === undefined || !mayShare(last, open))) break
      const batches = this.#read(open)
      spent += READ_UNITS + open.watch.effort * ROWS_UNITS
      if (last !== undefined && batches === last.batches && mayShare(last, open)) {
        last.ids.push(open.id)
        bytes += ID_BYTES * batches.count
        continue
      }
      if (batches !== null) {
        // If the response is full, send it and start a new one. Otherwise, two large values could end up in one
        // response and exceed the client's maximum message size.
        if (isFull) {
          this.#sendParts(parts, 0)
          parts = []
        }
        parts.push({ ids: [open.id], sharingKey: open.watch.sharingKey, batches })
        bytes += batches.bytes + ID_BYTES * batches.count
        spent += batches.bytes
      }
      if (isFull) break
    }
    if (parts.length > 0) this.#sendParts(parts, this.#revision)
    if (this.#isProgressDue && this.#revision > 0) {
      this.#isProgressDue = false
      this.#send([])
    }
    if (this.#ready.size > 0 && this.hasRoom) this.#work.add(this.#slice)
    return spent
  }

  /** Whether the client has read enough for the stream to send more. */
  get hasRoom(): boolean {
    return this.#unreadBytes < this.#hub.options.unreadBytesMax
  }

  /**
   * Returns a watch's next batches, or null if there is nothing to send now. Requeues the watch if it may have more to
   * send.
   */
  #read(open: OpenWatch<W>): EncodedBatches | null {
    this.#ready.delete(open)
    if (open.isPaused && open.isMidBatch) return null
    const progress = open.watch.read(this.#hub.options.responseBytes)
    if (progress === 'idle') return null
    if (progress === 'waiting') {
      this.#waiting.add(open)
      if (!('unsubscribe' in open.watch)) this.#hub.await(open.watch)
      return null
    }
    // Requeue at the back, so that every watch gets its turn.
    this.#ready.add(open)
    if (progress === 'later') return null
    open.isMidBatch = progress.more
    return progress
  }

  #sendParts(parts: readonly Part[], revision: number): void {
    this.#send(
      parts.map(({ ids, batches }) => batches.encodeFor(ids)),
      revision,
    )
  }

  /**
   * Sends several encoded `WatchResponse` messages as one. This works because Protobuf decodes concatenated messages as
   * a single merged message.
   */
  #send(messages: readonly Uint8Array[], revision = this.#revision): void {
    const response = encodedBy((writer) => {
      for (const message of messages) writer.raw(message)
      if (revision > 0) writer.uint32(WatchResponseTag.revision).uint64(revision)
    })
    this.#unreadBytes += response.length
    this.#call.write(response, () => {
      this.#unreadBytes -= response.length
      if (!this.#isClosed && (this.#ready.size > 0 || this.#isProgressDue)) this.#work.add(this.#slice)
    })
  }

  /** The revision up to which the client has been sent all changes, or 0 if any watch is behind. */
  get #revision(): number {
    if (!this.#hub.isReady) return 0
    for (const open of this.#ready) if (open.watch.isBehind) return 0
    for (const open of this.#waiting) if (open.watch.isBehind) return 0
    return this.#hub.revision
  }
}

/** A group of consecutive batches in a response, and the ids of the watches that receive those batches. */
interface Part {
  readonly ids: number[]
  readonly sharingKey: string
  readonly batches: EncodedBatches
}

/** Whether the watch might be able to reuse the batches in this `Part`. The caller must still compare the batches. */
function mayShare({ ids, sharingKey, batches }: Part, { id, watch }: OpenWatch<StreamedWatch>): boolean {
  const hasRoom = ids.length < SHARING_WATCHES_MAX && ids.length * batches.count < SHARED_IDS_MAX
  return hasRoom && watch.sharingKey === sharingKey && id !== ids[0]
}
