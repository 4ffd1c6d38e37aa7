import { scan } from '../parse/scan.ts'
import { statementStarts } from '../parse/statements.ts'
import { FILE_MARKER, hasLineEnd } from '../source.ts'
import { abbreviate } from './abbreviate.ts'
import { type Finding, RULES, type Rule } from './rules.ts'
import { suggestion } from './suggestion.ts'

const MARKER = 'decree-ignore'
const COMMENT = /^\/\/ *decree-ignore\b(?:\(([^)]*)\))?/
const ALL = Object.keys(RULES) as readonly Rule[]

/**
 * The `// decree-ignore` comments in a text. A comment applies to the line that it ends, or else to the next line with
 * code, and covers each statement that has a token on that line.
 */
export class Suppressions {
  readonly #tokens: string[] = []
  readonly #offsets: number[] = []
  readonly #starts: readonly number[]
  /** The suppressed rules of each statement, by its first token. */
  readonly #rules = new Map<number, Set<Rule>>()
  /** The comments that directly follow a closing brace, and contain no reason. */
  readonly #afterBraces: { readonly at: number; readonly end: number }[] = []
  /** The comments that name a rule that does not exist. */
  readonly mistakes: Finding[] = []

  constructor(text: string) {
    const lines: number[] = []
    const rulesByLine = new Map<number, readonly Rule[]>()
    let previousEnd = 0
    // Only lines with tokens are numbered, so a comment on its own line has the number of the next such line.
    let line = 0
    const advance = (start: number, end: number) => {
      if (line === lines.at(-1) && hasLineEnd(text.slice(previousEnd, start))) line += 1
      previousEnd = end
    }
    if (text.includes(MARKER))
      scan(text, {
        token: (start, end) => {
          advance(start, end)
          lines.push(line)
          this.#tokens.push(text.slice(start, end))
          this.#offsets.push(start)
        },
        comment: (start, end) => {
          if (text.startsWith(FILE_MARKER, start)) line += 1
          const [marker, list] = COMMENT.exec(text.slice(start, end)) ?? []
          if (marker === undefined) return
          advance(start, end)
          const at = lines.length - Number(line === lines.at(-1))
          rulesByLine.set(line, [...new Set([...(rulesByLine.get(line) ?? []), ...this.#rulesIn(list, at)])])
          if (marker.length === end - start && text.slice(this.#offsets[at], start) === '} ')
            this.#afterBraces.push({ at, end })
        },
      })
    this.#starts = statementStarts(this.#tokens)
    for (const [at, number] of lines.entries()) {
      const start = this.#starts[at] ?? at
      for (const rule of rulesByLine.get(number) ?? [])
        this.#rules.set(start, (this.#rules.get(start) ?? new Set<Rule>()).add(rule))
    }
  }

  /** A list that is not valid suppresses every rule, as does a comment without a list. */
  #rulesIn(list: string | undefined, at: number): readonly Rule[] {
    const names = list?.split(',').map((name) => name.trim()) ?? ALL
    const unknown = names.find((name) => !Object.hasOwn(RULES, name))
    if (unknown === undefined) return names as readonly Rule[]
    const sentence = `there is no rule "${abbreviate(unknown)}", so the comment suppresses all rules${suggestion(unknown, ALL)}`
    this.mistakes.push({ at, rule: 'unknown-rule', sentence })
    return ALL
  }

  /** Drops the findings that a comment suppresses. */
  filter<T extends Finding>(findings: readonly T[]): readonly T[] {
    return findings.filter(({ at, rule }) => !this.#rules.get(this.#starts[at] ?? -1)?.has(rule))
  }

  /**
   * Formatting can spread the statements of one line over several. Given the formatted text, adds a comment above each
   * statement that has lost its suppression.
   */
  restoreIn(formatted: string): string {
    if (this.#rules.size === 0) return formatted
    const before = this.#statements()
    const after = new Suppressions(formatted)
    const edits = after.#statements().flatMap((at, index) => {
      const lost = [...(this.#rules.get(before[index] ?? -1) ?? [])]
      if (lost.every((rule) => after.#rules.get(at)?.has(rule))) return []
      const start = after.#offsets[after.#tokens[at] === 'else' ? at - 1 : at] ?? 0
      const comment = `// ${MARKER}${lost.length === ALL.length ? '' : `(${lost.join(', ')})`}\n`
      return [{ start, end: start, text: formatted[start - 1] === '{' ? `\n${comment}` : comment }]
    })
    // A comment that was left behind on a closing brace covers nothing.
    if (edits.length > 0) {
      for (const { at, end } of after.#afterBraces)
        if (after.#starts[at] === at) edits.push({ start: (after.#offsets[at] ?? 0) + 1, end, text: '' })
    }
    edits.sort((a, b) => a.start - b.start)
    const pieces = edits.map(({ start, text }, index) => formatted.slice(edits[index - 1]?.end, start) + text)
    return pieces.join('') + formatted.slice(edits.at(-1)?.end)
  }

  /** The first token of each statement that can have findings. Formatting preserves the order of these statements. */
  #statements(): readonly number[] {
    const tokens = this.#tokens
    return [...tokens.keys()].filter(
      (at) => this.#starts[at] === at && tokens[at] !== '}' && (tokens[at] !== 'else' || tokens[at + 1] === 'if'),
    )
  }
}
