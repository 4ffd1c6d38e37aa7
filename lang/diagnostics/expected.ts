import type { Grammar, MatchResult } from 'ohm-js'
import { grammar } from '../parse/grammar.ts'

/**
 * Returns the offset at which parsing failed and the tokens that the grammar expected there. Keywords and punctuation
 * appear in double quotes.
 */
export function failureOf(match: MatchResult): { readonly offset: number; readonly expected: ReadonlySet<string> } {
  const failed = match as unknown as FailedMatch
  const expected = new Set(failed.getRightmostFailures().map(String))
  const offset = failed.getRightmostFailurePosition()
  if (expected.has('not a wordPart')) {
    // The parser failed mid-word because the word starts with a keyword, e.g. `bool` in `boolean`. To move the error to
    // the start of the word, replace the keyword's last letter with `_` and parse again.
    const masked = `${failed.input.slice(0, offset - 1)}_${failed.input.slice(offset)}`
    return failureOf(failed.matcher.grammar.match(masked, failed.startExpr.factors[0].ruleName))
  }
  for (const what of SPACES) expected.delete(what)
  // A `}` or the end of input can stand in for a semicolon. Keep the error message simple by suggesting only `;`.
  if (expected.has('";"')) for (const what of ['"}"', END]) expected.delete(what)
  return { offset, expected }
}

/**
 * Formats the expected tokens for an error message, summarizing groups of tokens with names such as `an expression`.
 */
export function describeExpected(expected: ReadonlySet<string>): string {
  if (expected.has('"program"'))
    return expected.has('"export"') ? 'a program, a type, a key, an index or a constant' : '"program"'
  const left = new Set(expected)
  const names: string[] = []
  groups ??= GROUPS.map(([name, rule, text]) => {
    return { name, members: [...failureOf(grammar.match(text, rule)).expected].filter((what) => what !== END) }
  })
  for (const { name, members } of groups) {
    if (!members.every((what) => left.has(what))) continue
    names.push(name)
    for (const what of members) left.delete(what)
  }
  const required = [...left].filter((what) => !OPTIONAL.has(what))
  const parts = required.length + names.length > 0 ? [...required, ...names] : [...left]
  const last = parts.pop() ?? 'something else'
  return parts.length === 0 ? last : `${parts.join(', ')} or ${last}`
}

/** The members of Ohm's `MatchResult` that are missing from its type declarations. */
interface FailedMatch {
  readonly input: string
  readonly matcher: { readonly grammar: Grammar }
  readonly startExpr: { readonly factors: readonly [{ readonly ruleName: string }] }
  getRightmostFailurePosition(): number
  getRightmostFailures(): readonly unknown[]
}

/**
 * Token groups that let a message say "expected an expression" instead of listing every token that can start one.
 *
 * To find a group's tokens, we provoke a syntax error and see what the parser expected. Each entry is `[group name,
 * grammar rule, invalid input]`. Larger groups come first.
 */
const GROUPS = [
  ['an expression', 'Expression', ''],
  ['a value', 'Postfix', ''],
  ['a key', 'Key', ''],
  ['a key', 'MapKey', ''],
  ['a type', 'Type', ''],
  ['a statement', 'Statement', ''],
  ['an operator', 'Coalesce', 'null ;'],
  // Comparisons cannot be chained as in `a < b < c`, so fewer operators are valid after a comparison. That smaller set
  // needs its own group.
  ['an operator', 'Coalesce', 'null < null ;'],
] as const

let groups: readonly { readonly name: string; readonly members: readonly string[] }[] | undefined

const END = 'end of input'
const SPACES = ['a space', 'a comment', '" "', '"\\t"', '"\\n"', '"\\r"', '"\\u0001"']
/**
 * Tokens that the grammar allows but does not require, e.g. `limit` after a scan. We mention them in an error message
 * only if nothing else was expected.
 */
const OPTIONAL = new Set([
  END,
  ...'( ? | for ttl groups columns from to after reverse offset limit count sum'
    .split(' ')
    .map((token) => `"${token}"`),
])
