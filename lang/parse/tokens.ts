import { LITERAL_MARKS, SEPARATOR } from './shape-writer.ts'

/** Splits a shape into tokens. A shape is a program's token sequence, with placeholders instead of literals. */
export function tokensOf(shape: string): readonly string[] {
  return shape === '' ? [] : shape.split(SEPARATOR)
}

/** Maps between token indexes and offsets in a text, and records which tokens are literals. */
export class Tokens {
  readonly #starts: number[] = []
  readonly #ends: number[] = []
  readonly #numbers = new Map<number, number>()
  readonly #slots = new Map<number, number>()

  static ofShape(shape: string): Tokens {
    const tokens = new Tokens()
    let start = 0
    for (const token of tokensOf(shape)) {
      tokens.add(start, start + token.length, LITERAL_MARKS.has(token))
      start += token.length + SEPARATOR.length
    }
    return tokens
  }

  /** Adds the next token. */
  add(start: number, end: number, isLiteral: boolean): void {
    this.#numbers.set(start, this.#starts.length)
    if (isLiteral) this.#slots.set(start, this.#slots.size)
    this.#starts.push(start)
    this.#ends.push(end)
  }

  /** Returns the index of the token that begins at `offset`. */
  indexAt(offset: number): number {
    return requireToken(this.#numbers.get(offset), offset)
  }

  /** Returns the slot of the literal that begins at `offset`. A literal's slot is its index among all literals. */
  slotAt(offset: number): number {
    return requireToken(this.#slots.get(offset), offset)
  }

  /** Returns the index of the first token that ends after `offset`, or the token count if there is none. */
  indexAfter(offset: number): number {
    const number = this.#ends.findIndex((end) => end > offset)
    return number === -1 ? this.#ends.length : number
  }

  /** Returns a token's start and end offsets, or an empty range at the end of `text` if there is no such token. */
  range(number: number, text: string): readonly [start: number, end: number] {
    return [this.#starts[number] ?? text.length, this.#ends[number] ?? text.length]
  }
}

function requireToken(number: number | undefined, offset: number): number {
  if (number === undefined) throw new Error(`the parser found a token at ${offset} where the scanner found none`)
  return number
}
