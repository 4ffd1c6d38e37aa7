const KiB = 1024
const MiB = 1024 * KiB

/**
 * The limits of the language. Sizes are in bytes: UTF-8 for text, and the encoded size for values (see size.ts).
 * If a limit is exceeded, the error has the code `limit_exceeded` and names the limit, its bound and the requested
 * amount.
 */
export const limits = {
  /** The text of a program. Scanning time is proportional to its size, and data belongs in parameters. */
  programBytesMax: 64 * KiB,
  /**
   * The tokens of a program: words, literals and punctuation. Parsing takes up to 45 µs per token, and other new
   * programs wait in the meantime.
   */
  programTokensMax: 8_000,
  /** The source of a module. Nodes parse only one exported program at a time, with its helpers, under the limits above. */
  moduleBytesMax: 256 * KiB,
  moduleTokensMax: 32_000,
  /** The exported programs of a module. Each one gets a copy of the helpers that it calls. */
  exportsMax: 128,
  /** The name of a module or of one of its programs. Names appear in keys, messages and traces. */
  nameLengthMax: 64,
  /** The number of programs in a chain of calls, including the first. Each call uses the stack. */
  callDepthMax: 16,
  /**
   * The combined syntax tree depth of the programs in a call chain, because evaluating each level also uses the stack.
   */
  callNestingMax: 600,
  /**
   * The depth of brackets, blocks and prefix operators in a program. The parser and everything that walks the tree is
   * recursive, and the stack overflows at about 200 levels.
   */
  nestingMax: 64,
  /**
   * The depth of lists and maps in a value. Each map takes three nested messages on the wire. The generated decoders
   * accept 100 levels, and a value is up to five levels deep in its frame or record.
   */
  valueNestingMax: 31,
  /** The elements of one list or map. Iterating over them blocks the event loop. */
  elementsMax: 100_000,
  /** All parameters of a request. They must fit into one message together with the program. */
  parametersBytesMax: 3 * MiB,
  /**
   * The size of a key in UTF-8. A key has at least 1 byte and no U+0000. The storage engine limits keys too, and keys
   * are compared often.
   */
  keyBytesMax: 1 * KiB,
  /** A value that is stored or built. Each write replaces a whole value, so larger data should be split. */
  valueBytesMax: 2 * MiB,
  /** All writes of a transaction. They must fit into one decree together with the result. */
  patchBytesMax: 3.5 * MiB,
  /** The result of a transaction, `reads` and `value` together. It must fit into one message. */
  resultBytesMax: 3.5 * MiB,
  /** The entries of one `scan`, which are all in memory at once. To read more, continue with `after`. */
  scanEntriesMax: 4_000,
  /** The cost of one execution (see `costs`), so that none blocks the event loop for more than about 20 ms. */
  costMax: 100_000,
} as const

/** The name of a limit. */
export type Limit = keyof typeof limits

/**
 * Costs in the units that `costMax` counts. A unit takes up to 0.2 µs, measured with LMDB in a warmed-up process. The
 * first programs in a process take several times as long, until the code has been optimized.
 */
export const costs = {
  /** A statement, an operator, an iteration, or an element of a list or map that is built or compared. */
  step: 1,
  /** The fixed cost of a function call, excluding work that grows with its arguments. */
  call: 4,
  /** Calling a program of a module also costs 1 for this many parameters and variables of that program. */
  variablesPerUnit: 8,
  /**
   * Also applies to `exists`, `version`, `revision` and `expires`, and to a `get` in the text that did not run, because
   * its value is part of the result too.
   */
  get: 25,
  /**
   * Added to the step of the first `put` or `delete` of a key that was not read, because the old entry must be read.
   */
  untouched: 18,
  /**
   * Added to a scan's step cost. Entries are charged separately. Seeking to the start takes longer than reading a key.
   */
  scan: 50,
  /** An entry that a scan visits, including keys that the transaction itself has deleted. */
  entry: 4,
  /** Building, writing or comparing this many bytes costs 1. */
  bytesPerUnit: 64,
  /** Reading this many bytes of a value from the store costs 1. */
  bytesReadPerUnit: 256,
  /**
   * The cost of opening one level of a stored list or map, as a multiple of the cost of reading it. Released versions
   * charged four times the read cost for the whole value, so a higher weight would reject programs that they accepted.
   */
  openedWeight: 3,
} as const
