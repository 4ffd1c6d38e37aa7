const KiB = 1024
const MiB = 1024 * KiB

/**
 * The limits of the language. Sizes are in bytes. Text is measured in UTF-8, and values by their encoded size (see
 * size.ts). Exceeding a limit causes a `limit_exceeded` error, which reports the limit's name, the maximum allowed and
 * the amount requested.
 */
export const limits = {
  /** Maximum size of a program's source. Large programs are slow to tokenize, so pass bulk data as parameters. */
  programBytesMax: 64 * KiB,
  /**
   * Maximum number of tokens (words, literals and punctuation) in a program. Parsing takes up to 45 µs per token, so a
   * long program delays other programs that are waiting to be parsed.
   */
  programTokensMax: 8_000,
  /**
   * Maximum size of a module's source. In addition, each exported program and its helpers must together fit within the
   * program limits above, because nodes parse them as one program.
   */
  moduleBytesMax: 1 * MiB,
  moduleTokensMax: 250_000,
  /** The number of files in a module's directory. `dev` polls each of them. */
  moduleFilesMax: 1_024,
  /**
   * Maximum number of exported programs in a module. Each exported program gets its own copy of the helpers that it
   * calls, so without this limit a module could expand far beyond the size of its source.
   */
  exportsMax: 1_024,
  /** The number of key declarations in a module. The checker compares every pair. */
  declaredKeysMax: 512,
  /** Maximum size of a default, including the defaults of its fields. Nested ones could otherwise grow exponentially. */
  defaultBytesMax: 16 * KiB,
  /** The number of indexes in a store, and so in a module. */
  indexesMax: 1_024,
  /** Maximum size of an index's definition, which contains its key's fixed parts and unions, and its fields' names. */
  indexDefinitionBytesMax: 4 * KiB,
  /** Maximum size of the encoded values in one index entry. With the record's key, they must fit into a stored key. */
  indexedBytesMax: 768,
  /** Maximum number of entries that one record has in all indexes together, counting each element of a list, and an entry with a counter twice. One decree must be able to delete them. */
  indexEntriesMax: 1_000,
  /** Maximum length of a module or program name. Names appear in keys, messages and traces. */
  nameLengthMax: 64,
  /** Maximum number of programs in a call chain, including the first. Each call uses stack space. */
  callDepthMax: 16,
  /**
   * Maximum syntax tree depth, summed over all programs in a call chain. Each level uses stack space at run time.
   */
  callNestingMax: 600,
  /** The type checker's work for one module. Ordinary code needs about two steps per token. */
  typeStepsMax: 3_000_000,
  /**
   * Maximum nesting of brackets, blocks and prefix operators in a program. The parser and all tree walkers are
   * recursive, and the stack overflows at about 200 levels.
   */
  nestingMax: 64,
  /**
   * Maximum nesting depth of lists and maps in a value. The limit comes from the generated protobuf decoders, which
   * accept at most 100 nested messages. Each map level needs three messages, and the enclosing frame or record needs up
   * to five: 31 × 3 + 5 = 98. An empty list or map does not count as a level, and needs only one more message.
   */
  valueNestingMax: 31,
  /** Maximum number of elements in a list or map. Iterating over more would block the event loop for too long. */
  elementsMax: 100_000,
  /** Maximum total size of a request's parameters. They must fit into one message together with the program. */
  parametersBytesMax: 3 * MiB,
  /**
   * Maximum size of a key in UTF-8. Keys must fit within the storage engine's own limit, and long keys would slow down
   * the frequent key comparisons. A key must not be empty or contain U+0000.
   */
  keyBytesMax: 1 * KiB,
  /** Maximum size of a stored or computed value. Each write replaces a whole value, so larger data should be split. */
  valueBytesMax: 2 * MiB,
  /** Maximum total size of a transaction's writes. They must fit into one decree together with the result. */
  patchBytesMax: 3.5 * MiB,
  /** Maximum size of a transaction's result, including both `reads` and `value`. It must fit into one message. */
  resultBytesMax: 3.5 * MiB,
  /** The number of lines that `log` keeps in one run. They must fit into one message together with the result. */
  logLinesMax: 100,
  /** The length of a line of `log` in UTF-16 code units. Exceeding this limit or the previous one is not an error. */
  logLengthMax: 1_000,
  /** The number of lines, and of helpers, that a profile lists. The cheapest are left out. */
  profileEntriesMax: 100,
  /**
   * Maximum number of entries per `scan`. A scan holds all its entries in memory. To read more, continue with `after`.
   */
  scanEntriesMax: 4_000,
  /**
   * Maximum cost of one execution (see `costs`). This limits the time that a program can block the event loop to about
   * 20 ms.
   */
  costMax: 100_000,
} as const

/** The name of a limit. */
export type Limit = keyof typeof limits

/**
 * The cost of each operation, in the same units as `costMax`. One unit corresponds to at most 0.2 µs, measured with
 * a data directory in a warmed-up process. The first programs in a process take several times as long, because the JIT compiler has
 * not yet optimized the code.
 */
export const costs = {
  /** The cost of one statement, operator or loop iteration, and of building or comparing one list or map element. */
  step: 1,
  /** The fixed cost of a function call, excluding work that grows with its arguments. */
  call: 4,
  /**
   * Calling another program costs one extra unit for every `variablesPerUnit` variables and parameters in the callee.
   */
  variablesPerUnit: 8,
  /**
   * The cost of reading a key with `get`, `exists`, `version`, `revision` or `expires`.
   *
   * A `get` whose key is a literal or a parameter is charged even if the program never executes it, because the key is
   * still reported in the result's `reads` field. In modules, or when the caller disables `reads`, an unexecuted `get`
   * is free.
   */
  get: 25,
  /**
   * The extra cost of a `put` or `delete` on a key that the program has not accessed yet. It covers fetching the old
   * entry.
   */
  untouched: 18,
  /**
   * The cost of starting a scan, on top of `step`. A scan costs more than a `get`, because seeking to the start of a
   * range is slower than reading a key. The scanned entries are charged separately.
   */
  scan: 50,
  /** The cost of each entry that a scan visits, including keys that the transaction itself has deleted. */
  entry: 4,
  /** The cost of a write for each index entry of the old value, and for each of the new value. */
  indexEntry: 10,
  /** The additional cost of writing or deleting an entry that has a counter. */
  counter: 50,
  /** The cost of an entry that `offset` skips, on top of `entry`. An entry of a unique index costs `untouched` instead. */
  skipped: 2,
  /** The cost of each field that `columns` or `groups` yields. */
  column: 3,
  /** The cost of catching an abort. Each write that is undone costs one more `step`. */
  caught: 25,
  /** The number of bytes that can be built, written or compared for one cost unit. */
  bytesPerUnit: 64,
  /** Reading this many bytes of a stored value costs one unit. */
  bytesReadPerUnit: 256,
  /**
   * The cost of decoding a stored list or map, as a multiple of the cost of reading it. Each nesting level is charged
   * separately. Do not raise this weight, or existing programs could exceed `costMax`.
   */
  openedWeight: 3,
} as const

/** Where the manual leads from bare statements that read too much to `page`. */
export const PAGING_RECIPE = 'docs/recipes.md#pagination'

/** Where the manual shows how modules stay within `costMax` and `scanEntriesMax`. */
export const GROWTH_GUIDE = 'docs/indexes.md#reads-that-grow'

/** Does not suggest `limit`, which would silently truncate the result. */
export const GROWTH_ADVICE = `count with an index, read with page, or write in smaller batches; see ${GROWTH_GUIDE}`
