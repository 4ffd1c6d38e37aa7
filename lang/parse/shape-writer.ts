import { limits } from '../limits.ts'

/** Separates the tokens in a program's shape (see `Scanned.shape`). */
export const SEPARATOR = '\u0001'

/**
 * The placeholder character for each type of literal.
 * - `lowest` is the literal 2^63. It is valid only after a minus sign, because -2^63 fits in an int but 2^63 does not.
 * - `head`, `middle` and `tail` are the text parts of a template string: `a`, `b` and `c` in `$"a{x}b{y}c"`.
 */
export const MARKS = {
  string: '\u0002',
  int: '\u0003',
  float: '\u0004',
  lowest: '\u0005',
  head: '\u0006',
  middle: '\u0007',
  tail: '\u0008',
} as const

export const LITERAL_MARKS: ReadonlySet<string> = new Set(Object.values(MARKS))

/**
 * Builds a program's shape: its tokens, with placeholders for the literals. A shape contains only ASCII characters.
 *
 * The shape is assembled in a byte buffer, because a string built by concatenation is slow to use as a map key. All
 * writers share that buffer, so only one writer can be in use at a time.
 */
export class ShapeWriter {
  #length = 0

  /** Appends the token `text.slice(start, end)` to the shape. */
  copy(text: string, start: number, end: number): void {
    this.#separate()
    for (let at = start; at < end; at++) shared[this.#length++] = text.charCodeAt(at)
  }

  /** Appends the placeholder for a literal. `mark` must be one of `MARKS`. */
  mark(mark: string): void {
    this.#separate()
    shared[this.#length++] = mark.charCodeAt(0)
  }

  /** Returns the shape. */
  finish(): string {
    return shared.toString('latin1', 0, this.#length)
  }

  #separate(): void {
    if (this.#length > 0) shared[this.#length++] = SEPARATOR_UNIT
  }
}

const SEPARATOR_UNIT = SEPARATOR.charCodeAt(0)

/**
 * The buffer shared by all writers. A shape is at most twice as long as its source, because each token has at least one
 * character and adds one separator.
 */
const shared = Buffer.allocUnsafeSlow(2 * limits.moduleBytesMax)
