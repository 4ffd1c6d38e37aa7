// These types have a separate file so that the package's type declarations do not depend on lmdb's.

/**
 * Called when compaction begins to copy the data file, which may take seconds. `reusableBytes` is the space that
 * compaction reclaims. Called again with `failure` if the copy fails, in which case the data file is unchanged.
 */
export type OnCompaction = (reusableBytes: number, failure: unknown) => void

/** Receives the progress of a conversion: the number of rows copied so far, and the total. */
export type OnConversion = (done: number, all: number) => void
