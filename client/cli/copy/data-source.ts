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
  /** Whether a key's expiry can be extended without a new revision. */
  readonly renewsSilently?: boolean
  /**
   * Returns how far cluster time is ahead of wall-clock time, in ms. Keys expire according to cluster time. If this
   * method is absent, the two times are assumed to be equal.
   */
  timeAheadMs?(): Promise<number>
  close(): Promise<void>
}
