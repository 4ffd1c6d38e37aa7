import fc from 'fast-check'
import * as ohm from 'ohm-js'
import { expect, test } from 'vitest'
import { SourceTextError } from '../../lang/errors.ts'
import { grammar } from '../../lang/parse/grammar.ts'
import { scan, type TokenKind } from '../../lang/parse/scan.ts'
import { rounds } from '../support/rounds.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { randomCases } from './random-tree.ts'

/** The names of the grammar rules that match each kind of token. */
const RULES: Readonly<Record<TokenKind, readonly string[]>> = {
  word: ['word'],
  parameter: ['parameter'],
  string: ['string'],
  int: ['int', 'lowest'],
  float: ['float'],
  sign: [
    ...['assignSign', 'coalesceSign', 'orSign', 'andSign', 'comparisonSign', 'sumSign', 'productSign', 'notSign'],
    ...['minusSign', 'questionSign', 'optionalSign'],
  ],
}

/** Punctuation that has no named rule in the grammar. */
const PUNCTUATION: ReadonlySet<string> = new Set(['(', ')', '[', ']', '{', '}', ',', ';', ':', '.'])

/** Symbols that are not part of the language. The parser rejects them in any position. */
const STRAY: ReadonlySet<string> = new Set(['&', '|', '$'])

/**
 * The scanner splits a template string into several tokens, but the grammar matches only whole templates. These extra
 * rules let the tests match each piece on its own.
 */
const templateGrammar = ohm.grammar(
  String.raw`Texts <: Decree {
    head = templateHead<"\""> | templateHead<"'">
    rest = templateMiddle<"\""> end | templateMiddle<"'"> end | templateTail<"\""> end | templateTail<"'"> end
  }`,
  { Decree: grammar },
)

function matchesGrammar(token: string, kind: TokenKind): boolean {
  if (kind === 'sign' && (PUNCTUATION.has(token) || STRAY.has(token))) return true
  if (kind === 'string' && token.endsWith('{')) return templateGrammar.match(token, 'head').succeeded()
  return RULES[kind].some((rule) => grammar.match(token, rule).succeeded())
}

/** Returns the token's kind if the text is exactly one token, otherwise undefined. */
function singleTokenKind(text: string): TokenKind | undefined {
  const kinds: TokenKind[] = []
  try {
    scan(text, { token: (start, end, kind) => kinds.push(start === 0 && end === text.length ? kind : 'sign') })
  } catch (error) {
    if (error instanceof SourceTextError) return undefined
    throw error
  }
  return kinds.length === 1 ? kinds[0] : undefined
}

/** Whether a literal's value is unrepresentable. The grammar accepts such literals, but the scanner rejects them. */
function isUnrepresentable(text: string): boolean {
  if (/^\$?["']/.test(text)) return hasLoneSurrogate(text)
  const number = text.replaceAll('_', '')
  // Durations such as `5ms` need no range check, because these tests never generate one that is out of range.
  if (/^\d+[a-z]+$/.test(number)) return false
  if (/^\d+$/.test(number)) return BigInt(number) > 2n ** 63n
  return /^\d/.test(text) && !Number.isFinite(Number(number))
}

/** Whether an escape in the string denotes a lone surrogate. */
function hasLoneSurrogate(text: string): boolean {
  const unescaped = text.replace(/\\(?:u([0-9a-fA-F]{4})|.)/gs, (_, code = '20') =>
    String.fromCharCode(Number.parseInt(code, 16)),
  )
  return !unescaped.isWellFormed()
}

const LITERAL_KINDS = ['word', 'parameter', 'string', 'int', 'float'] as const

function expectScannerMatchesGrammar(text: string): void {
  const kind = singleTokenKind(text)
  for (const each of LITERAL_KINDS) {
    const isKind = matchesGrammar(text, each) && !isUnrepresentable(text)
    expect([text, each, isKind]).toEqual([text, each, kind === each])
  }
}

const ALPHABETS: readonly string[] = [
  '0129.eE+-',
  '01239',
  '012msdh',
  'aZ_09$',
  '"\\u00e9dDx/n',
  '"\\aé😀\n\t',
  '"\'\\{{}}a',
  '$a_1 ',
  '$ab',
  '922337036854758.',
]

const nearTokens = arbitraryFrom((choices: Choices) => {
  const alphabet = [...choices.pick(ALPHABETS)]
  const inner = choices.list(12, () => choices.pick(alphabet)).join('')
  const open = choices.pick(['"', "'", '$"', "$'"])
  return alphabet.includes('"') && choices.chance(80) ? open + inner + open.at(-1) : inner
}).filter((text) => text !== '')

test('the scanner and the grammar agree on which random strings are tokens', { timeout: 120_000 }, () => {
  const accepted = new Map<TokenKind, number>()
  fc.assert(
    fc.property(nearTokens, (text) => {
      expectScannerMatchesGrammar(text)
      const kind = singleTokenKind(text)
      if (kind !== undefined) accepted.set(kind, (accepted.get(kind) ?? 0) + 1)
    }),
    { numRuns: 4_000 },
  )
  for (const kind of LITERAL_KINDS) expect(accepted.get(kind) ?? 0).toBeGreaterThan(20)
})

test.each([
  ...[
    '0',
    '00',
    '01',
    '1.',
    '.5',
    '1.5',
    '1.5.',
    '1e5',
    '1e',
    '1e+',
    '1E-5',
    '1.e5',
    '1.5e+07',
    '1_000',
    '0x10',
    '1n',
    '1ms',
    '05s',
    '1.5h',
    '7d7',
    '1e999',
  ],
  ...['9223372036854775807', '9223372036854775808', '9223372036854775809', '9223372036854775808.0', '-1', '1 '],
  ...['$', '$a', '$ a', '$1', '$get', 'get', '_', '__proto__', 'a-b', 'é', 'a\u200b'],
  ...[
    '""',
    '"',
    '"a',
    '"\\"',
    '"\\\\"',
    '"\\u12"',
    '"\\uD83D\\uDE00"',
    '"\\ude00"',
    '"\\x41"',
    '"\n"',
    '"\u0000"',
    "'a'",
    '"a"b',
  ],
  ...[
    `'"'`,
    `'\\''`,
    `"\\'"`,
    `'a"`,
    '$""',
    "$''",
    '$ ""',
    '$"{{}}"',
    '$"}"',
    '$"{"',
    '$"{',
    '$"\\u007b"',
    '$"\\{"',
    '"{"',
  ],
])('the scanner and the grammar agree on %j', (text) => {
  expectScannerMatchesGrammar(text)
})

test('every scanned token matches the grammar rule for its kind', { timeout: 120_000 }, () => {
  const known = new Map<string, boolean>()
  const isKnown = (token: string, kind: TokenKind): boolean => {
    const found =
      known.get(kind + token) ??
      (matchesGrammar(token, kind) || (kind === 'string' && templateGrammar.match(token, 'rest').succeeded()))
    known.set(kind + token, found)
    return found
  }
  const joined = arbitraryFrom((choices: Choices) =>
    choices.list(40, () => choices.pick([...'=!<>&|?+-*/%.:;,()[]{}$a1 '])).join(''),
  )
  fc.assert(
    fc.property(randomCases(true, 20), joined, ({ text }, signs) => {
      for (const each of [text, signs.replaceAll('/*', '').replaceAll('1a', '1 a')]) {
        const tokens: (readonly [string, TokenKind])[] = []
        try {
          scan(each, { token: (start, end, kind) => tokens.push([each.slice(start, end), kind]) })
        } catch (error) {
          if (!(error instanceof SourceTextError)) throw error
        }
        for (const [token, kind] of tokens) expect([token, kind, isKnown(token, kind)]).toEqual([token, kind, true])
      }
    }),
    { numRuns: rounds(1_500, 300) },
  )
})
