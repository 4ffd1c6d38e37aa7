const KiB = 1024
const MiB = 1024 * KiB

/** The engine's sizes and limits. A simulation makes them tiny, so that a few rows fill many blocks and files. */
export const SETTINGS = {
  /** A block ends before it would exceed this size. A lookup reads one block, so it should be about one disk page. */
  blockBytes: 4 * KiB,
  /** Every this many rows, a block stores a whole key instead of a suffix. A search starts at such a restart point. */
  restartRows: 8,
  /** 12 bits let a filter reject 99.7% of the absent keys. */
  filterBitsPerKey: 12,
  /** A file ends once it reaches this size. A merge needs free space for about one file of each run that it reads. */
  fileBytes: 16 * MiB,

  // The next three sizes are part of the format. Each is a multiple of the one before. See `Parity`.
  /** The unit in which a disk loses or misplaces data. */
  pageBytes: 4 * KiB,
  /** The longest damage that parity can correct. */
  chunkBytes: 32 * KiB,
  /** The amount of data that shares one chunk of parity, which therefore takes 3% of the space. */
  stripeBytes: 1 * MiB,

  /** The memory for verified blocks. */
  cacheBytes: 32 * MiB,
  /** The number of files that stay open for reads. All jobs together can open as many again. */
  openFilesMax: 64,

  /** Fewer runs are not worth merging. A higher number saves writes, but gives reads more runs to search. */
  mergedRunsMin: 4,
  /** All runs are merged once replaced and deleted rows take this share of the live rows' space. */
  garbageShareMax: 1,
  /** This many consecutive tombstones become a gap. One that hides a large value counts as several. */
  gapRowsMin: 32,

  /** Background work pauses after this many bytes, which take about a millisecond. A multiple of `chunkBytes`. */
  turnBytes: 256 * KiB,
  /** The length of a pause, unless the work is urgent. */
  restMs: 2,
  /** A new file is synced in steps of this size, because one large sync would delay the log's syncs. */
  unsyncedBytesMax: 2 * MiB,
  /** The time before a failed merge is tried again. */
  retryMs: 5_000,
}

export type Settings = Readonly<typeof SETTINGS>
