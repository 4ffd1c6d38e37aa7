import type { Tables } from './tables.ts'
import type { FileTransfer } from './transfer/file-transfer.ts'
import type { LogPlace } from './wal/log.ts'

/**
 * Holds the durable state of one node. There are implementations for a directory, memory and Redis.
 *
 * To add your own, implement the simpler `Backend` interface and use `createStorage`. Test the result with
 * `storageTests` from `decree/conformance`.
 */
export interface Storage {
  /**
   * Opens the storage for exclusive use by one node.
   *
   * `failed` is called at most once, when the storage detects that it can no longer be written. The node then shuts
   * down.
   *
   * Rejects with a StoreError: `locked`, `newer_format`, `corrupt` or `unusable`.
   */
  open(failed: (failure: unknown) => void): Promise<OpenStorage>
}

/** The handle that `Storage.open` returns. It gives the node access to its tables and log. */
export interface OpenStorage {
  readonly tables: Tables
  readonly log: LogPlace
  /**
   * Called once the log has been replayed on top of the tables, and before the first write. Until then, the stored data
   * may be inconsistent, and the storage must not discard any of it.
   */
  begin?(): Promise<void>
  /**
   * Returns the used and available space. Called about once a second, so it must be cheap. `pendingBytes` is the size of the log
   * records that are not in the tables yet.
   */
  measure(pendingBytes?: number): StorageUsage
  /** Lowers `CheckpointerOptions.checkpointBytes` if the storage has no space for checkpoints of the default size. */
  readonly checkpointBytes?: number
  /**
   * Whether this process is certain that it still has exclusive access to the storage. Called often, so it must be
   * cheap. Defaults to true.
   *
   * Another process could take over the storage and vote for a new leader under this node's id. If this process kept
   * acknowledging the old leader, that leader could serve stale reads. The node therefore does not acknowledge any
   * leader while this method returns false.
   *
   * Even after a takeover, `tables` must never show the other process's writes.
   */
  isHeld?(): boolean
  /**
   * Whether writes are slow. Called often, so it must be cheap. Defaults to false.
   *
   * A read on the leader normally waits for all pending writes to commit. On slow storage, the read waits only for the
   * writes that affect its data.
   */
  isSlow?(): boolean
  /** The median duration of the log's latest syncs in ms, or 0 if it is unknown. A node with slow syncs avoids leading. */
  syncMs?(): number
  /**
   * Whether the storage's files were deleted while open. This process can still read them, but they would be lost on
   * restart. Called about once a second. Defaults to false.
   */
  isDeleted?(): boolean
  /**
   * Saves the data to new files. Called only after the original files have been deleted (see `isDeleted`).
   *
   * `checkpoint(act)` flushes the log to the tables and then runs `act`. The implementation must call `checkpoint` and
   * take a snapshot of the tables inside `act`. It must then copy the snapshot to new files and create an empty log.
   * Writes made after the snapshot are not saved.
   *
   * Rejects if saving is currently impossible. If the error is a `locked` StoreError, another process is using the same
   * data. If it is `corrupt`, the data cannot be saved. In both cases, this process shuts down.
   */
  save?(checkpoint: <T>(act: () => T) => Promise<T>): Promise<void>
  /** Present if a new node can copy the tables' files. Custom storage does not need to provide it. */
  readonly transfer?: FileTransfer
  /**
   * Resolves if the storage abandons its pending operations, as in a simulated crash. Omit this property if operations
   * always finish. To report a write failure, use the `failed` callback of `Storage.open` instead.
   */
  readonly lost?: Promise<void>
  /**
   * Closes the storage. Called after all operations have finished. `isComplete` is true if the tables contain
   * everything in the log.
   */
  close(isComplete: boolean): Promise<void>
}

/** Used and available storage space, in bytes. The cluster starts rejecting writes before the storage is full. */
export interface StorageUsage {
  /** Total size of the storage's files; 0 if there are no files. */
  readonly fileBytes: number
  /** Free space on the disk; infinite if there is no disk or its size is unknown. */
  readonly freeBytes: number
  /** Size of the disk; infinite if there is no disk or its size is unknown. */
  readonly diskBytes: number
  /**
   * How warnings refer to the storage when the node is low on space. Defaults to "its disk", as in "its disk has 5 MiB
   * left".
   */
  readonly limitedBy?: string
}

/** The usage to report when there are no files and the available space is unknown. */
export const UNMEASURED: StorageUsage = {
  fileBytes: 0,
  freeBytes: Number.POSITIVE_INFINITY,
  diskBytes: Number.POSITIVE_INFINITY,
}
