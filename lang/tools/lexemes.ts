import { type ScanListener, scan, type TokenKind } from '../parse/scan.ts'

/** The source range of a token or comment. Offsets are in UTF-16 code units. */
export interface Lexeme {
  readonly start: number
  readonly end: number
}

export interface TokenLexeme extends Lexeme {
  readonly kind: TokenKind
}

/** A string or number as written in the text. */
export interface WrittenLiteral {
  readonly written: string
  readonly kind: 'string' | 'int' | 'float'
}

/** The tokens and comments in a piece of source code. */
export class Lexemes implements ScanListener {
  readonly text: string
  readonly has: 'all' | 'tokens'
  /** Indexed by token number. */
  readonly tokens: TokenLexeme[] = []
  /**
   * Maps each token's index to the comments before that token. Comments at the end of the text are stored under
   * `tokens.length`.
   */
  readonly #comments = new Map<number, Lexeme[]>()

  /** Tokenizes `text`. Pass `'tokens'` to ignore comments. Throws a SourceTextError if tokenizing fails. */
  constructor(text: string, has: 'all' | 'tokens' = 'all') {
    this.text = text
    this.has = has
    scan(text, this)
  }

  token(start: number, end: number, kind: TokenKind): void {
    this.tokens.push({ start, end, kind })
  }

  comment(start: number, end: number): void {
    if (this.has === 'tokens') return
    const before = this.#comments.get(this.tokens.length)
    if (before === undefined) this.#comments.set(this.tokens.length, [{ start, end }])
    else before.push({ start, end })
  }

  /** Returns the source text of a token, or an empty string if there is no such token. */
  tokenText(token: number): string {
    const span = this.tokens[token]
    return span === undefined ? '' : this.text.slice(span.start, span.end)
  }

  /** The comments directly before a token, in order. */
  comments(token: number): readonly Lexeme[] {
    return this.#comments.get(token) ?? []
  }

  /** The string and number literals, in source order. */
  get literals(): readonly WrittenLiteral[] {
    return this.tokens.flatMap(({ start, end, kind }) => {
      const isLiteral = kind === 'string' || kind === 'int' || kind === 'float'
      return isLiteral ? [{ written: this.text.slice(start, end), kind }] : []
    })
  }

  /**
   * Maps the token index of each opening bracket to the index of its closing bracket. The text must be a valid program.
   */
  get brackets(): ReadonlyMap<number, number> {
    const pairs = new Map<number, number>()
    const open: number[] = []
    for (const [number, { kind }] of this.tokens.entries()) {
      if (kind !== 'sign') continue
      const sign = this.tokenText(number)
      if ('([{'.includes(sign)) open.push(number)
      else if (')]}'.includes(sign)) pairs.set(open.pop() ?? -1, number)
    }
    return pairs
  }
}
