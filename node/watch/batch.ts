import { WatchBatchTag, WatchResponseTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { WireReader } from '../../proto/wire/reader.ts'

/** A smaller difference between a decree's time and the members' clocks is normal skew. */
const AHEAD_MS_MIN = 1_000

/** The contents of a `WatchBatch` message, except for the watch id, which `EncodedBatches.encodeFor` adds later. */
export interface Batch {
  readonly revision: number
  /** Encoded `KeyChange` messages. */
  readonly changes: readonly Uint8Array[]
  readonly merged?: boolean
  readonly reset?: boolean
  readonly more?: boolean
  readonly again?: boolean
  /** For a live query, an encoded `Response`. */
  readonly result?: Uint8Array
}

/** The result of asking a watch for its next batches. */
export type Progress<Result = EncodedBatches> =
  | Result
  /** The watch has used up its work budget, and continues in a later turn of the event loop. */
  | 'later'
  /** The watch cannot continue until the next decree arrives. */
  | 'waiting'
  /** The client is up to date. */
  | 'idle'

/**
 * A sequence of consecutive batches. The encoding omits the watch id, so that several watches can share the same bytes.
 */
export class EncodedBatches {
  readonly count: number
  /** The revision of the last batch. */
  readonly revision: number
  /** Whether the last batch is incomplete. If so, its remaining parts will follow. */
  readonly more: boolean
  /** The encoded batches, each prefixed with its length. */
  readonly #encoded: Uint8Array
  /**
   * Caches the last result of `encodeFor`. Different clients often use the same watch ids, and can then share one
   * encoded response.
   */
  #latest: { readonly ids: string; readonly encoded: Uint8Array } | null = null

  /**
   * Copies the batches into a new buffer. Otherwise each change would keep the whole decree that it came from in
   * memory. `timeMs` is sent only if the watch's `prefix` asks for it. `clockMs` is the time on the members' clocks.
   */
  constructor(batches: readonly Batch[], prefix = '', timeMs = 0, clockMs: number | null = null) {
    const aheadMs = prefix === ALL_ENTRIES && clockMs !== null ? timeMs - clockMs : 0
    this.count = batches.length
    this.revision = batches.at(-1)?.revision ?? 0
    this.more = batches.at(-1)?.more === true
    this.#encoded = encodedBy((writer) => {
      for (const { revision, changes, merged, reset, more, again, result } of batches) {
        writer.fork().uint32(WatchBatchTag.revision).uint64(revision)
        for (const change of changes) writer.uint32(WatchBatchTag.changes).bytes(change)
        if (merged) writer.uint32(WatchBatchTag.merged).bool(true)
        if (reset) writer.uint32(WatchBatchTag.reset).bool(true)
        if (more) writer.uint32(WatchBatchTag.more).bool(true)
        if (again) writer.uint32(WatchBatchTag.again).bool(true)
        if (result) writer.uint32(WatchBatchTag.result).bytes(result)
        if (prefix === ALL_ENTRIES) writer.uint32(WatchBatchTag.timeMs).uint64(timeMs)
        if (aheadMs > AHEAD_MS_MIN) writer.uint32(WatchBatchTag.timeAheadMs).uint64(aheadMs)
        writer.join()
      }
    })
  }

  get bytes(): number {
    return this.#encoded.length
  }

  /** Encodes a `WatchResponse` that carries the batches to the watches with these ids. */
  encodeFor(ids: readonly number[]): Uint8Array {
    const key = ids.join()
    if (this.#latest?.ids === key) return this.#latest.encoded
    const [first = 0, ...also] = ids
    const head = encodedBy((writer) => {
      writer.uint32(WatchBatchTag.watch).uint64(first)
      if (also.length === 0) return
      writer.uint32(WatchBatchTag.also).fork()
      for (const id of also) writer.uint64(id)
      writer.join()
    })
    const encoded = encodedBy((writer) => {
      for (const reader = new WireReader(this.#encoded); reader.pos < this.bytes; ) {
        const batch = reader.bytes()
        writer
          .uint32(WatchResponseTag.batches)
          .uint32(head.length + batch.length)
          .raw(head)
          .raw(batch)
      }
    })
    // A single batch is cheap to encode again, so it is not worth caching.
    if (this.count > 1) this.#latest = { ids: key, encoded }
    return encoded
  }
}

/** Encodes a `WatchResponse` that rejects a watch. */
export function encodeRejection(id: number, why: string): Uint8Array {
  return encodedBy((writer) =>
    writer
      .uint32(WatchResponseTag.batches)
      .fork()
      .uint32(WatchBatchTag.watch)
      .uint64(id)
      .uint32(WatchBatchTag.refused)
      .string(why)
      .join(),
  )
}
