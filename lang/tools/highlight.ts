import { builtins } from '../builtins/index.ts'
import { SourceTextError } from '../errors.ts'
import { declarationWords } from '../parse/declarations.ts'
import { isModule } from '../parse/header.ts'
import { type ScanListener, scan, type TokenKind } from '../parse/scan.ts'
import { clauseWords, constantWords, flagWords, reservedWords, scanWords, wordsBeforeKey } from '../parse/words.ts'
import { Outline, typeWords } from './outline.ts'

/** How a piece of text is displayed. */
export type HighlightStyle =
  | 'keyword'
  | 'constant'
  | 'function'
  | 'name'
  | 'parameter'
  | 'string'
  | 'number'
  | 'sign'
  | 'comment'
  /** A character that is invalid at its position. */
  | 'wrong'

/** A range of text and its style. Offsets are in UTF-16 code units. */
export interface Span {
  readonly start: number
  readonly end: number
  readonly look: HighlightStyle
  /** Set for a string that lacks its closing quote. */
  readonly isUnclosed?: true
}

/**
 * Splits source text into styled spans, in source order. Whitespace between tokens is skipped. Never throws.
 *
 * The text may be invalid, since the user may still be typing. An unterminated string or comment extends to the end of
 * the text. If the text is too large or nested too deeply, the spans stop where the limit is exceeded.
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

/** Builds a module's outline from the tokens in `spans`. Returns undefined if the text is not a module. */
export function outlineOf(text: string, spans: readonly Span[]): Outline | undefined {
  if (!isModule(text)) return undefined
  const outline = new Outline()
  for (const { start, end, look } of spans) if (look !== 'comment') outline.add(text.slice(start, end), start)
  return outline
}

/**
 * Returns the change in bracket depth that a token causes. The interpolation braces in a template string count as
 * brackets.
 */
export function depthChange(token: string): number {
  return Number('([{'.includes(token.slice(-1))) - Number(')]}'.includes(token.charAt(0)))
}

class Spans implements ScanListener {
  readonly #text: string
  readonly #outline: Outline | undefined
  /** The quote character of each unclosed template string, outermost first. */
  readonly #quotes: string[] = []
  readonly all: Span[] = []
  /** The offset in the full text at which the current scan started. */
  #offset = 0
  /** The text of the previous token. */
  #previous = ''
  #isAfterOperand = false
  /** The clause keywords that are valid in the current statement. */
  readonly #clauses = new Set<string>()
  /** The bracket depth within the key of a `put`; null outside the key. */
  #keyDepth: number | null = null

  constructor(text: string) {
    this.#text = text
    this.#outline = isModule(text) ? new Outline() : undefined
  }

  /**
   * Scans from `offset` up to the first error. Returns the offset at which to resume, or undefined if there is nothing
   * more to scan.
   */
  read(offset: number): number | undefined {
    this.#offset = offset
    try {
      scan(this.#text.slice(offset), this)
      return undefined
    } catch (error) {
      if (!(error instanceof SourceTextError)) throw error
      return error.offset === undefined ? undefined : this.#skip(offset)
    }
  }

  token(start: number, end: number, kind: TokenKind): void {
    const written = this.#text.slice(this.#offset + start, this.#offset + end)
    const isNumber = kind === 'int' || kind === 'float'
    const look = kind === 'word' ? this.#styleOfWord(written, this.#offset + end) : isNumber ? 'number' : kind
    this.#add(start, end, look)
    this.#outline?.add(written, this.#offset + start)
    if (kind === 'string' && depthChange(written) > 0) this.#quotes.push(written.charAt(1))
    if (kind === 'string' && depthChange(written) < 0) this.#quotes.pop()
    if (written === 'scan' || (written === 'page' && look === 'keyword'))
      for (const word of scanWords) this.#clauses.add(word)
    if (written === 'put') this.#clauses.add('ttl')
    // Words such as `ttl` and `limit` stop being keywords at the end of the statement or the start of a block. A `{`
    // after an operand starts a block rather than a map.
    if (written === ';' || (written === '{' && this.#isAfterOperand)) this.#clauses.clear()
    // Track where the key of a `put` ends, because the next token starts the value. For example, `ttl` is a variable in
    // `put k ttl`, but a keyword in `put k v ttl 5`.
    const isEndOfKey = look !== 'function' && this.#isEndOfKey(written)
    const isOperator = kind === 'sign' ? !')]}'.includes(written) : look === 'keyword' && !flagWords.has(written)
    this.#isAfterOperand = !isEndOfKey && !isOperator && !written.endsWith('{')
    this.#previous = written
    if (look === 'keyword' && written === 'put') this.#keyDepth = 0
  }

  /** Whether this token ends the key expression of a `put`. */
  #isEndOfKey(written: string): boolean {
    if (this.#keyDepth === null) return false
    this.#keyDepth += depthChange(written)
    if (this.#keyDepth > 0) return false
    this.#keyDepth = null
    return true
  }

  comment(start: number, end: number): void {
    this.#add(start, end, 'comment')
  }

  #styleOfWord(word: string, end: number): HighlightStyle {
    const next = /^\s*(\w+|.?)/s.exec(this.#text.slice(end, end + LOOKAHEAD_UNITS))?.[1] ?? ''
    if (this.#outline !== undefined && this.#outline.place !== 'body')
      return styleInDeclaration(word, next, this.#outline)
    const isLabel = next === ':' && (this.#previous === '{' || this.#previous === ',')
    if (isLabel || this.#previous === '.' || this.#previous === '?.') return 'name'
    if (word === 'call' && this.#previous === '' && /^\w/.test(next)) return 'keyword'
    if (constantWords.has(word)) return 'constant'
    if (reservedWords.has(word)) return 'keyword'
    if (this.#clauses.has(word) && this.#isAfterOperand) return 'keyword'
    if (word === 'expires' && this.#isExpiresOperator(next)) return 'keyword'
    if (word === 'page' && this.#isPageOperator(next, end)) return 'keyword'
    if (JUMPS.has(word) && BEFORE_STATEMENT.has(this.#previous) && AFTER_JUMP.has(next)) return 'keyword'
    if (word === 'try' && BEFORE_STATEMENT.has(this.#previous) && next === '{') return 'keyword'
    if (word === 'catch' && this.#previous === '}' && /^\w/.test(next) && !reservedWords.has(next)) return 'keyword'
    if (word === 'keep' && this.#previous === 'ttl' && this.all.at(-1)?.look === 'keyword') return 'keyword'
    // Only the parser can reliably tell `put k (v)` from `put f(x) v`. As a heuristic, assume a call if there is no
    // space before the parenthesis.
    const isCall = this.#previous === 'put' ? this.#text[end] === '(' : next === '('
    // In a module, highlight every call as a function, because it may refer to a program that is declared further down.
    return isCall && (builtins.has(word) || this.#outline !== undefined) ? 'function' : 'name'
  }

  /** Whether `expires` is used as an operator here, rather than as a name. `next` is the start of the next token. */
  #isExpiresOperator(next: string): boolean {
    if (KEY_WORDS.has(this.#previous) || BEFORE_STATEMENT.has(this.#previous)) return false
    if (/^\w/.test(next)) return !reservedWords.has(next) && !clauseWords.has(next)
    // If the text ends after `expires`, assume that the user is about to type a key.
    return next === '' || KEY_SIGNS.has(next)
  }

  /** Like `isExpiresOperator`, for the word `page` that ends at the offset `end`. */
  #isPageOperator(next: string, end: number): boolean {
    if (this.#outline === undefined || this.#keyDepth === 0 || BEFORE_STATEMENT.has(this.#previous)) return false
    if (next === '') return end < this.#text.length
    return (
      /^\w/.test(next) &&
      !reservedWords.has(next) &&
      !['from', 'to', 'reverse'].includes(next) &&
      !clauseWords.has(next)
    )
  }

  /**
   * Adds a span for text that could not be tokenized. If that text begins a string or comment, the span covers the
   * whole string or comment. Otherwise it covers one character.
   */
  #skip(offset: number): number | undefined {
    const from = Math.max(this.all.at(-1)?.end ?? 0, offset)
    const rest = this.#text.slice(from).trimStart()
    if (rest === '') return undefined
    // For an unterminated template such as `$"{a} b`, `rest` is `} b`. Replace the `}` with the template's opening
    // quote, so that the text matches `STRING`.
    const quote = rest.startsWith('}') ? this.#quotes.pop() : undefined
    const [text, , closingQuote] = STRING.exec(quote === undefined ? rest : quote + rest.slice(1)) ?? []
    const comment = COMMENT.exec(rest)?.[0]
    const start = this.#text.length - rest.length
    const end = start + (text ?? comment ?? String.fromCodePoint(rest.codePointAt(0) ?? 0)).length
    const look = text !== undefined ? 'string' : comment !== undefined ? 'comment' : 'wrong'
    this.all.push(closingQuote === '' ? { start, end, look, isUnclosed: true } : { start, end, look })
    this.#isAfterOperand = true
    this.#previous = ''
    return end
  }

  #add(start: number, end: number, look: HighlightStyle): void {
    this.all.push({ start: this.#offset + start, end: this.#offset + end, look })
  }
}

/** Returns the style for a word that appears in a module but outside the programs' expressions. */
function styleInDeclaration(
  word: string,
  next: string,
  { place, expectsType, isInDefault, indexClause, types }: Outline,
): HighlightStyle {
  if (place === 'name') return 'function'
  if (place === 'header') return word === 'module' && next !== ';' ? 'keyword' : 'name'
  if (place === 'top') return declarationWords.includes(word) ? 'keyword' : 'name'
  if (place === 'const' || isInDefault) return constantWords.has(word) ? 'constant' : 'name'
  if (place === 'of') return word === 'of' ? 'keyword' : 'name'
  if (place === 'index') return word === indexClause ? 'keyword' : next === '(' ? 'function' : 'name'
  return expectsType && (typeWords.has(word) || /^[A-Z]/.test(word) || types.includes(word)) ? 'keyword' : 'name'
}

/** Highlighting stops after this many errors. A program typed by hand is unlikely to have so many. */
const FAULTS_MAX = 50

const LOOKAHEAD_UNITS = 20

/** A string with or without its closing quote, possibly with invalid escapes. */
const STRING = /^\$?(["'])(?:(?!\1)[^\\]|\\[\s\S]?)*(\1?)/
const COMMENT = /^\/(?:\/.*|\*[\s\S]*?(?:\*\/|$))/

/** The keywords that take a key as their operand, such as `get`. */
export const KEY_WORDS: ReadonlySet<string> = new Set([...wordsBeforeKey, 'expires'])
/** The punctuation that a key can begin with. */
const KEY_SIGNS: ReadonlySet<string> = new Set(['"', "'", '$', '('])
/** The tokens that can precede a statement. The empty string stands for the start of the text. */
const BEFORE_STATEMENT: ReadonlySet<string> = new Set(['', ';', '{', '}'])
const JUMPS: ReadonlySet<string> = new Set(['break', 'continue'])
/** `break` and `continue` are keywords only if one of these tokens follows. Otherwise they are ordinary names. */
const AFTER_JUMP: ReadonlySet<string> = new Set(['', ';', '}'])
