// These types are in a separate file so that Decree's published type declarations do not import the lmdb package.

/**
 * Called when compaction starts, and again if it fails. `failure` is null in the first call. `reusableBytes` is the
 * disk space to be reclaimed.
 *
 * Compaction copies the data file, which can take several seconds. A failed copy leaves the original file unchanged.
 */
export type OnCompaction = (reusableBytes: number, failure: unknown) => void

/**
 * Reports progress while the store is being converted to the current format. `done` is the number of rows copied so
 * far, and `all` is the total.
 */
export type OnConversion = (done: number, all: number) => void

/** Callbacks for operations that copy the whole data file, and may therefore take a minute. */
export interface DataFileEvents {
  readonly onCompaction: OnCompaction
  readonly onConversion: OnConversion
  /**
   * Called before the file is rewritten. `fault` completes the sentence "The data file ...". `isDamaged` is false if the
   * file has passed all checks, so that lmdb is more likely to blame than the disk.
   */
  readonly onRewrite: (fault: string, isDamaged: boolean) => void
  /** Called if a file that has passed all checks cannot be rewritten at startup. The file is then used as it is. */
  readonly onRewriteSkipped: (failure: unknown) => void
}
