import { builtins } from '../builtins/index.ts'
import { TextFault } from '../errors.ts'
import { type ScanListener, scan, type TokenKind } from '../parse/scan.ts'
import { clauseWords, constantWords, keyWords, reservedWords, scanWords } from '../parse/words.ts'

/** How a piece of text is displayed. */
export type Look =
  | 'keyword'
  | 'constant'
  | 'function'
  | 'name'
  | 'parameter'
  | 'string'
  | 'number'
  | 'sign'
  | 'comment'
  /** A character that is not allowed there. */
  | 'wrong'

/** Offsets are in UTF-16 units. */
export interface Span {
  readonly start: number
  readonly end: number
  readonly look: Look
}

/**
 * Splits a text into pieces for display, in order and without white space. The text may be invalid, since it may still
 * be being typed: a string or comment without an end extends to the end of the text. In a text that is too large or
 * nested too deeply, the pieces end where the limit is exceeded. Never throws.
 */
export function highlight(text: string): readonly Span[] {
  const spans = new Spans(text)
  let offset = 0
  for (let faults = 0; faults < FAULTS_MAX && offset < text.length; faults += 1) {
    const end = spans.read(offset)
    if (end === undefined) break
    offset = end
  }
  return spans.all
}

class Spans implements ScanListener {
  readonly #text: string
  readonly all: Span[] = []
  /** The offset of the part of the text that is being scanned. */
  #offset = 0
  /** The previous token, and whether it can end an expression. */
  #previous = ''
  #isAfterOperand = false
  /** The words that can begin a part of the statement here. */
  readonly #clauses = new Set<string>()
  /** The open parentheses of the key of a `put`; null outside of it. */
  #keyDepth: number | null = null

  constructor(text: string) {
    this.#text = text
  }

  /** Scans from `offset`. Returns where to continue after the first error; undefined if there is nothing left. */
  read(offset: number): number | undefined {
    this.#offset = offset
    try {
      scan(this.#text.slice(offset), this)
      return undefined
    } catch (error) {
      if (!(error instanceof TextFault)) throw error
      return error.offset === undefined ? undefined : this.#skip(offset)
    }
  }

  token(start: number, end: number, kind: TokenKind): void {
    const written = this.#text.slice(this.#offset + start, this.#offset + end)
    const isNumber = kind === 'int' || kind === 'float'
    const look = kind === 'word' ? this.#lookOfWord(written, this.#offset + end) : isNumber ? 'number' : kind
    this.#add(start, end, look)
    if (written === 'scan') for (const word of scanWords) this.#clauses.add(word)
    if (written === 'put') this.#clauses.add('ttl')
    // After an operand, a `{` begins a block and not a map.
    if (written === ';' || (written === '{' && this.#isAfterOperand)) this.#clauses.clear()
    // After the key of a `put` comes its value, and not yet `ttl`.
    const isEndOfKey = this.#isEndOfKey(written)
    const isOperator = kind === 'sign' ? !')]}'.includes(written) : look === 'keyword' && written !== 'reverse'
    this.#isAfterOperand = !isEndOfKey && !isOperator
    this.#previous = written
    if (look === 'keyword' && written === 'put') this.#keyDepth = 0
  }

  /** Whether this token is the last one of the key of a `put`. */
  #isEndOfKey(written: string): boolean {
    if (this.#keyDepth === null) return false
    if (written === '(') this.#keyDepth += 1
    else if (written === ')') this.#keyDepth -= 1
    if (this.#keyDepth > 0) return false
    this.#keyDepth = null
    return true
  }

  comment(start: number, end: number): void {
    this.#add(start, end, 'comment')
  }

  #lookOfWord(word: string, end: number): Look {
    const next = /^\s*(\w+|.?)/s.exec(this.#text.slice(end, end + AHEAD_UNITS))?.[1] ?? ''
    if (this.#previous === '.' || next === ':') return 'name'
    if (constantWords.has(word)) return 'constant'
    if (reservedWords.has(word)) return 'keyword'
    if (this.#clauses.has(word) && this.#isAfterOperand) return 'keyword'
    if (word === 'expires' && this.#isRead(next)) return 'keyword'
    if (word === 'break' && BEGINNING.has(this.#previous) && BEHIND_BREAK.has(next)) return 'keyword'
    if (word === 'keep' && this.#previous === 'ttl' && this.all.at(-1)?.look === 'keyword') return 'keyword'
    return next === '(' && builtins.has(word) && !KEY_WORDS.has(this.#previous) ? 'function' : 'name'
  }

  /** Whether `expires` reads a key here, and is not a name. `next` is the beginning of the next token. */
  #isRead(next: string): boolean {
    if (KEY_WORDS.has(this.#previous) || BEGINNING.has(this.#previous)) return false
    if (/^\w/.test(next)) return !reservedWords.has(next) && !clauseWords.has(next)
    // At the end of the text, the key is probably still to come.
    return next === '' || KEY_SIGNS.has(next)
  }

  /** Adds a piece for the invalid text: a whole string or comment, otherwise one character. */
  #skip(offset: number): number | undefined {
    const from = Math.max(this.all.at(-1)?.end ?? 0, offset)
    const rest = this.#text.slice(from).trimStart()
    if (rest === '') return undefined
    const text = STRING.exec(rest)?.[0]
    const comment = COMMENT.exec(rest)?.[0]
    const start = this.#text.length - rest.length
    const end = start + (text ?? comment ?? String.fromCodePoint(rest.codePointAt(0) ?? 0)).length
    this.#offset = 0
    this.#add(start, end, text !== undefined ? 'string' : comment !== undefined ? 'comment' : 'wrong')
    this.#isAfterOperand = true
    this.#previous = ''
    return end
  }

  #add(start: number, end: number, look: Look): void {
    this.all.push({ start: this.#offset + start, end: this.#offset + end, look })
  }
}

/** Highlighting stops after this many errors, which no typed program has. */
const FAULTS_MAX = 50

const AHEAD_UNITS = 20

/** A string with or without its closing quote, possibly with invalid escapes. */
const STRING = /^"(?:[^"\\]|\\[\s\S]?)*"?/
const COMMENT = /^\/(?:\/.*|\*[\s\S]*?(?:\*\/|$))/

/** After these words comes a key, so a name there is never a function. */
export const KEY_WORDS: ReadonlySet<string> = new Set([...keyWords, 'expires'])
/** The signs that a key can begin with. */
const KEY_SIGNS: ReadonlySet<string> = new Set(['"', '$', '('])
/** The tokens before a statement; empty at the beginning of the text. */
const BEGINNING: ReadonlySet<string> = new Set(['', ';', '{', '}'])
/** The tokens after the statement `break`. Before others, it is a name. */
const BEHIND_BREAK: ReadonlySet<string> = new Set(['', ';', '}'])
