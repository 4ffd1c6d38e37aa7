import type { MatchResult } from 'ohm-js'
import { TokenError } from '../errors.ts'
import { MARKS } from '../parse/shape-writer.ts'
import type { Tokens } from '../parse/tokens.ts'
import { reservedWords } from '../parse/words.ts'
import { abbreviate } from './abbreviate.ts'
import { describeExpected, failureOf } from './expected.ts'
import { statementHint, syntaxHint, TOUR } from './syntax-hint.ts'

/**
 * Builds a one-sentence syntax error from a failed parse. `text` is the parser's input: either the program source or
 * its shape (the source with placeholders for literals).
 */
export function syntaxErrorFromMatch(text: string, match: MatchResult, tokens: Tokens): TokenError {
  const { offset, expected } = failureOf(match)
  const at = tokens.indexAfter(offset)
  const written = (index: number) => (index < 0 ? ';' : text.slice(...tokens.range(index, text)))
  const span = (start: number) =>
    Array.from({ length: CONTEXT_TOKENS }, (_, index) => normalize(written(start + index)))
  const found = normalize(written(at))
  if ([MARKS.lowest, INT_MIN_DIGITS].includes(written(at))) return new TokenError('overflow', INT_OVERFLOW_MESSAGE, at)
  if (COMPARISONS.has(found) && expected.has('"&&"'))
    return new TokenError('syntax_error', CHAINED_COMPARISON_MESSAGE, at)

  const hint = syntaxHint([...span(at - CONTEXT_TOKENS), '@', ...span(at)].join(' '), expected)
  const what = describeToken(found, expected)
  if (!expected.has('"="')) {
    // If there is no specific hint, recommend docs/tour.md. The exception is an error at a separator or closing
    // bracket: the user has simply left something out, so the tour would not help.
    const advice = hint ?? (/^[;,)\]}]?$/.test(found) ? undefined : TOUR)
    const sentence = `expected ${describeExpected(expected)}, found ${what}`
    return new TokenError('syntax_error', advice === undefined ? sentence : `${sentence}; ${advice}`, at)
  }
  // A misspelled keyword, as in `ptu "a" 1`, looks like the start of an assignment or a call, so the parser expects "="
  // or "(" next. The user probably intended neither, so report an unknown statement instead.
  const isAfterFirstWord = expected.has('"("')
  if (isAfterFirstWord && (hint === undefined || /^[\w$"]/.test(found))) {
    const word = abbreviate(written(at - 1))
    return new TokenError(
      'syntax_error',
      `"${word}" is not a statement; ${statementHint(word, written(0) === 'module')}`,
      at - 1,
    )
  }
  return new TokenError('syntax_error', `this statement cannot continue with ${what}; ${hint ?? TOUR}`, at)
}

/**
 * Simplifies a token so that `syntaxHint` can match it against patterns. For example, every string becomes `""` and
 * every number becomes `0`. Placeholders are treated like the literals that they replace.
 */
function normalize(token: string): string {
  if (token === MARKS.head || /^\$["'].*\{$/s.test(token)) return '"{'
  if (token === MARKS.middle || /^\}.*\{$/s.test(token)) return '}{'
  if (token === MARKS.tail || /^\}./s.test(token)) return '}"'
  if (token === MARKS.string || /^\$?["']/.test(token)) return '""'
  return NUMBER_MARKS.includes(token) || /^\d/.test(token) ? '0' : abbreviate(token)
}

function describeToken(token: string, expected: ReadonlySet<string>): string {
  const isReserved = reservedWords.has(token) && expected.has('a name')
  return TOKEN_NAMES.get(token) ?? `"${token}"${isReserved ? ', which is a reserved word' : ''}`
}

const TOKEN_NAMES: ReadonlyMap<string, string> = new Map([
  ['', 'the end of the program'],
  ['0', 'a number'],
  ['""', 'a string'],
  ['"{', 'a template'],
  ['}{', '"}"'],
  ['}"', '"}"'],
])

/** How many tokens before and after a syntax error are examined to choose a hint. */
const CONTEXT_TOKENS = 24
const NUMBER_MARKS: readonly string[] = [MARKS.int, MARKS.float, MARKS.lowest]
const COMPARISONS: ReadonlySet<string> = new Set(['==', '!=', '<', '<=', '>', '>=', 'in'])
const INT_MIN_DIGITS = '9223372036854775808'
const INT_OVERFLOW_MESSAGE = `${INT_MIN_DIGITS} is beyond the range of a 64-bit int, unless it directly follows a minus sign`
const CHAINED_COMPARISON_MESSAGE = 'comparisons do not chain; put one in parentheses, or join them with &&'
