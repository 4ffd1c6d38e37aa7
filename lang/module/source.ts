import type { Note } from '../diagnostics/notes.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { Suppressions } from '../diagnostics/suppressions.ts'
import type { ScanListener } from '../parse/scan.ts'
import { codePoints, FILE_MARKER, type FileRange, filesIn, locator, withPosition } from '../source.ts'
import { REPEATED_HEADER } from './files.ts'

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
  readonly #files: readonly FileRange[]
  readonly #lineStarts: readonly number[]
  /** The results of `#strip`, because many programs contain the same helpers. */
  readonly #stripped = new Map<string, string>()

  constructor(text: string) {
    this.#text = text
    this.#files = filesIn(text)
    this.#lineStarts = [0, ...Array.from(text.matchAll(/\r\n|\r|\n/g), (end) => end.index + end[0].length)]
  }

  token(start: number, end: number): void {
    this.#tokens.push({ start, end })
  }

  comment(start: number, end: number): void {
    const comment = this.#text.slice(start, end)
    const token = this.#tokens.length
    if (this.#files.length > 1 && token > 0) {
      // A comment before any file's header documents the module. One at the end of a file documents nothing.
      if (comment === REPEATED_HEADER) this.#docs[0] = [...(this.#docs[0] ?? []), ...(this.#docs[token] ?? [])]
      if (comment === REPEATED_HEADER || comment.startsWith(FILE_MARKER)) this.#docs[token] = []
    }
    const line = /^\/\/\/(?!\/) ?(.*)/s.exec(comment)?.[1]
    // A comment after a field, on the same line, is not about the next field.
    const before = this.#tokens.at(-1)
    if (line === undefined || (before && /^,[ \t]*$/.test(this.#text.slice(before.start, start)))) return
    this.#docs[token] ??= []
    this.#docs[token].push(line.trimEnd())
  }

  /** Returns the doc comment directly before a token, or an empty string if there is none. */
  docBefore(token: number): string {
    return this.#docs[token]?.join('\n') ?? ''
  }

  textOf(token: number): string {
    const { start = 0, end = 0 } = this.#tokens[token] ?? {}
    return this.#text.slice(start, end)
  }

  suppressions(): Suppressions {
    return new Suppressions(this.#text)
  }

  /** Gives each finding a line and column in place of its token. The findings must be in source order. */
  locate<T extends Finding>(findings: readonly T[]): readonly (Note & Omit<T, 'at' | 'sentence'>)[] {
    const positionOf = locator(this.#text)
    return findings.map(({ at, sentence, ...rest }) => {
      const position = positionOf((this.#tokens[at] ?? this.#tokens.at(-1))?.start ?? 0)
      return { message: withPosition(sentence, position), position, ...rest }
    })
  }

  /**
   * Returns the source with everything removed except the tokens in `ranges`, which must be in ascending order. Removed
   * text is replaced with whitespace, so that each token keeps its file, line and column.
   */
  keepOnly(ranges: readonly TokenRange[]): string {
    const parts = ranges.map((range, index) => this.continueWith(range, ranges[index - 1]?.[1] ?? -1))
    return parts.map(({ marker, text }) => marker + text).join('')
  }

  /** Returns the part of `keepOnly` between the token `after` and the end of `range`. `marker` is empty within a file. */
  continueWith(range: TokenRange, after: number): { readonly marker: string; readonly text: string } {
    const from = this.#tokens[after]?.end ?? 0
    const to = this.#tokens[range[0]]?.start ?? 0
    const { name, start = 0 } = this.#files.findLast((file) => file.start <= to) ?? {}
    return {
      marker: start > from ? `${from > 0 ? '\n' : ''}${FILE_MARKER}${name}\n` : '',
      text: this.#whitespace(Math.max(from, start), to) + this.#strip(range),
    }
  }

  #strip(range: TokenRange): string {
    const text =
      this.#stripped.get(String(range)) ??
      this.#tokens
        .slice(range[0], range[1] + 1)
        .map(
          ({ start, end }, at, all) =>
            this.#whitespace(all[at - 1]?.end ?? start, start) + this.#text.slice(start, end),
        )
        .join('')
    this.#stripped.set(String(range), text)
    return text
  }

  /** Returns whitespace that spans as many lines and columns as the text between two offsets. */
  #whitespace(from: number, to: number): string {
    if (from === to) return ''
    const line = this.#lineOf(to)
    const columns = codePoints(this.#text.slice(Math.max(from, this.#lineStarts[line] ?? 0), to))
    return '\n'.repeat(line - this.#lineOf(from)) + ' '.repeat(columns)
  }

  #lineOf(offset: number): number {
    let low = 0
    let high = this.#lineStarts.length
    while (high - low > 1) {
      const middle = (low + high) >> 1
      if ((this.#lineStarts[middle] ?? 0) <= offset) low = middle
      else high = middle
    }
    return low
  }
}
