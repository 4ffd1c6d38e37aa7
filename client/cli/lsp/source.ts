import { SourceTextError } from '../../../lang/errors.ts'
import { DECLARATIONS, type DeclarationRange, splitDeclarations } from '../../../lang/parse/declarations.ts'
import { scan } from '../../../lang/parse/scan.ts'
import { FILE_MARKER } from '../../../lang/source.ts'
import { depthChange, highlight } from '../../../lang/tools/highlight.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'

export interface Token extends Lexeme {
  readonly text: string
}

/** A declaration, which may be unfinished. The header of a module, or a whole plain program, has the kind `other`. */
export interface Section extends Lexeme {
  readonly kind: DeclarationRange['kind']
  readonly name: Token | undefined
  readonly tokens: readonly Token[]
  /** The index of the `{` that begins a program's body. Otherwise the number of tokens. */
  readonly body: number
  /** The distinct tokens, which include the names of the declarations that this one uses. */
  readonly mentions: ReadonlySet<string | undefined>
}

/** A token, and its place in a section. */
export interface Place {
  readonly section: Section
  readonly index: number
  readonly token: Token
}

/** A file split into tokens and declarations. Any text is accepted. Lines must end with LF. */
export class Source {
  readonly text: string
  readonly tokens: readonly Token[]
  readonly sections: readonly Section[]
  /** Whether the scanner accepts the text. */
  readonly isScannable: boolean

  constructor(text: string) {
    this.text = text
    const spans: Lexeme[] = []
    this.isScannable = scanError(text, spans) === undefined
    const tokens = (this.isScannable ? spans : guessTokens(text)).map(({ start, end }) => ({
      start,
      end,
      text: text.slice(start, end),
    }))
    this.tokens = tokens
    const words = tokens.map((token) => token.text)
    const ranges =
      tokens.length === 0 ? [] : splitDeclarations(words, (at) => text[(tokens[at]?.start ?? 0) - 1] === '\n')
    this.sections = ranges.map(({ kind, start, end, nameAt }) =>
      sectionOf(kind, tokens[nameAt], tokens.slice(start, end)),
    )
  }

  sectionAt(offset: number): Section | undefined {
    return this.sections.findLast(({ start }) => start <= offset)
  }

  /** Returns the token that contains `offset`, or the word that ends there. */
  placeAt(offset: number): Place | undefined {
    const section = this.sectionAt(offset)
    const index = section?.tokens.findIndex((token) => offset < token.end + Number(isName(token))) ?? -1
    const token = section?.tokens[index]
    return section && token && token.start <= offset ? { section, index, token } : undefined
  }

  /** Returns `first`, followed by every section that can be reached from it through `isLinked`. */
  reachable(first: Section, isLinked: (from: Section, to: Section) => boolean): readonly Section[] {
    const found = new Set([first])
    for (const from of found) for (const to of this.sections) if (isLinked(from, to)) found.add(to)
    return [...found]
  }

  /** A declaration's text up to its body. */
  signatureOf({ start, tokens, body }: Section): string {
    return this.text.slice(start, tokens[body - 1]?.end)
  }
}

function sectionOf(kind: Section['kind'], name: Token | undefined, tokens: readonly Token[]): Section {
  const words = tokens.map(({ text }) => text)
  // In a signature, a brace begins a type, so it follows a sign such as `:`.
  const body =
    kind === 'program' ? words.findIndex((word, at) => word === '{' && !':[|&=,'.includes(words[at - 1] ?? '')) : -1
  return {
    kind,
    name,
    tokens,
    body: body === -1 ? tokens.length : body,
    mentions: new Set(words),
    start: tokens[0]?.start ?? 0,
    end: tokens.at(-1)?.end ?? 0,
  }
}

const HEADS = DECLARATIONS.map(({ kind, modifier }) => (modifier === null ? kind : `(${modifier} )?${kind}`))
const DECLARATION_LINE = new RegExp(`^(${HEADS.join('|')}) \\w`, 'gm')

/** Tokenizes each declaration separately, so that an unclosed string does not swallow the rest of the file. */
function guessTokens(text: string): readonly Lexeme[] {
  const starts = [0, ...Array.from(text.matchAll(DECLARATION_LINE), ({ index }) => index)]
  return starts.flatMap((from, index) =>
    highlight(text.slice(from, starts[index + 1]).trimEnd())
      .filter(({ look }) => look !== 'comment')
      .map(({ start, end }) => ({ start: from + start, end: from + end })),
  )
}

/** Adds the tokens of `text` to `spans`, and returns the scanner's error, if any. */
export function scanError(text: string, spans: Lexeme[] = []): SourceTextError | undefined {
  try {
    scan(text, { token: (start, end) => spans.push({ start, end }) })
    return undefined
  } catch (error) {
    if (error instanceof SourceTextError) return error
    throw error
  }
}

export function isName(token: Token | undefined): boolean {
  return /^[A-Za-z_]/.test(token?.text ?? '')
}

export function isDot(token: Token | undefined): boolean {
  return token?.text === '.' || token?.text === '?.'
}

/** Returns the indexes of the brackets that are open before the token `index`, outermost first. */
export function openBrackets(tokens: readonly Token[], index: number): readonly number[] {
  const open: number[] = []
  for (const [at, { text }] of tokens.slice(0, index).entries()) {
    if (depthChange(text) > 0) open.push(at)
    else if (depthChange(text) < 0) open.pop()
  }
  return open
}

/** Splits the tokens inside the bracket at the index `open` at their commas. */
export function itemsOf(tokens: readonly Token[], open: number): readonly (readonly Token[])[] {
  const items: Token[][] = [[]]
  let depth = 0
  for (const token of tokens.slice(open + 1)) {
    depth += depthChange(token.text)
    if (depth < 0) break
    if (depth === 0 && token.text === ',') items.push([])
    else items.at(-1)?.push(token)
  }
  return items
}

/** Replaces ranges with spaces, so that the rest of the text keeps its offsets, files and lines. */
export function blank(text: string, ...ranges: readonly Lexeme[]): string {
  const sorted = ranges.toSorted((a, b) => a.start - b.start)
  const spaces = (line: string) => (line.startsWith(FILE_MARKER) ? line : ' '.repeat(line.length))
  const pieces = sorted.map(
    ({ start, end }, at) => text.slice(sorted[at - 1]?.end, start) + text.slice(start, end).replace(/[^\n]+/g, spaces),
  )
  return pieces.join('') + text.slice(sorted.at(-1)?.end)
}
