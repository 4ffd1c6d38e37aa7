// These types are in a separate file so that Decree's published type declarations do not import the lmdb package.

/**
 * Called when compaction starts. Compaction copies the data file, so it may take seconds. `reusableBytes` is the space
 * that will be reclaimed. If the copy fails, the data file is left unchanged, and the callback is called again with
 * `failure`.
 */
export type OnCompaction = (reusableBytes: number, failure: unknown) => void

/**
 * Reports progress while the store is being converted to the current format. `done` is the number of rows copied so
 * far, and `all` is the total.
 */
export type OnConversion = (done: number, all: number) => void
