// Kept separate from the code that reports progress, so that the package's types do not depend on lmdb's.

/**
 * Called when the copying of the data file begins, which may take seconds, with the bytes that the copy saves. Called
 * again with the failure if the copy fails; the data file is then unchanged.
 */
export type OnCompaction = (reusableBytes: number, failure: unknown) => void

/** Receives the progress of a conversion: the number of rows copied so far, and the total. */
export type OnConversion = (done: number, all: number) => void
