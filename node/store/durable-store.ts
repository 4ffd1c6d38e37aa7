import { randomBytes } from 'node:crypto'
import { reasonOf } from '../../proto/util/reason.ts'
import type { Write } from '../core/index.ts'
import { EVENT_LOOP, type EventLoop } from '../shared/event-loop.ts'
import { CHECKPOINTER_DEFAULTS, Checkpointer, type CheckpointerOptions, recoverInSteps } from './checkpointer.ts'
import { type DeletionOptions, DeletionRecovery, type RecoveringStore, type RetryWrite } from './deletion-recovery.ts'
import { closedError, ReplacedError, SnapshotLimitError, StoreError, unreadable, WriteError } from './errors.ts'
import { type ChunkRead, readChunk } from './format/chunk.ts'
import { positionOf } from './format/cursor.ts'
import type { OpenStorage, Storage } from './storage.ts'
import type { IdentityWrite, ReadView, Restored, Usage } from './store.ts'
import { type Pausable, runInTurns } from './tables.ts'
import { adoptionOf } from './transfer/adoption.ts'
import type { OfferedFile, ReceivedFile } from './transfer/file-transfer.ts'
import type { MergedRows } from './transfer/merged-rows.ts'
import { type StoreSnapshot, takeSnapshot } from './transfer/snapshot.ts'
import { STORE_ID_BYTES } from './wal/frame.ts'

export interface DurableStoreOptions extends CheckpointerOptions, DeletionOptions {
  /** Whether `close` writes a checkpoint, so that there is no log to replay at the next startup. Default true. */
  readonly checkpointsOnClose: boolean
  /** The store offers its files only if they hold this many bytes. Default 32 MiB; less is quickly sent as rows. */
  readonly offeredBytesMin: number
  /** Generates the 16-byte id of a new store. */
  readonly newStoreId: () => Uint8Array
}

const OFFERED_BYTES_MIN = 32 * 2 ** 20
/** The checkpoint for a new node gives way to clients for at most this long. */
const OFFER_PATIENCE_MS = 25_000
/** Each open snapshot keeps the rows that are replaced meanwhile. */
const SNAPSHOTS_MAX = 100

/**
 * Opens a store on top of `storage`. The storage is closed together with the store, or immediately if opening fails.
 * `loop` defaults to the real event loop and is overridden only in simulation.
 *
 * Rejects with a StoreError in the same cases as `Storage.open`, and with a WriteError if a write fails.
 */
export async function openStore(
  storage: Storage,
  options: Partial<DurableStoreOptions> = {},
  loop = EVENT_LOOP,
): Promise<DurableStore> {
  let first: Parameters<DurableStore['fail']> | null = null
  let handle: DurableStore['fail'] = () => undefined
  const fail: DurableStore['fail'] = (...failure) => {
    first ??= failure
    handle(...failure)
  }
  /** Installs `next` as the failure handler, and replays the first failure if one has already occurred. */
  const setFailureHandler = (next: DurableStore['fail']): void => {
    handle = next
    if (first !== null) next(...first)
  }
  const opened = await storage.open((thrown) => fail(thrown, null))
  try {
    const host = {
      ...loop,
      newStoreId: options.newStoreId ?? (() => new Uint8Array(randomBytes(STORE_ID_BYTES))),
      failed: fail,
    }
    const recovered = await runInTurns(recoverInSteps(opened.tables, opened.log), loop)
    await opened.begin?.().catch((thrown: unknown) => Promise.reject(writeError(opened.tables.place, thrown)))
    const { checkpointBytes = CHECKPOINTER_DEFAULTS.checkpointBytes } = opened
    const checkpointer = new Checkpointer(opened.tables, opened.log, host, { checkpointBytes, ...options }, recovered)
    await new Promise<void>((resolve, reject) => {
      setFailureHandler((thrown) => reject(writeError(opened.tables.place, thrown)))
      checkpointer.begin(resolve)
    })
    const store = new DurableStore(opened, checkpointer, options, loop)
    setFailureHandler((...failure) => store.fail(...failure))
    return store
  } catch (thrown) {
    await opened.close(false)
    throw thrown
  }
}

/**
 * The durable state of one node. Opened by `openStore`.
 *
 * Once a write fails, all later writes fail too. The contents of the disk are then unknown, and the node must shut
 * down. The next process recovers from whatever is on disk.
 */
export class DurableStore {
  readonly checkpointer: Checkpointer
  readonly restored: Restored
  readonly view: ReadView
  readonly merged: MergedRows
  readonly #storage: OpenStorage
  readonly #place: string
  readonly #loop: EventLoop
  readonly #options: Partial<DurableStoreOptions>
  readonly #deletion: DeletionRecovery
  /** The `reject` functions of operations in progress, called if the disk fails. */
  readonly #writing = new Set<(error: Error) => void>()
  /** The error with which new writes are rejected, or null while the store still accepts writes. */
  #terminalError: Error | null = null
  #hasFailed = false
  readonly #reads = new Set<Promise<unknown>>()
  /** Snapshots that have not been released yet. */
  readonly #snapshots = new Set<StoreSnapshot>()
  /** Wakes a waiting `close` call once all in-flight writes have finished. */
  #onIdle: (() => void) | null = null
  #closing: Promise<void> | null = null
  /** The file that `discardFile` would delete. */
  #received: Promise<ReceivedFile | null> = Promise.resolve(null)
  /** Cancels the compaction in progress, if there is one. */
  #compaction: AbortController | null = null

  constructor(
    storage: OpenStorage,
    checkpointer: Checkpointer,
    options: Partial<DurableStoreOptions>,
    loop: EventLoop,
  ) {
    this.#storage = storage
    this.#place = storage.tables.place
    this.checkpointer = checkpointer
    this.#loop = loop
    this.#options = options
    this.restored = checkpointer.overlay.restored
    this.view = checkpointer.overlay.view
    this.merged = checkpointer.overlay.merged
    const store: RecoveringStore = {
      hasFailed: () => this.#hasFailed,
      loseLog: () => this.#loseLog(),
      checkpoint: (act) => this.#checkpoint(act),
      fail: (thrown) => this.fail(thrown),
    }
    this.#deletion = new DeletionRecovery(storage, store, options, loop)
  }

  /**
   * Applies `writes` as one atomic batch. `view` reflects the batch immediately, and the promise resolves once the
   * batch is durable.
   *
   * Calls may overlap, and their batches are applied in call order. A crash may lose batches that are not yet durable,
   * but if one batch survives, so do all earlier ones.
   *
   * A batch with `isDeferred` shares the sync of the next batch. If no batch follows, the caller must call `flush`.
   */
  write(writes: readonly (Write | IdentityWrite)[], isDeferred = false): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#terminalError !== null) return reject(this.#terminalError)
      this.#writing.add(reject)
      const durable = (): void => {
        this.#finishOperation(reject)
        resolve()
      }
      try {
        this.checkpointer.write(writes, durable, isDeferred)
      } catch (thrown) {
        this.fail(thrown)
      }
    })
  }

  /** A number that changes whenever clients read or write through this node. See `Pacer`. */
  get activity(): number {
    return this.checkpointer.activity
  }

  /** Records a client's request, so that background work gives way even to reads. */
  noteRequest(): void {
    this.checkpointer.requests += 1
  }

  /** Starts to write the deferred batches. */
  flush(): void {
    if (this.#hasFailed) return
    try {
      this.checkpointer.flush()
    } catch (thrown) {
      this.fail(thrown)
    }
  }

  /** Set once the storage has failed. From then on, `view` no longer reflects writes. */
  get failure(): Error | null {
    return this.#hasFailed ? this.#terminalError : null
  }

  /**
   * Whether the storage has high write latency. Before responding to a read, the leader normally waits for all pending
   * writes to commit. On slow storage, the leader waits only for the writes that affect the read.
   */
  get areSyncsCostly(): boolean {
    return this.#storage.isSlow?.() ?? false
  }

  /** See `OpenStorage.syncMs`. */
  get syncMs(): number {
    return this.#storage.syncMs?.() ?? 0
  }

  /** See `Checkpointer.isBacklogged`. */
  get isBacklogged(): boolean {
    return this.checkpointer.isBacklogged
  }

  /** Whether this process is certain that it still has exclusive access to the storage. See `OpenStorage.isHeld`. */
  get isHeld(): boolean {
    return this.#storage.isHeld?.() ?? true
  }

  /**
   * Reads the next chunk of a snapshot, in key order. The rows reflect every write made before the call.
   *
   * - `after` is a slot number. Only rows written in later slots are included.
   * - `cursor` is the cursor returned with the previous chunk, or empty for the first chunk.
   * - `bytesMax` is the approximate limit on the chunk's encoded size.
   *
   * Keep reading until the returned cursor is empty. An empty chunk does not mark the end.
   */
  async chunk(after: number, cursor: string, bytesMax: number, isLate?: () => boolean): Promise<ChunkRead> {
    const { overlay } = this.checkpointer
    return this.#read(readChunk(overlay.rowsAfter(after), overlay.view, after, positionOf(cursor), bytesMax, isLate))
  }

  /**
   * Returns a snapshot of all data. The caller must release it.
   *
   * By default, we write a checkpoint first, so the snapshot includes every write made before the call. Passing
   * `slotMin` can avoid the checkpoint. The snapshot then includes every write up to that slot, and possibly some
   * writes from later slots.
   */
  async snapshot(slotMin = Number.POSITIVE_INFINITY): Promise<StoreSnapshot> {
    if (this.#closing !== null) throw closedError(this.#place)
    const { overlay } = this.checkpointer
    const take = (): StoreSnapshot => {
      if (this.#snapshots.size >= SNAPSHOTS_MAX)
        throw new SnapshotLimitError(`${SNAPSHOTS_MAX} snapshots of this node's data are being read; try again later`)
      const read = <T>(work: Pausable<T>): Promise<T> => this.#read(work)
      const taken: StoreSnapshot = takeSnapshot(this.#storage.tables, overlay, read, () =>
        this.#snapshots.delete(taken),
      )
      this.#snapshots.add(taken)
      return taken
    }
    // Take the snapshot just as the checkpoint finishes, when the tables contain exactly the checkpointed state.
    return overlay.storedThrough < slotMin ? this.#checkpoint(take) : take()
  }

  /**
   * Writes a checkpoint, and returns the resulting files for a new node. The caller must release them. Returns null if
   * the new node should copy rows instead.
   */
  async offerFile(): Promise<(OfferedFile & { readonly keys: number }) | null> {
    const { tables, transfer } = this.#storage
    if (transfer === undefined || this.#closing !== null || this.merged.lostKeys.size > 0) return null
    const bytes = tables.bytes().used + this.checkpointer.bytesBehind
    if (bytes < (this.#options.offeredBytesMin ?? OFFERED_BYTES_MIN)) return null
    const hurryAtMs = this.#loop.nowMs() + OFFER_PATIENCE_MS
    const isUrgent = () => this.#loop.nowMs() > hurryAtMs
    // An earlier checkpoint would not do, because the members may have dropped the tombstones that follow it.
    return this.#checkpoint(() => ({ ...transfer.offer(), keys: tables.count('entries') }), isUrgent)
  }

  /** Whether the store can take another member's files. It must have no data and no vote to lose. */
  get mayReceiveFile(): boolean {
    const isWorking = this.#terminalError === null && !this.#deletion.isDeleted
    return isWorking && this.#storage.transfer !== undefined && this.checkpointer.overlay.isBlank
  }

  /** Creates an empty file for `installFile`, and discards the previous one. */
  receiveFile(bytes: number): Promise<ReceivedFile> {
    const file = this.discardFile().then(() => {
      if (this.#storage.transfer === undefined || !this.mayReceiveFile) throw closedError(this.#place)
      return this.#storage.transfer.receive(bytes)
    })
    this.#received = file.catch(() => null)
    return file
  }

  /** Deletes the received file, unless it is already replacing the tables. */
  async discardFile(): Promise<void> {
    const discarding = this.#received.then((file) => file?.discard())
    this.#received = Promise.allSettled([discarding]).then(() => null)
    await discarding
  }

  /**
   * Verifies a received file, and replaces the tables with it. A crash leaves either the old tables or the new ones. If
   * the file cannot be used, the promise rejects, and the store keeps working. Otherwise the store stops, and `failure`
   * is a ReplacedError.
   */
  async installFile(file: ReceivedFile): Promise<void> {
    const received = this.#received
    const checkWanted = (): void => {
      if (!this.mayReceiveFile || this.#received !== received) throw closedError(this.#place)
    }
    const theirs = await file.open()
    checkWanted()
    const changes = await this.#checkpoint(() => {
      checkWanted()
      const adoption = adoptionOf(theirs, this.#storage.tables)
      // The new state record refers to the current position in the log, so the log and the tables must stay as they are.
      this.checkpointer.end()
      this.checkpointer.loseLog()
      // This makes `close` wait for the end of the installation.
      this.#writing.add(() => undefined)
      this.#received = Promise.resolve(null)
      return adoption
    })
    const replaced = new ReplacedError(`the data in ${this.#place} was replaced by that of another member.`)
    const installed = file.install(changes).finally(() => file.discard())
    this.fail(await installed.then(() => replaced).catch((thrown: unknown) => thrown))
  }

  /**
   * Returns the store's disk usage. This reads no rows but does make system calls, so call it once a second rather than
   * per request.
   *
   * Deleted and replaced rows may count as used space until the next checkpoint. Set `isSettled` to force a checkpoint
   * before measuring.
   */
  async measure(isSettled: boolean): Promise<Usage> {
    if (this.#closing !== null) throw closedError(this.#place)
    // Throwing here lets a node detect a storage failure even while it is not writing.
    if (this.#hasFailed) throw this.#terminalError
    this.#deletion.check()
    const measure = (): Usage => {
      const { used, reusable, garbage = 0 } = this.#storage.tables.bytes()
      const { bytesBehind } = this.checkpointer
      const usedBytes = used + bytesBehind
      return { usedBytes, garbageBytes: garbage, reusableBytes: reusable, ...this.#storage.measure(bytesBehind) }
    }
    return isSettled && this.checkpointer.hasUnsavedWrites ? this.#checkpoint(measure) : measure()
  }

  /**
   * Rewrites the files without the values that were deleted or replaced before the call. Returns the size of the stored rows
   * before and after. The store keeps working, even if the promise rejects.
   */
  async compact(signal: AbortSignal): Promise<{ readonly bytesBefore: number; readonly bytesAfter: number }> {
    const { tables } = this.#storage
    if (tables.compact === undefined) throw new Error('this node has no data directory')
    if (this.#terminalError !== null || this.#deletion.isDeleted) throw closedError(this.#place)
    const fileBytes = (): number => {
      const { used, reusable, garbage = 0 } = tables.bytes()
      return used + reusable + garbage
    }
    // There is nothing to remove, and a merge could collide with the installation of another member's files.
    if (this.mayReceiveFile) return { bytesBefore: fileBytes(), bytesAfter: fileBytes() }
    if (this.#compaction !== null) throw new Error('a compaction is already in progress')
    const compaction = new AbortController()
    this.#compaction = compaction
    signal.addEventListener('abort', () => compaction.abort(signal.reason))
    try {
      signal.throwIfAborted()
      this.checkpointer.overlay.forgetDecrees()
      const bytesBefore = await this.#checkpoint(fileBytes)
      compaction.signal.throwIfAborted()
      await tables.compact(compaction.signal)
      return { bytesBefore, bytesAfter: fileBytes() }
    } finally {
      this.#compaction = null
    }
  }

  /** Waits for the writes in progress, then releases the files and the lock. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Rejects all pending and future writes after a storage failure, unless `DeletionRecovery` tolerates it. */
  fail(thrown: unknown, again?: RetryWrite): void {
    if (again !== undefined && this.#deletion.tolerate(thrown, again)) return
    const error = writeError(this.#place, thrown)
    this.#hasFailed = true
    this.#terminalError ??= error
    this.#compaction?.abort(error)
    this.checkpointer.end()
    for (const reject of this.#writing) reject(error)
    this.#writing.clear()
    this.#onIdle?.()
  }

  /** The log was deleted, so the writes in progress will never finish. */
  #loseLog(): void {
    this.#compaction?.abort(closedError(this.#place))
    this.checkpointer.loseLog()
    this.#onIdle?.()
  }

  #finishOperation(reject: (error: Error) => void): void {
    this.#writing.delete(reject)
    if (this.#writing.size === 0) this.#onIdle?.()
  }

  async #close(): Promise<void> {
    this.#terminalError ??= closedError(this.#place)
    this.#compaction?.abort(this.#terminalError)
    this.#deletion.stopRetrying()
    const { lost } = this.#storage
    // If the received file cannot be deleted now, the next start deletes it.
    const drained = this.#drain().then(() => Promise.allSettled([this.discardFile()]))
    await (lost === undefined ? drained : Promise.race([lost, drained]))
    this.checkpointer.end()
    await this.#storage.close(!this.#hasFailed && !this.#deletion.isDeleted && !this.checkpointer.hasUnsavedWrites)
  }

  /** Waits for all operations in progress, then writes a final checkpoint unless `checkpointsOnClose` is false. */
  async #drain(): Promise<void> {
    this.#deletion.check()
    this.flush()
    if (this.#writing.size > 0 && !this.#deletion.isDeleted) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
    }
    await Promise.allSettled([...this.#reads])
    for (const snapshot of this.#snapshots) snapshot.release()
    if (this.#hasFailed) return
    if (this.#options.checkpointsOnClose !== false && !this.#deletion.isDeleted && this.checkpointer.hasUnsavedWrites) {
      // If the checkpoint fails, nothing is lost, because the log still contains all writes.
      await this.#checkpoint(() => undefined).catch(() => undefined)
      this.#deletion.check()
    }
    if (this.#deletion.isDeleted) await this.#deletion.trySave()
  }

  /**
   * Writes a checkpoint, and calls `act` as soon as the tables contain everything that was written before this call.
   */
  #checkpoint<T>(act: () => T, isUrgent?: () => boolean): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#hasFailed) return reject(this.#terminalError)
      this.#writing.add(reject)
      this.checkpointer.checkpoint(() => {
        this.#finishOperation(reject)
        try {
          resolve(act())
        } catch (thrown) {
          reject(thrown)
        }
      }, isUrgent)
    })
  }

  /** Runs a generator that reads rows, and lets the event loop run each time the generator yields. */
  async #read<T>(work: Pausable<T>): Promise<T> {
    if (this.#closing !== null) throw closedError(this.#place)
    const reading = this.#runCooperatively(work)
    this.#reads.add(reading)
    try {
      return await reading
    } finally {
      this.#reads.delete(reading)
    }
  }

  async #runCooperatively<T>(work: Pausable<T>): Promise<T> {
    try {
      return await runInTurns(work, this.#loop)
    } catch (thrown) {
      throw unreadable(`a record in ${this.#place}`, thrown)
    }
  }
}

/** Wraps an error in a WriteError. A StoreError keeps its original message, which is more specific. */
function writeError(place: string, thrown: unknown): WriteError {
  if (thrown instanceof WriteError) return thrown
  if (thrown instanceof StoreError) return new WriteError(thrown.message, { cause: thrown })
  return new WriteError(`a write to ${place} failed: ${reasonOf(thrown)}.`, { cause: thrown })
}
