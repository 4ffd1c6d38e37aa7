import { scan } from '../../parse/scan.ts'
import type { Value } from '../../value.ts'
import type { Finding, Rule } from '../rules.ts'

/** The program text being linted, and the warnings reported for it so far. */
export class Source {
  readonly text: string
  readonly literals: readonly Value[]
  readonly findings: Finding[] = []
  readonly #searches = new Map<string, boolean>()
  #tokens: string[] | undefined

  constructor(text: string, literals: readonly Value[]) {
    this.text = text
    this.literals = literals
  }

  report(at: number, sentence: string | undefined, rule: Rule): void {
    if (sentence !== undefined) this.findings.push({ at, rule, sentence })
  }

  /** Whether the text contains `part`. The result is cached, because a check may ask once for every statement. */
  includes(part: string): boolean {
    const isFound = this.#searches.get(part) ?? this.text.includes(part)
    this.#searches.set(part, isFound)
    return isFound
  }

  /**
   * Returns a token's source text, including trailing white space and comments. The first call tokenizes the whole
   * program, so try cheaper checks, such as inspecting the literals, before calling this method.
   */
  token(at: number): string {
    if (this.#tokens === undefined) {
      const starts: number[] = []
      scan(this.text, { token: (start) => starts.push(start) })
      this.#tokens = starts.map((start, index) => this.text.slice(start, starts[index + 1]))
    }
    return this.#tokens[at] ?? ''
  }
}
