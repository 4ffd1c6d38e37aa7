import { MARKS } from '../parse/shape-writer.ts'

/** Where the parser failed. Tokens come from a shape, so literals are marks. */
export interface SyntaxPlace {
  /** The token that does not fit; empty at the end of the program. */
  readonly found: string
  readonly next: string
  /** The token at this distance behind `found`, from 1; empty behind the last token. */
  after(distance: number): string
  /** The token at this distance before `found`, from 1; empty before the first token. */
  before(distance: number): string
  /** What the grammar accepts here, in its own words. */
  readonly expected: ReadonlySet<string>
  /** Whether the parser failed after a name at the beginning of a statement. */
  readonly isBehindFirstName: boolean
  /** Whether a `{` fits that begins a block, not a map. */
  readonly isBeforeBlock: boolean
}

/** Returns advice, or undefined if the rule does not apply. */
export type Rule = (place: SyntaxPlace) => string | undefined

/** Whether the word is in the rest of the statement. Ignores case. */
export function isAhead({ found, after }: SyntaxPlace, word: string): boolean {
  let token = found
  for (let distance = 1; token !== '' && token !== ';' && token !== '{'; distance += 1) {
    if (token.toLowerCase() === word) return true
    token = after(distance)
  }
  return false
}

export function isWord(token: string): boolean {
  return /^[A-Za-z_]/.test(token)
}

export function isString(token: string): boolean {
  return token === MARKS.string || token.startsWith('"')
}

export function isNumber(token: string): boolean {
  return NUMBER_MARKS.includes(token) || /^\d/.test(token)
}

const NUMBER_MARKS: readonly string[] = [MARKS.int, MARKS.float, MARKS.lowest]
