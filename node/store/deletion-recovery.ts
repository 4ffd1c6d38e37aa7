import { reasonOf } from '../../proto/util/reason.ts'
import type { EventLoop } from '../shared/event-loop.ts'
import { RewrittenError, StoreError } from './errors.ts'
import type { OpenStorage } from './storage.ts'

export interface DeletionOptions {
  /**
   * Setting this callback enables recovery from deleted data files. Deleted files remain readable while they are open,
   * so the store copies their contents to new files. The store then stops with a RewrittenError and must be reopened.
   *
   * The callback receives null when the deletion is detected, and an error after each failed recovery attempt.
   */
  readonly onDeleted: (failure: unknown) => void
  /** The delay between attempts to recover deleted files (see `onDeleted`), in ms. Default 10 s. */
  readonly saveAgainMs: number
}

/** A callback that retries a failed table write. Null for log writes, which are not retried. */
export type RetryWrite = (() => void) | null

/** What the recovery needs of its store. */
export interface RecoveringStore {
  hasFailed(): boolean
  /** Stops reporting writes as durable, and stops waiting for them. */
  loseLog(): void
  /** Writes a checkpoint, and calls `act` as soon as it has finished. */
  checkpoint<T>(act: () => T): Promise<T>
  fail(thrown: unknown): void
}

const SAVE_RETRY_DELAY_MS = 10_000

/**
 * Keeps a store running after its files were deleted, until `OpenStorage.save` has copied the data to new files. The copy may
 * miss the latest writes, but those were never reported as durable.
 */
export class DeletionRecovery {
  readonly #storage: OpenStorage
  readonly #store: RecoveringStore
  readonly #options: Partial<DeletionOptions>
  readonly #loop: EventLoop
  #isDeleted = false
  #isClosing = false
  #saving: Promise<boolean> | null = null
  /** Failed table writes that the next attempt retries. */
  readonly #pendingRetries: (() => void)[] = []
  /** Ends the attempt that is waiting for a checkpoint. */
  #abandon: ((failure: Error) => void) | null = null
  #cancelRetry: (() => void) | null = null

  constructor(storage: OpenStorage, store: RecoveringStore, options: Partial<DeletionOptions>, loop: EventLoop) {
    this.#storage = storage
    this.#store = store
    this.#options = options
    this.#loop = loop
  }

  /** Whether `check` has found a deletion. */
  get isDeleted(): boolean {
    return this.#isDeleted
  }

  /** Checks whether the files have been deleted. If so, starts to save the data, unless the store is closing. */
  check(): void {
    const { onDeleted } = this.#options
    if (this.#isDeleted || onDeleted === undefined || this.#storage.isDeleted?.() !== true) return
    this.#isDeleted = true
    this.#store.loseLog()
    onDeleted(null)
    void this.#saveUntilDone()
  }

  /**
   * Returns whether the store should keep running after a failed write.
   *
   * A failure is normally fatal. However, if someone has deleted our open files, we must copy the tables to new files
   * before exiting, or the data would be lost. In that case, we retry failed writes to the tables. We ignore failed
   * writes to the log, because the copy does not need the log.
   */
  tolerate(thrown: unknown, again: RetryWrite): boolean {
    this.check()
    if (!this.#isDeleted) return false
    if (again === null) return true
    // If the disk is full, the retries could continue forever. Do not make `close` wait for them.
    if (this.#isClosing) return false
    this.#pendingRetries.push(again)
    this.#abandon?.(new Error(reasonOf(thrown), { cause: thrown }))
    return true
  }

  /** Call this when the store begins to close. If the files are deleted, the store must call `trySave` before it closes them. */
  stopRetrying(): void {
    this.#isClosing = true
    this.#cancelRetry?.()
  }

  /** Makes one attempt to save the data, or joins the attempt in progress. Returns whether the data is saved. */
  trySave(): Promise<boolean> {
    const save = async (): Promise<void> => this.#storage.save?.((act) => this.#checkpoint(act))
    this.#saving ??= save().then(
      () => true,
      (thrown: unknown) => {
        this.#saving = null
        if (thrown instanceof StoreError && ['locked', 'corrupt'].includes(thrown.code)) this.#store.fail(thrown)
        else this.#options.onDeleted?.(thrown)
        return false
      },
    )
    return this.#saving
  }

  async #saveUntilDone(): Promise<void> {
    if (this.#isClosing || this.#store.hasFailed()) return
    if (await this.trySave())
      return this.#store.fail(new RewrittenError(`the deleted files in ${this.#storage.tables.place} were rewritten.`))
    if (this.#isClosing) return
    const delayMs = this.#options.saveAgainMs ?? SAVE_RETRY_DELAY_MS
    this.#cancelRetry = this.#loop.later(delayMs, () => void this.#saveUntilDone())
  }

  /** Rejects if a commit fails. The files may have been deleted again, so only a new attempt can make it succeed. */
  #checkpoint<T>(act: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      let isAbandoned = false
      this.#abandon = (failure) => {
        isAbandoned = true
        reject(failure)
      }
      this.#store.checkpoint(() => isAbandoned || resolve(act())).catch(reject)
      for (const repeat of this.#pendingRetries.splice(0)) repeat()
    })
  }
}
