import type { Note } from '../diagnostics/notes.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { Suppressions } from '../diagnostics/suppressions.ts'
import type { ScanListener } from '../parse/scan.ts'
import { codePoints, positionAt } from '../source.ts'

/** An inclusive range of token indexes. */
export type TokenRange = readonly [first: number, last: number]

/** The three tokens of the header `module name;`. */
export const HEADER: TokenRange = [0, 2]

/** Holds a module's source text, and collects the tokens and doc comments that the scanner finds in it. */
export class ModuleSource implements ScanListener {
  readonly #text: string
  readonly #tokens: { readonly start: number; readonly end: number }[] = []
  /** The `///` comment lines that precede each token, indexed by token number. */
  readonly #docs: string[][] = []

  constructor(text: string) {
    this.#text = text
  }

  token(start: number, end: number): void {
    this.#tokens.push({ start, end })
  }

  comment(start: number, end: number): void {
    const line = /^\/\/\/(?!\/) ?(.*)/s.exec(this.#text.slice(start, end))?.[1]
    if (line === undefined) return
    const token = this.#tokens.length
    this.#docs[token] ??= []
    this.#docs[token].push(line.trimEnd())
  }

  /** Returns the doc comment directly before a token, or an empty string if there is none. */
  docBefore(token: number): string {
    return this.#docs[token]?.join('\n') ?? ''
  }

  suppressions(): Suppressions {
    return new Suppressions(this.#text)
  }

  /** Gives each finding a line and column in place of its token. The findings must be in source order. */
  locate<T extends Finding>(findings: readonly T[]): readonly (Note & Omit<T, 'at' | 'sentence'>)[] {
    let [offset, position] = [0, { line: 1, column: 1 }]
    return findings.map(({ at, sentence, ...rest }) => {
      const start = this.#tokens[at]?.start ?? offset
      const { line, column } = positionAt(this.#text.slice(offset, start), start - offset)
      position = { line: position.line + line - 1, column: line === 1 ? position.column + column - 1 : column }
      offset = start
      return { message: `${sentence} (line ${position.line}, column ${position.column})`, position, ...rest }
    })
  }

  /**
   * Returns the source with everything removed except the tokens in `ranges`, which must be in ascending order. Removed
   * text is replaced with whitespace, so that each token keeps its line and column. If `after` is a token's index, the
   * result starts at the end of that token.
   */
  keepOnly(ranges: readonly TokenRange[], after = -1): string {
    const parts: string[] = []
    let offset = this.#tokens[after]?.end ?? 0
    for (const { start, end } of ranges.flatMap(([first, last]) => this.#tokens.slice(first, last + 1))) {
      const lines = this.#text.slice(offset, start).split(/\r\n|\r|\n/)
      parts.push(
        '\n'.repeat(lines.length - 1),
        ' '.repeat(codePoints(lines.at(-1) ?? '')),
        this.#text.slice(start, end),
      )
      offset = end
    }
    return parts.join('')
  }
}
