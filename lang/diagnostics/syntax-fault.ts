import type { MatchResult } from 'ohm-js'
import { TokenError } from '../errors.ts'
import { grammar } from '../parse/grammar.ts'
import { MARKS } from '../parse/shape-writer.ts'
import type { Tokens } from '../parse/tokens.ts'
import { reservedWords } from '../parse/words.ts'
import { shown as shorten } from './shown.ts'
import { syntaxHint } from './syntax-hint.ts'
import { isNumber, isString } from './syntax-place.ts'

/**
 * Describes in one sentence what the parser expected and what it found. `text` is the text or shape that failed to
 * match, and `tokens` are its tokens.
 */
export function syntaxFault(text: string, match: MatchResult, tokens: Tokens): TokenError {
  const { at, expected } = failureOf(match)
  const number = tokens.numberBehind(at)
  const token = (index: number) => (index < 0 ? '' : text.slice(...tokens.range(index, text)))
  const found = token(number)
  if (isLowest(found)) return new TokenError('overflow', BEYOND_INT, number)
  if (COMPARISONS.has(found) && expected.has('"&&"')) return new TokenError('syntax_error', CHAINED, number)
  const hint = syntaxHint({
    found,
    next: token(number + 1),
    after: (distance) => token(number + distance),
    before: (distance) => token(number - distance),
    expected,
    isBehindFirstName: expected.size === 1 && expected.has('"="'),
    isBeforeBlock: expected.has('"{"') && !expected.has('a string'),
  })
  const sentence = `expected ${either(summary(expected))}, found ${shown(found, expected)}${hint || compareHint(found, expected)}`
  return new TokenError('syntax_error', sentence, number)
}

/** Methods of Ohm's match results that its types do not declare. */
interface Failed {
  getRightmostFailurePosition(): number
  getRightmostFailures(): readonly { toString(): string }[]
}

function failureOf(match: MatchResult): { readonly at: number; readonly expected: ReadonlySet<string> } {
  const failed = match as unknown as Failed
  const expected = new Set<string>()
  for (const failure of failed.getRightmostFailures()) {
    const what = failure.toString()
    // White space and comments are allowed everywhere, so they are not worth mentioning.
    if (!SPACES.has(what)) expected.add(what === 'end of input' ? 'the end' : what)
  }
  // Where a semicolon fits, the end fits too. A part may be assigned wherever a variable may.
  if (expected.has('";"')) for (const what of ['"}"', 'the end']) expected.delete(what)
  if (expected.has('"="')) for (const what of ['"."', '"["']) expected.delete(what)
  return { at: failed.getRightmostFailurePosition(), expected }
}

/** Replaces groups by names such as `an expression`. A group is what the grammar expects at a certain place. */
function summary(expected: ReadonlySet<string>): readonly string[] {
  const left = new Set(expected)
  if (expected.has('"??"')) {
    // A `(` fits after every name, as a call, and `ttl` after every value of a `put`, so they are not worth mentioning.
    // After `expires`, the `(` belongs to a key.
    if (!expected.has('a string')) left.delete('"("')
    left.delete('"ttl"')
  }
  const names: string[] = []
  for (const { name, members } of groups()) {
    if (!members.every((what) => left.has(what))) continue
    names.push(name)
    for (const what of members) left.delete(what)
  }
  return left.delete('the end') ? [...left, ...names, 'the end'] : [...left, ...names]
}

interface Group {
  readonly name: string
  readonly members: readonly string[]
}

let known: readonly Group[] | null = null

function groups(): readonly Group[] {
  known ??= GROUPS.map(({ name, text, rule }) => {
    return { name, members: [...failureOf(grammar.match(text, rule)).expected].filter((what) => what !== 'the end') }
  })
  return known
}

function shown(token: string, expected: ReadonlySet<string>): string {
  if (token === '') return 'the end of the program'
  if (isString(token)) return 'a string'
  if (isNumber(token)) return 'a number'
  const quoted = `"${shorten(token)}"`
  return reservedWords.has(token) && expected.has('a name') ? `${quoted}, which is a reserved word` : quoted
}

function isLowest(token: string): boolean {
  return token === MARKS.lowest || token === LOWEST
}

function compareHint(found: string, expected: ReadonlySet<string>): string {
  return found === '=' && expected.has('"=="') ? '; to compare, write ==' : ''
}

function either(what: readonly string[]): string {
  if (what.length <= 1) return what[0] ?? 'something else'
  return `${what.slice(0, -1).join(', ')} or ${what[what.length - 1]}`
}

/** Larger groups come first. */
const GROUPS = [
  { name: 'an expression', text: '', rule: 'Expression' },
  { name: 'a value', text: '', rule: 'Postfix' },
  { name: 'a key', text: '', rule: 'Key' },
  { name: 'a key', text: '', rule: 'MapKey' },
  { name: 'a statement', text: '', rule: 'Statement' },
  { name: 'an operator', text: 'null ;', rule: 'Expression' },
  // Comparisons do not chain.
  { name: 'an operator', text: 'null < null ;', rule: 'Expression' },
] as const

const SPACES: ReadonlySet<string> = new Set(['a space', 'a comment', '" "', '"\\t"', '"\\n"', '"\\r"', '"\\u0001"'])
const COMPARISONS: ReadonlySet<string> = new Set(['==', '!=', '<', '<=', '>', '>='])

const LOWEST = '9223372036854775808'
const BEYOND_INT = `${LOWEST} is beyond the range of int, 64 bits, unless it stands right behind a minus sign`
const CHAINED = 'comparisons do not chain; put one in parentheses, or join two by &&'
