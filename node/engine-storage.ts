import { Pacer } from '../proto/util/pacer.ts'
import type { EngineHost } from './engine/engine.ts'
import { EVENT_LOOP, rest } from './shared/event-loop.ts'
import { LostEntryError, SnapshotLimitError, type Store } from './store/index.ts'

/** What the engine's storage needs from its node. */
export interface StorageOwner {
  isStopping(): boolean
  /** Reports a fatal error. */
  fail(why: string, error: unknown): void
}

/** Encoded sizes of the snapshot chunks sent to other nodes. */
export interface ChunkSizes {
  /** Chunk size when a new leader is catching up: small enough to be read, sent and merged between two heartbeats. */
  readonly urgentBytes: number
  /** Chunk size for non-urgent transfers: small enough that reading a chunk does not noticeably delay clients. */
  readonly bytes: number
  /** Overrides the amount of local data that one received chunk may replace. */
  readonly replacedBytes?: number | undefined
}

const CHUNK_SIZES: ChunkSizes = { urgentBytes: 512 * 1024, bytes: 64 * 1024 }
/**
 * After this time, a chunk is sent even if it is not full. The receiver discards a late chunk and asks again, so slower
 * reads would pile up without making progress.
 */
const READ_MS_MAX = 200
/** The local data that one received chunk may replace, as a multiple of the chunk size: 16 MiB, or 4,096 small rows. */
const REPLACED_CHUNKS_MAX = 256

/**
 * Adapts a store to the engine's storage interface. A disk failure is fatal to the node. Only simulated nodes override
 * `loop` and `sizes`.
 */
export function storageOf(
  store: Store,
  owner: StorageOwner,
  loop = EVENT_LOOP,
  sizes = CHUNK_SIZES,
): Pick<
  EngineHost,
  | 'write'
  | 'flush'
  | 'holdsStorage'
  | 'isBacklogged'
  | 'areSyncsCostly'
  | 'syncMs'
  | 'serve'
  | 'shorten'
  | 'storedChunk'
  | 'files'
  | 'measure'
> {
  const failReading = (why: string, error: unknown): void => {
    if (!owner.isStopping()) owner.fail(why, error)
  }
  const pacer = new Pacer()
  const paced = async <T>(read: () => Promise<T>): Promise<T> => {
    const startedMs = loop.nowMs()
    const result = await read()
    await rest(pacer.restMs(loop.nowMs() - startedMs, store.activity), loop)
    return result
  }
  return {
    write: (writes, durable, isDeferred) => {
      store.write(writes, isDeferred).then(durable, (error: unknown) => owner.fail('the disk failed', error))
      const { failure } = store
      if (failure === null) return
      // The writes were lost, so throw to stop the engine immediately. Otherwise a leader would run its next programs
      // on stale data and return wrong results.
      owner.fail('the disk failed', failure)
      throw failure
    },
    flush: () => store.flush(),
    holdsStorage: () => store.isHeld,
    isBacklogged: () => store.isBacklogged,
    areSyncsCostly: () => store.areSyncsCostly,
    syncMs: () => store.syncMs,
    serve: ({ after: above, cursor }, isUrgent, done) => {
      const deadlineMs = loop.nowMs() + READ_MS_MAX
      const isLate = () => loop.nowMs() > deadlineMs
      const chunk = isUrgent
        ? store.chunk(above, cursor, sizes.urgentBytes, isLate)
        : paced(() => store.chunk(above, cursor, sizes.bytes, isLate))
      chunk.then(done, (error: unknown) => isUnanswerable(error) || failReading('reading a snapshot failed', error))
    },
    shorten: (chunk, wholeFrom) =>
      store.merged.shorten(chunk, wholeFrom, sizes.replacedBytes ?? REPLACED_CHUNKS_MAX * sizes.bytes),
    storedChunk: ({ cursor, slotMin }, done) => {
      storedChunk(store, cursor, slotMin, sizes.bytes).then(
        done,
        (error: unknown) => isUnanswerable(error) || failReading('the disk failed', error),
      )
    },
    files: {
      partBytes: 2 * sizes.bytes,
      offer: () => store.offerFile(),
      paced,
      mayReceive: () => store.mayReceiveFile,
      receive: (bytes) => store.receiveFile(bytes),
      discard: () => store.discardFile(),
      install: async (file) => {
        await store.installFile(file)
        failReading('the disk failed', store.failure)
      },
    },
    measure: (isSettled, done) => {
      store.measure(isSettled).then(done, (error: unknown) => failReading('the disk failed', error))
    },
  }
}

/** The peer asks again, or asks another member, if it receives no response. */
function isUnanswerable(error: unknown): boolean {
  return error instanceof LostEntryError || error instanceof SnapshotLimitError
}

async function storedChunk(store: Store, cursor: string, slotMin: number, bytesMax: number) {
  const snapshot = await store.snapshot(slotMin)
  try {
    return { ...(await snapshot.chunk(cursor, bytesMax)), upTo: snapshot.complete }
  } finally {
    snapshot.release()
  }
}
