import type { BackupPiece } from '../../../proto/gen/decree/v1/store.ts'

/** A store that `copy` can read from. */
export interface DataSource {
  /** The name as the user typed it, with any password removed. */
  readonly name: string
  /**
   * Reads a current snapshot. Yields the snapshot's metadata first, and then the entries in key order. Throws a
   * DecreeError on failure.
   */
  read(): AsyncIterable<BackupPiece>
  /**
   * True if the source can extend a key's TTL without changing its revision, as etcd does when it renews a lease. The
   * source and the copy may then have different expiry times for the same entry.
   */
  readonly renewsSilently?: boolean
  /**
   * Returns how far cluster time is ahead of wall-clock time, in ms. Keys expire according to cluster time. If this
   * method is absent, the two times are assumed to be equal.
   */
  timeAheadMs?(): Promise<number>
  close(): Promise<void>
}
