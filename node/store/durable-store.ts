import { randomBytes } from 'node:crypto'
import type { Write } from '../core/index.ts'
import { EVENT_LOOP, type EventLoop } from '../shared/event-loop.ts'
import { reasonOf } from '../shared/reason.ts'
import { type ChunkRead, readChunk } from './chunk.ts'
import { positionOf } from './cursor.ts'
import { closedError, RewrittenError, StoreError, unreadable, WriteError } from './errors.ts'
import type { MergedRows } from './merged-rows.ts'
import { Recorder, type RecorderOptions } from './recorder.ts'
import { type StoreSnapshot, takeSnapshot } from './snapshot.ts'
import type { OpenStorage, Storage } from './storage.ts'
import type { IdentityWrite, ReadView, Restored, Usage } from './store.ts'
import type { Paused } from './tables.ts'
import { STORE_BYTES } from './wal/frame.ts'

export interface DurableStoreOptions extends RecorderOptions {
  /** Whether `close` makes a checkpoint, so that the next start has no log to replay. Default true. */
  readonly checkpointsOnClose: boolean
  /**
   * Called when the files were deleted while the store is open, and again with each reason why they cannot be written anew
   * yet. When they are, the store ends with a RewrittenError. Without this function, nobody looks for them.
   */
  readonly onDeleted: (failure: unknown) => void
  /** Pause before another attempt to write deleted files anew, ms. Default 10 s. */
  readonly saveAgainMs: number
  /** Draws the id of a new store, 16 bytes. */
  readonly newStoreId: () => Uint8Array
}

const SAVE_AGAIN_MS = 10_000

/**
 * Opens the store in a storage. Closing the store closes the storage, and so does a failure to open it. `loop`: that of
 * this process, unless it is simulated.
 *
 * Rejects with a StoreError as `Storage.open` does, and with a WriteError if a write fails.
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
  /** Passes failures to this function from now on, and the first one, too. */
  const handleBy = (next: DurableStore['fail']): void => {
    handle = next
    if (first !== null) next(...first)
  }
  const opened = await storage.open((thrown) => fail(thrown, null))
  try {
    const host = {
      soon: loop.soon,
      workClock: loop.workClock,
      newStoreId: options.newStoreId ?? (() => new Uint8Array(randomBytes(STORE_BYTES))),
      failed: fail,
    }
    const recorder = new Recorder(opened.tables, opened.log, host, options)
    await new Promise<void>((resolve, reject) => {
      handleBy((thrown) => reject(writeError(opened.tables.place, thrown)))
      recorder.begin(resolve)
    })
    const store = new DurableStore(opened, recorder, options, loop)
    handleBy((...failure) => store.fail(...failure))
    return store
  } catch (thrown) {
    await opened.close(false)
    throw thrown
  }
}

/**
 * The durable state of one node. Opened by `openStore`.
 *
 * Errors: when a write fails, its promise and those of all later writes reject. The content of the disk is then
 * unknown, and the node must end; the next process reads what is there.
 */
export class DurableStore {
  readonly recorder: Recorder
  readonly restored: Restored
  readonly view: ReadView
  readonly merged: MergedRows
  readonly #storage: OpenStorage
  readonly #place: string
  readonly #loop: EventLoop
  readonly #options: Partial<DurableStoreOptions>
  #isDeleted = false
  #saving: Promise<boolean> | null = null
  /** Repeat the writes to the tables that have failed since the files were deleted. */
  readonly #failed: (() => void)[] = []
  /** Prevent what waits for another attempt. */
  readonly #pauses = new Set<() => void>()
  /** The `reject` functions of operations in progress, called if the disk fails. */
  readonly #writing = new Set<(error: Error) => void>()
  /** Why no more writes are accepted; null while they are. */
  #ended: Error | null = null
  #hasFailed = false
  readonly #reads = new Set<Promise<unknown>>()
  /** Those that are not released yet. */
  readonly #snapshots = new Set<StoreSnapshot>()
  /** Called when no write is in progress. */
  #idle: (() => void) | null = null
  #closing: Promise<void> | null = null

  constructor(storage: OpenStorage, recorder: Recorder, options: Partial<DurableStoreOptions>, loop: EventLoop) {
    this.#storage = storage
    this.#place = storage.tables.place
    this.recorder = recorder
    this.#loop = loop
    this.#options = options
    this.restored = recorder.ledger.restored
    this.view = recorder.ledger.view
    this.merged = recorder.ledger.merged
  }

  /**
   * Applies all the writes, or none of them after a crash, in the order of the calls. `view` shows them when the call
   * returns; the promise resolves when they are durable. Calls may overlap. A crash may lose the last calls, but never
   * one before a call that survives.
   */
  write(writes: readonly (Write | IdentityWrite)[]): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#ended !== null) return reject(this.#ended)
      this.#writing.add(reject)
      try {
        this.recorder.write(writes, () => {
          this.#over(reject)
          resolve()
        })
      } catch (thrown) {
        this.fail(thrown)
      }
    })
  }

  /** Set once the storage has failed. From then on, `view` does not show any more what is written. */
  get failure(): Error | null {
    return this.#hasFailed ? this.#ended : null
  }

  /** See `OpenStorage`. */
  get isSlow(): boolean {
    return this.#storage.isSlow?.() ?? false
  }

  /** See `OpenStorage.isHeld`. */
  get isHeld(): boolean {
    return this.#storage.isHeld?.() ?? true
  }

  /**
   * Rows of slots above `after`, in key order behind `cursor` (empty: from the start), up to about `bytesMax` encoded
   * bytes. A chunk may be empty although more follow; an empty cursor in the result marks the end. Includes every write
   * made before the call.
   */
  async chunk(after: number, cursor: string, bytesMax: number): Promise<ChunkRead> {
    const { rows, view } = this.recorder.ledger
    return this.#read(readChunk(rows, view, after, positionOf(cursor), bytesMax))
  }

  /**
   * All data, including every write made before the call. For this, it makes a checkpoint, unless the disk has every slot up to
   * `slotMin`. Then it may have rows of some later slots, too. Release the snapshot in the end.
   */
  async snapshot(slotMin = Number.POSITIVE_INFINITY): Promise<StoreSnapshot> {
    if (this.#closing !== null) throw closedError(this.#place)
    const { ledger } = this.recorder
    const take = (): StoreSnapshot => {
      const read = <T>(work: Paused<T>): Promise<T> => this.#read(work)
      const taken: StoreSnapshot = takeSnapshot(this.#storage.tables, ledger, read, () => this.#snapshots.delete(taken))
      this.#snapshots.add(taken)
      return taken
    }
    // At the end of a checkpoint, the tables hold exactly its content.
    return ledger.storedThrough < slotMin ? this.#checkpoint(take) : take()
  }

  /**
   * The space that the store takes. Reads no rows, but makes system calls: call it once a second, not for each request.
   * `isSettled`: makes a checkpoint first. Without it, rows deleted or replaced lately may still count.
   */
  async measure(isSettled: boolean): Promise<Usage> {
    if (this.#closing !== null) throw closedError(this.#place)
    // So a node that writes nothing also notices that its storage has failed.
    if (this.#hasFailed) throw this.#ended
    if (this.#noticesDeletion()) void this.#saveUntilDone()
    const measure = (): Usage => {
      const { used, reusable } = this.#storage.tables.bytes()
      const usedBytes = used + this.recorder.bytesBehind
      return { usedBytes, reusableBytes: reusable, ...this.#storage.measure() }
    }
    return isSettled && this.recorder.hasNews ? this.#checkpoint(measure) : measure()
  }

  /** Waits for the writes in progress, then releases the files and the lock. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Rejects the writes in progress and all later ones, unless the files were deleted, so that their data must be saved. */
  fail(thrown: unknown, again?: Again): void {
    if (again !== undefined && this.#survives(thrown, again)) return
    const error = writeError(this.#place, thrown)
    this.#hasFailed = true
    this.#ended ??= error
    this.recorder.end()
    for (const reject of this.#writing) reject(error)
    this.#writing.clear()
    this.#idle?.()
  }

  /** Whether the store outlives a failed write, because its files were deleted. It does not need their log any more. */
  #survives(thrown: unknown, again: Again): boolean {
    if (this.#noticesDeletion()) void this.#saveUntilDone()
    if (!this.#isDeleted) return false
    if (again === null) return true
    // Who closes the store does not wait until the disk has room.
    if (this.#closing !== null) return false
    if (this.#failed.length === 0) {
      this.#options.onDeleted?.(thrown)
      this.#afterPause(() => {
        for (const repeat of this.#failed.splice(0)) repeat()
      })
    }
    this.#failed.push(again)
    return true
  }

  /** Whether it turns out now that the files were deleted. Then no write is durable any more until they are saved. */
  #noticesDeletion(): boolean {
    const { onDeleted } = this.#options
    if (this.#isDeleted || onDeleted === undefined || this.#storage.isDeleted?.() !== true) return false
    this.#isDeleted = true
    this.recorder.loseLog()
    onDeleted(null)
    // The writes in progress do not end, so `close` must not wait for them.
    this.#idle?.()
    return true
  }

  /**
   * The data that is saved may lack the latest writes. That does no harm, because nobody was told that they are durable: it
   * is as if a crash had lost them.
   */
  async #saveUntilDone(): Promise<void> {
    if (this.#closing !== null || this.#hasFailed) return
    if (await this.#isSaved())
      return this.fail(new RewrittenError(`The deleted files in ${this.#place} are there again.`))
    this.#afterPause(() => void this.#saveUntilDone())
  }

  /** Calls `run` before the next attempt, unless the store is closed by then. */
  #afterPause(run: () => void): void {
    const prevent = this.#loop.later(this.#options.saveAgainMs ?? SAVE_AGAIN_MS, () => {
      this.#pauses.delete(prevent)
      run()
    })
    this.#pauses.add(prevent)
  }

  #isSaved(): Promise<boolean> {
    const save = async (): Promise<void> => this.#storage.save?.((act) => this.#checkpoint(act))
    this.#saving ??= save().then(
      () => true,
      (thrown: unknown) => {
        this.#saving = null
        if (thrown instanceof StoreError && thrown.code === 'locked') this.fail(thrown)
        else this.#options.onDeleted?.(thrown)
        return false
      },
    )
    return this.#saving
  }

  #over(reject: (error: Error) => void): void {
    this.#writing.delete(reject)
    if (this.#writing.size === 0) this.#idle?.()
  }

  async #close(): Promise<void> {
    this.#ended ??= closedError(this.#place)
    for (const prevent of this.#pauses) prevent()
    const { lost } = this.#storage
    await (lost === undefined ? this.#settle() : Promise.race([lost, this.#settle()]))
    this.recorder.end()
    await this.#storage.close(!this.#hasFailed && !this.#isDeleted && !this.recorder.hasNews)
  }

  /** Waits for all operations in progress, then makes a last checkpoint if it is wanted. */
  async #settle(): Promise<void> {
    this.#noticesDeletion()
    if (this.#writing.size > 0 && !this.#isDeleted) {
      await new Promise<void>((resolve) => {
        this.#idle = resolve
      })
    }
    await Promise.allSettled([...this.#reads])
    for (const snapshot of this.#snapshots) snapshot.release()
    if (this.#hasFailed) return
    if (this.#options.checkpointsOnClose !== false && !this.#isDeleted && this.recorder.hasNews) {
      // If it fails, nothing is lost: the log still has everything.
      await this.#checkpoint(() => undefined).catch(() => undefined)
      this.#noticesDeletion()
    }
    if (this.#isDeleted) await this.#isSaved()
  }

  /** Calls `act` at the moment when the tables hold everything that was written before this call. */
  #checkpoint<T>(act: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#hasFailed) return reject(this.#ended)
      this.#writing.add(reject)
      this.recorder.checkpoint(() => {
        this.#over(reject)
        try {
          resolve(act())
        } catch (thrown) {
          reject(thrown)
        }
      })
    })
  }

  /** Runs work that reads rows, with a turn of the event loop at each of its pauses. */
  async #read<T>(work: Paused<T>): Promise<T> {
    if (this.#closing !== null) throw closedError(this.#place)
    const reading = this.#inTurns(work)
    this.#reads.add(reading)
    try {
      return await reading
    } finally {
      this.#reads.delete(reading)
    }
  }

  async #inTurns<T>(work: Paused<T>): Promise<T> {
    try {
      for (;;) {
        const { done, value } = work.next()
        if (done) return value
        await new Promise<void>((resolve) => this.#loop.soon(resolve))
      }
    } catch (thrown) {
      throw unreadable(`A record in ${this.#place}`, thrown)
    }
  }
}

/** A StoreError means that something could not be read and no write was tried, so its message is kept. */
function writeError(place: string, thrown: unknown): WriteError {
  if (thrown instanceof WriteError) return thrown
  if (thrown instanceof StoreError) return new WriteError(thrown.message, { cause: thrown })
  return new WriteError(`A write to ${place} failed: ${reasonOf(thrown)}.`, { cause: thrown })
}

/** Repeats a write to the tables that has failed. Null: the write was one to the log. */
type Again = (() => void) | null
