import { countLines } from '../text.ts'

/** The top-level structure of a JSON text: one array, one object, or a sequence of values. */
export type Shape = 'array' | 'object' | 'sequence'

/**
 * The source text and starting line of one top-level item: an array element, an object member, or a value in a
 * sequence.
 */
export interface JsonPart {
  readonly line: number
  readonly text: string
  /** An error message, set if the text is not a well-formed element, member or value. */
  readonly fault?: string
}

/**
 * Splits streamed JSON into its top-level items ("pieces") without parsing them. An ordinary streaming parser is
 * unsuitable, because it would round numbers, drop duplicate keys, and discard the text of invalid input.
 */
export class JsonSplitter {
  /** The nesting depth at which the input is split: 0 for a sequence of values, or 1 for an array or object. */
  readonly #level: 0 | 1
  #text = ''
  /** The offset in `#text` where the current piece begins. `#line` is the line number at that offset. */
  #start = 0
  #at = 0
  #line = 1
  #depth = 0
  #isInString = false
  #isOver = false

  constructor(shape: Shape) {
    this.#level = shape === 'sequence' ? 0 : 1
  }

  /** Consumes a chunk of text and returns the pieces that it completes. */
  push(text: string): readonly JsonPart[] {
    this.#text = this.#text.slice(this.#start) + text
    this.#at -= this.#start
    this.#start = 0
    const parts: JsonPart[] = []
    for (; this.#at < this.#text.length && !this.#isOver; this.#at += 1) this.#step(parts)
    return parts
  }

  /** The length and starting line of the current incomplete piece. */
  get open(): { readonly length: number; readonly line: number } {
    return { length: this.#text.length - this.#start, line: this.#line + countLines(this.#leadingWhiteSpace()) }
  }

  /** Whether the closing bracket of the top-level array or object has been read. */
  get isOver(): boolean {
    return this.#isOver
  }

  /**
   * Signals the end of the input. Returns a piece with `fault` set if the input was truncated or has trailing text, and
   * an empty array otherwise.
   */
  end(): readonly JsonPart[] {
    const parts: JsonPart[] = []
    const fault = this.#isOver ? 'unexpected text after the JSON value' : 'the file ends within this value'
    this.#emitPart(this.#text.length, parts, fault)
    // Detect a file that was truncated between two elements, which would otherwise look complete.
    const isCut = parts.length === 0 && this.#level === 1 && !this.#isOver
    return isCut ? [{ line: this.#line, text: '', fault: 'the file ends before its last bracket' }] : parts
  }

  #step(parts: JsonPart[]): void {
    const unit = this.#text.charCodeAt(this.#at)
    if (this.#isInString) {
      if (unit === BACKSLASH) this.#at += 1
      else if (unit === QUOTE) this.#isInString = false
      return
    }
    switch (unit) {
      case QUOTE:
        this.#isInString = true
        return
      case OPEN_LIST:
      case OPEN_MAP:
        // The outermost opening bracket is not part of any piece.
        if (this.#depth === 0 && this.#level === 1) this.#skip(this.#at + 1)
        this.#depth += 1
        return
      case CLOSE_LIST:
      case CLOSE_MAP:
        this.#depth -= 1
        if (this.#level === 0 && this.#depth <= 0) {
          this.#emitPart(this.#at + 1, parts)
          // An unmatched closing bracket makes the depth negative. Reset the depth so that later values are still split
          // correctly.
          this.#depth = 0
        }
        if (this.#level === 1 && this.#depth === 0) {
          this.#emitPart(this.#at, parts)
          this.#skip(this.#at + 1)
          this.#isOver = true
        }
        return
      case COMMA:
        if (this.#level === 1 && this.#depth === 1) {
          this.#emitPart(this.#at, parts)
          this.#skip(this.#at + 1)
        }
        return
      default:
    }
  }

  /** Emits the text from `#start` up to `end` as a piece, unless it is all white space. */
  #emitPart(end: number, parts: JsonPart[], fault?: string): void {
    const blank = this.#leadingWhiteSpace()
    const text = this.#text.slice(this.#start + blank.length, end).trimEnd()
    const line = this.#line + countLines(blank)
    if (text !== '') parts.push(fault === undefined ? { line, text } : { line, text, fault })
    this.#skip(end)
  }

  /** Starts the next piece at `start`. */
  #skip(start: number): void {
    this.#line += countLines(this.#text.slice(this.#start, start))
    this.#start = start
  }

  /** The white space at the beginning of the piece. */
  #leadingWhiteSpace(): string {
    WHITE_SPACE.lastIndex = this.#start
    return WHITE_SPACE.exec(this.#text)?.[0] ?? ''
  }
}

/** Splits a valid JSON array or object into the source texts of its elements or members. */
export function partsOf(json: string): readonly string[] {
  return new JsonSplitter('array').push(json).map(({ text }) => text)
}

/** Splits an object member into its key and value, both as JSON text. Returns undefined if the text is not a member. */
export function splitMember(text: string): { readonly key: string; readonly value: string } | undefined {
  const [, key, value] = /^("(?:[^"\\]|\\.)*")\s*:\s*(.*)$/s.exec(text) ?? []
  return key === undefined || value === undefined ? undefined : { key, value }
}

const WHITE_SPACE = /\s*/y
const QUOTE = 0x22
const COMMA = 0x2c
const OPEN_LIST = 0x5b
const BACKSLASH = 0x5c
const CLOSE_LIST = 0x5d
const OPEN_MAP = 0x7b
const CLOSE_MAP = 0x7d
