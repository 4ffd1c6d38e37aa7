import { abbreviate } from '../diagnostics/abbreviate.ts'
import {
  invalidEscape,
  invalidNumber,
  loneSurrogate,
  unclosedComment,
  unclosedString,
  unexpectedCharacter,
} from '../diagnostics/text-fault.ts'
import { exceeded, SourceTextError } from '../errors.ts'
import { limits } from '../limits.ts'
import { hasLineEnd, lineEnd } from '../source.ts'
import { isModule } from './header.ts'
import {
  escapeEnd,
  exponentEnd,
  groupedDigitsEnd,
  isDigit,
  isWordStart,
  unescapeString,
  wordEnd,
} from './literal-text.ts'
import { Nesting } from './nesting.ts'
import { MARKS, ShapeWriter } from './shape-writer.ts'

/**
 * Tokenized source text, split into its literal values and its shape (the tokens with placeholders for the literals).
 * Whitespace is dropped. Texts with the same shape have the same syntax tree.
 */
export interface Scanned {
  /**
   * The program's tokens, joined by `SEPARATOR`, with a placeholder character for each string, int and float literal
   * (see `MARKS`). Source code cannot imitate a placeholder, because those characters are illegal outside strings and
   * comments.
   */
  readonly shape: string
  /**
   * The values of the string, int and float literals, in the same order as their placeholders in `shape`.
   *
   * The literal 2^63 has a special placeholder (`MARKS.lowest`), because it is a valid int only when negated.
   */
  readonly literals: readonly (string | bigint | number)[]
  readonly tokens: number
  /** The maximum nesting depth of brackets and prefix operators, which determines how deeply the parser recurses. */
  readonly nesting: number
}

/** Receives each token and comment during scanning. Offsets are in UTF-16 code units. */
export interface ScanListener {
  token(start: number, end: number, kind: TokenKind): void
  comment?(start: number, end: number): void
}

export type TokenKind = 'word' | 'parameter' | 'string' | 'int' | 'float' | 'sign'

/**
 * Tokenizes a program before it is parsed. To protect the parser, the scanner rejects:
 * - Text with too many bytes or tokens, because it would take too long to parse.
 * - Deep nesting, because it would overflow the stack.
 *
 * The scanner also reports invalid characters and literals, with clearer messages than the parser's. Tests check the
 * scanner against the lexical rules of the grammar.
 *
 * Throws a `SourceTextError` if the text is rejected. `listener` still receives everything that precedes the error.
 */
export function scan(text: string, listener?: ScanListener): Scanned {
  return new Scanner(text, listener, isModule(text) ? MODULE : PROGRAM).scan()
}

/**
 * Like `scan`, but applies the size limits for a single program even if the text is a module. Use this function for
 * source that will be executed.
 */
export function scanProgram(text: string): Scanned {
  return new Scanner(text, undefined, PROGRAM).scan()
}

const PROGRAM = { noun: 'program', bytes: 'programBytesMax', tokens: 'programTokensMax' } as const
const MODULE = { noun: 'module', bytes: 'moduleBytesMax', tokens: 'moduleTokensMax' } as const
type Bounds = typeof PROGRAM | typeof MODULE

function checkLength(text: string, bounds: Bounds): void {
  // A UTF-16 code unit takes at most three bytes in UTF-8, so a short text cannot exceed the limit.
  if (text.length * 3 <= limits[bounds.bytes]) return
  const bytes = Buffer.byteLength(text)
  if (bytes <= limits[bounds.bytes]) return
  throw new SourceTextError(exceeded(bounds.bytes, `a ${bounds.noun} of ${bytes} bytes`, bytes, undefined), undefined)
}

/**
 * Creates the error for exceeding the token limit. The real token count may be higher than `tokens`, because counting
 * stops at the limit.
 */
function tooManyTokens(tokens: number, bounds: Bounds, at: number): SourceTextError {
  const what = `a ${bounds.noun} of ${tokens} tokens or more`
  const advice = bounds === MODULE ? '; split it into several modules' : '; pass data in parameters instead'
  return new SourceTextError(exceeded(bounds.tokens, what, tokens, undefined, { advice }), at)
}

/** An unfinished template string. The scanner is inside one of its interpolated expressions. */
interface OpenTemplate {
  readonly start: number
  readonly quote: number
  /** The bracket depth just inside the expression's `{`. A `}` at this depth ends the expression. */
  readonly brackets: number
}

class Scanner {
  readonly #text: string
  readonly #listener: ScanListener | undefined
  readonly #isWellFormed: boolean
  readonly #literals: (string | bigint | number)[] = []
  readonly #nesting = new Nesting()
  readonly #shape = new ShapeWriter()
  readonly #templates: OpenTemplate[] = []
  readonly #bounds: Bounds
  readonly #tokensMax: number
  #tokens = 0
  /** Whether the previous token can end an expression. If so, `{` begins a block. Otherwise it begins a map. */
  #isAfterOperand = false
  /** Whether the previous token is a dot. A word after a dot is always a name, never a keyword. */
  #isAfterDot = false

  constructor(text: string, listener: ScanListener | undefined, bounds: Bounds) {
    checkLength(text, bounds)
    this.#bounds = bounds
    this.#tokensMax = limits[bounds.tokens]
    this.#text = text
    this.#listener = listener
    this.#isWellFormed = text.isWellFormed()
  }

  scan(): Scanned {
    const text = this.#text
    const { length } = text
    let at = 0
    while (at < length) {
      const unit = text.charCodeAt(at)
      switch (unit < CLASSES.length ? CLASSES[unit] : INVALID) {
        case WHITESPACE:
          at += 1
          break
        case WORD:
          at = this.#word(at)
          break
        case DIGIT:
          at = this.#number(at)
          break
        case QUOTE:
          at = this.#string(at, unit)
          break
        case SIGN: {
          const next = text.charCodeAt(at + 1)
          at = unit === SLASH && (next === SLASH || next === STAR) ? this.#comment(at) : this.#sign(at, unit, next)
          break
        }
        default:
          throw unexpectedCharacter(text, at)
      }
    }
    return {
      shape: this.#shape.finish(),
      literals: this.#literals,
      tokens: this.#tokens,
      nesting: this.#nesting.deepest,
    }
  }

  #add(start: number, end: number, kind: TokenKind): void {
    this.#count(start)
    this.#shape.copy(this.#text, start, end)
    this.#listener?.token(start, end, kind)
  }

  #addLiteral(value: string | bigint | number, mark: string, start: number, end: number, kind: TokenKind): void {
    this.#count(start)
    this.#literals.push(value)
    this.#shape.mark(mark)
    this.#isAfterOperand = true
    this.#isAfterDot = false
    this.#listener?.token(start, end, kind)
  }

  /** Counts a token that begins at `start`. */
  #count(start: number): void {
    this.#tokens += 1
    if (this.#tokens > this.#tokensMax) throw tooManyTokens(this.#tokens, this.#bounds, start)
  }

  #word(start: number): number {
    const end = wordEnd(this.#text, start)
    const word = this.#text.slice(start, end)
    this.#add(start, end, 'word')
    if (this.#isAfterDot) {
      this.#isAfterDot = false
      this.#isAfterOperand = true
      return end
    }
    const isBeginning = BEGINNING_WORDS.has(word)
    if (isBeginning) this.#nesting.resetPrefixes()
    // `scan` expressions can nest without brackets, so count each `scan` as one level of nesting.
    else if (word === 'scan') this.#nesting.prefix(start)
    this.#isAfterOperand = !isBeginning || word === 'else'
    return end
  }

  #number(start: number): number {
    const text = this.#text
    let end = groupedDigitsEnd(text, start)
    const isPadded = text.charCodeAt(start) === ZERO && end > start + 1
    let isFloat = false
    if (text.charCodeAt(end) === POINT && isDigit(text.charCodeAt(end + 1))) {
      isFloat = true
      end = groupedDigitsEnd(text, end + 1)
    }
    const exponent = exponentEnd(text, end)
    if (exponent > end) {
      isFloat = true
      end = exponent
    }
    const next = wordEnd(text, end)
    const unitMs = next === end ? 1n : isFloat ? undefined : UNITS_MS.get(text.slice(end, next))
    if (isPadded || unitMs === undefined) throw invalidNumber(text.slice(start, next), start)
    const written = text.slice(start, end)
    if (isFloat) this.#float(written, start, end)
    else this.#int(written, unitMs, start, next)
    return next
  }

  #float(written: string, start: number, end: number): void {
    const value = Number(withoutSeparators(written))
    if (!Number.isFinite(value)) {
      throw new SourceTextError(
        { code: 'overflow', message: `${abbreviate(written)} is beyond the range of float` },
        start,
      )
    }
    this.#addLiteral(value, MARKS.float, start, end, 'float')
  }

  #int(written: string, unitMs: bigint, start: number, end: number): void {
    const value = BigInt(withoutSeparators(written)) * unitMs
    const hasUnit = start + written.length < end
    if (value > INT_MIN_MAGNITUDE || (hasUnit && value === INT_MIN_MAGNITUDE)) {
      const advice = hasUnit ? ' of milliseconds' : '; add .0 to make it a float'
      const message = `${abbreviate(this.#text.slice(start, end))} is beyond the range of a 64-bit int${advice}`
      throw new SourceTextError({ code: 'overflow', message }, start)
    }
    this.#addLiteral(value, value === INT_MIN_MAGNITUDE ? MARKS.lowest : MARKS.int, start, end, 'int')
  }

  #string(start: number, quote: number): number {
    const text = this.#text
    let hasEscape = false
    let at = start + 1
    for (;;) {
      const unit = text.charCodeAt(at)
      if (unit === quote) break
      if (unit === BACKSLASH) {
        hasEscape = true
        const end = escapeEnd(text, at)
        if (end === at) throw invalidEscape(text, at)
        at = end
      } else if (at < text.length) at += 1
      else throw unclosedString(text, start, firstMultilineString(text.slice(0, start)))
    }
    const content = text.slice(start + 1, at)
    const value = hasEscape ? unescapeString(content) : content
    if ((hasEscape || !this.#isWellFormed) && !value.isWellFormed()) throw loneSurrogate('this string', start)
    this.#addLiteral(value, MARKS.string, start, at + 1, 'string')
    return at + 1
  }

  /**
   * Scans one literal part of a template string. The part begins with the `$` or `}` at `start`, and ends with the next
   * `{` or the closing quote.
   */
  #templateText(start: number, template: OpenTemplate): number {
    const text = this.#text
    const isFirst = start === template.start
    const contentStart = start + (isFirst ? 2 : 1)
    const end = templateTextEnd(text, contentStart, template)
    const value = unescapeString(text.slice(contentStart, end).replace(/([{}])\1/g, '$1'))
    if (!value.isWellFormed()) throw loneSurrogate('this string', start)
    const isLast = text.charCodeAt(end) === template.quote
    const [continuing, closing] = isFirst ? [MARKS.head, MARKS.string] : [MARKS.middle, MARKS.tail]
    this.#addLiteral(value, isLast ? closing : continuing, start, end + 1, 'string')
    if (!isFirst) {
      this.#templates.pop()
      this.#nesting.close()
    }
    if (!isLast) {
      this.#templates.push(template)
      this.#nesting.open(start, false)
      this.#isAfterOperand = false
    }
    return end + 1
  }

  #comment(start: number): number {
    const text = this.#text
    const isLine = text.charCodeAt(start + 1) === SLASH
    const end = isLine ? lineEnd(text, start + 2) : text.indexOf('*/', start + 2)
    if (end === -1) throw unclosedComment(start)
    const next = isLine ? end : end + 2
    if (!this.#isWellFormed && !text.slice(start, next).isWellFormed()) throw loneSurrogate('this comment', start)
    this.#listener?.comment?.(start, next)
    return next
  }

  #sign(start: number, unit: number, next: number): number {
    const text = this.#text
    if (unit === DOLLAR && isWordStart(next)) {
      const end = wordEnd(text, start + 1)
      this.#add(start, end, 'parameter')
      this.#isAfterOperand = true
      this.#isAfterDot = false
      return end
    }
    if (unit === DOLLAR && CLASSES[next] === QUOTE) {
      return this.#templateText(start, { start, quote: next, brackets: this.#nesting.brackets + 1 })
    }
    const template = unit === CLOSE_CURLY ? this.#templates.at(-1) : undefined
    if (template !== undefined && template.brackets >= this.#nesting.brackets)
      return this.#templateText(start, template)
    const isOptional = unit === QUESTION && next === POINT
    const isPair =
      isOptional || (next === EQUALS ? PAIRED_WITH_EQUALS.includes(unit) : next === unit && DOUBLED.includes(unit))
    const end = start + (isPair ? 2 : 1)
    this.#add(start, end, 'sign')
    this.#isAfterDot = unit === POINT || isOptional
    this.#trackNesting(start, unit, isPair)
    return end
  }

  #trackNesting(at: number, unit: number, isPair: boolean): void {
    const isPrefix = !isPair && (unit === NOT || (unit === MINUS && !this.#isAfterOperand))
    const isOpening = unit === OPEN_ROUND || unit === OPEN_SQUARE || unit === OPEN_CURLY
    const isClosing = unit === CLOSE_ROUND || unit === CLOSE_SQUARE || unit === CLOSE_CURLY
    if (isPrefix) this.#nesting.prefix(at)
    else if (isOpening) this.#nesting.open(at, unit === OPEN_CURLY && this.#isAfterOperand)
    else if (isClosing) this.#nesting.close()
    else if (!this.#isAfterDot) this.#nesting.resetPrefixes()
    this.#isAfterOperand = isClosing
  }
}

/**
 * Finds the end of the literal template text that begins at `start`. Returns the offset of the next unescaped `{` or
 * closing quote.
 */
function templateTextEnd(text: string, start: number, template: OpenTemplate): number {
  for (let at = start; at < text.length; ) {
    const unit = text.charCodeAt(at)
    if ((unit === OPEN_CURLY || unit === CLOSE_CURLY) && text.charCodeAt(at + 1) === unit) at += 2
    else if (unit === OPEN_CURLY || unit === template.quote) return at
    else if (unit === CLOSE_CURLY)
      throw new SourceTextError({ code: 'syntax_error', message: 'write }} for a brace in a template' }, at)
    else if (unit !== BACKSLASH) at += 1
    else if (escapeEnd(text, at) === at) throw invalidEscape(text, at)
    else at = escapeEnd(text, at)
  }
  throw unclosedString(text, template.start, undefined)
}

/**
 * Returns the offset of the first string literal that contains a line break, or undefined if there is none. Throws if
 * `scan` rejects the text.
 */
function firstMultilineString(text: string): number | undefined {
  let found: number | undefined
  scan(text, {
    token(start, end, kind) {
      if (kind === 'string' && found === undefined && hasLineEnd(text.slice(start, end))) found = start
    },
  })
  return found
}

function withoutSeparators(number: string): string {
  return number.includes('_') ? number.replaceAll('_', '') : number
}

const codeOf = (character: string): number => character.charCodeAt(0)
const [SLASH, STAR, POINT, DOLLAR, EQUALS, ZERO] = ['/', '*', '.', '$', '=', '0'].map(codeOf) as Six
const [OPEN_ROUND, CLOSE_ROUND, OPEN_SQUARE, CLOSE_SQUARE, OPEN_CURLY, CLOSE_CURLY] = [...'()[]{}'].map(codeOf) as Six
const [NOT, MINUS, QUESTION, BACKSLASH] = ['!', '-', '?', '\\'].map(codeOf) as [number, number, number, number]
type Six = [number, number, number, number, number, number]

const PAIRED_WITH_EQUALS: readonly number[] = ['=', '!', '<', '>', '+', '-'].map(codeOf)
const DOUBLED: readonly number[] = ['&', '|', '?'].map(codeOf)

const INVALID = 0
const WHITESPACE = 1
const WORD = 2
const DIGIT = 3
const QUOTE = 4
const SIGN = 5

/** Maps each ASCII character to the class of token that it can start. */
const CLASSES: Readonly<Uint8Array> = Uint8Array.from({ length: 128 }, (_, unit) => {
  const character = String.fromCharCode(unit)
  if (' \t\n\r'.includes(character)) return WHITESPACE
  if (isWordStart(unit)) return WORD
  if (isDigit(unit)) return DIGIT
  if (character === '"' || character === "'") return QUOTE
  return '()[]{};,:=!<>+-*/%&|?.$'.includes(character) ? SIGN : INVALID
})

/** Keywords that start a new statement or expression. They reset the count of nested prefix operators. */
const BEGINNING_WORDS: ReadonlySet<string> = new Set(['put', 'delete', 'if', 'else', 'for', 'in', 'return', 'abort'])

/** Duration units, in milliseconds. */
const UNITS_MS: ReadonlyMap<string, bigint> = new Map([
  ['ms', 1n],
  ['s', 1_000n],
  ['m', 60_000n],
  ['h', 3_600_000n],
  ['d', 86_400_000n],
])

const INT_MIN_MAGNITUDE = 2n ** 63n
