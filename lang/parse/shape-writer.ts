import { limits } from '../limits.ts'

/** Separates the tokens of a shape. */
export const SEPARATOR = '\u0001'

/** The marks for literals by type; `lowest` stands for the int 2^63. The last three are the texts of a template. */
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
 * Builds a shape in a buffer that all writers share, so only one can be in use at a time. Strings that are concatenated
 * from pieces are slow to use as keys of a map. All characters of a shape are ASCII.
 */
export class ShapeWriter {
  #length = 0

  /** Adds a token from the text. */
  copy(text: string, start: number, end: number): void {
    this.#separate()
    for (let at = start; at < end; at++) shared[this.#length++] = text.charCodeAt(at)
  }

  /** Adds one of `MARKS`. */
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

/** Each token has at least one character in the text and needs at most one more as separator. */
const shared = Buffer.allocUnsafeSlow(2 * limits.moduleBytesMax)
