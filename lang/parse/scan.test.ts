import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { TokenError } from '../errors.ts'
import { parseDirectly } from '../testing/parse.ts'
import { grammar } from './grammar.ts'
import { parseShape } from './parse.ts'
import { scan } from './scan.ts'
import { MARKS, SEPARATOR } from './shape-writer.ts'
import { languageWords, reservedWords } from './words.ts'

function scannerAccepts(text: string): boolean {
  try {
    scan(text)
    return true
  } catch (error) {
    if (error instanceof TokenError) return false
    throw error
  }
}

/** Formats a shape readably, with spaces between tokens and each literal replaced by its type. */
function shapeOf(text: string): string {
  const { shape } = scan(text)
  const kinds = Object.entries(MARKS)
  return shape
    .split(SEPARATOR)
    .map((token) => kinds.find(([, mark]) => mark === token)?.[0] ?? token)
    .join(' ')
}

/** Scans a single string literal and returns its value. */
function stringValue(literal: string): unknown {
  return scan(literal).literals[0]
}

const SURROGATE = /\p{Surrogate}/u
const chunk = fc.oneof(
  fc.constantFrom(
    '\\n',
    '\\"',
    '\\\\',
    '\\/',
    '\\u00e9',
    '\\ud83d\\ude00',
    '\\',
    '\\u12',
    '\\x',
    '\\U0041',
    '"',
    '/*',
    '//',
    '\n',
  ),
  fc.string({ unit: 'binary', maxLength: 3 }),
)

describe('the scanner and the grammar', () => {
  test('agree on what a string literal is', () => {
    const literal = fc.array(chunk, { maxLength: 8 }).map((chunks) => `"${chunks.join('')}"`)
    fc.assert(
      fc.property(literal, (text) => {
        if (!grammar.match(text, 'string').succeeded()) return true
        const value: unknown = JSON.parse(Array.from(text, (one) => (one < ' ' ? ' ' : one)).join(''))
        return scannerAccepts(text) === !SURROGATE.test(String(value))
      }),
      { numRuns: rounds(1_000, 200) },
    )
  })

  test('agree on valid combinations of strings, comments and white space', () => {
    const text = fc.array(fc.oneof(chunk, fc.constantFrom(' ', '\t', '"a"', '/* a */', '// a\n', '// a\r', '*/')), {
      maxLength: 8,
    })
    fc.assert(
      fc.property(text, (chunks) => {
        const program = chunks.join('')
        // The scanner must accept every program that the grammar accepts.
        return !grammar.match(program).succeeded() || SURROGATE.test(program) || scannerAccepts(program)
      }),
      { numRuns: rounds(1_000, 200) },
    )
  })

  test('have the same reserved words', () => {
    for (const word of reservedWords) {
      expect(grammar.match(word, 'reserved').succeeded()).toBe(true)
      expect(grammar.match(word, 'name').succeeded()).toBe(false)
    }
    const words = Object.keys(grammar.rules).filter(
      (rule) =>
        !/^(module|export|program|string|type|key|unique|index|of|count|sum|const)Word$/.test(rule) &&
        /^[a-z]+Word$/.test(rule),
    )
    const free = words.filter((rule) => !NOT_RESERVED.includes(rule)).map((rule) => rule.slice(0, -'Word'.length))
    expect(free.sort()).toEqual([...reservedWords].sort())
    const all = words.filter((rule) => rule !== 'readWord').map((rule) => rule.slice(0, -'Word'.length))
    expect(all.sort()).toEqual([...languageWords].sort())
  })

  test.each([
    '0',
    '7',
    '12',
    '1.5',
    '0.5',
    '10e3',
    '1E-3',
    '1.25e+10',
    '1_000',
    '1_0.0_1',
    '9223372036854775807',
    '9223372036854775808',
  ])('treat %s as one number', (text) => {
    expect(scan(text).tokens).toBe(1)
    expect(grammar.match(text, 'number').succeeded() || grammar.match(text, 'lowest').succeeded()).toBe(true)
  })

  test.each(['01', '1a', '1e', '1_', '1__0', '0_1', '1_.5', '1e1_0', '0x10', '1.5e', '1.5x', '00'])(
    'reject %s',
    (text) => {
      expect(scannerAccepts(text)).toBe(false)
      expect(grammar.match(text, 'number').succeeded()).toBe(false)
    },
  )
})

describe('a shape', () => {
  test.each([
    ['get "a"; // comment', 'get string ;'],
    ['// a comment\rget "a";', 'get string ;'],
    ['x=-1+2.0*$p;', 'x = - int + float * $p ;'],
    ['x = a <= b && !c != d ?? e;', 'x = a <= b && ! c != d ?? e ;'],
    ['a = = b', 'a = = b'],
    ['a == b', 'a == b'],
    ['a ? ? b & & c | | d', 'a ? ? b & & c | | d'],
    ['a.version[0]', 'a . version [ int ]'],
    ['1 .5', 'int . int'],
    ['1.5', 'float'],
    ['true null false', 'true null false'],
    ['-9223372036854775808', '- lowest'],
    ['$ a $b', '$ a $b'],
    ['a/**/b', 'a b'],
    ['ab', 'ab'],
    ['', ''],
  ])('is computed from %j as %j', (text, shape) => {
    expect(shapeOf(text)).toBe(shape)
  })

  test('is returned together with the literal values', () => {
    const { literals, tokens } = scan('x = ["a\n", 1, 1.0, 9223372036854775807, 1e3, ""];')
    expect(literals).toEqual(['a\n', 1n, 1, 2n ** 63n - 1n, 1000, ''])
    expect(tokens).toBe(16)
  })

  test('cannot be forged by putting placeholder characters in a program', () => {
    const { shape } = scan('put "a" 1;')
    expect(scannerAccepts(shape)).toBe(false)
    for (const mark of [SEPARATOR, ...Object.values(MARKS)]) {
      expect(scannerAccepts(mark)).toBe(false)
      expect(scan(`"${mark}"`)).toMatchObject({ shape: MARKS.string, literals: [mark] })
    }
  })
})

test.each([
  ['9223372036854775809', 'overflow'],
  ['1e999', 'overflow'],
  ["'a", 'syntax_error'],
  ['\u{e9}', 'syntax_error'],
])('%s is rejected with %s', (text, code) => {
  expect(() => scan(text)).toThrow(expect.objectContaining({ code, offset: 0 }))
})

test('string literals decode as they do in JSON', () => {
  const escapes = fc.constantFrom(
    '\\n',
    '\\"',
    '\\\\',
    '\\/',
    '\\b',
    '\\f',
    '\\r',
    '\\t',
    '\\u00E9',
    '\\u0000',
    'a',
    'é',
    '😀',
  )
  fc.assert(
    fc.property(fc.array(escapes), (parts) => {
      const literal = `"${parts.join('')}"`
      return stringValue(literal) === JSON.parse(literal)
    }),
  )
})

test('syntax trees are frozen and record token indexes', () => {
  const { shape } = scan('x = "a" + get "b";\nif !x == $p { put x null; } else { get x; }')
  const outcome = parseShape({ type: 'parse', shape })
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return
    expect(Object.isFrozen(node)).toBe(true)
    for (const child of Object.values(node)) visit(child)
  }
  if (outcome.type === 'fault') throw new Error(outcome.sentence)
  visit(outcome.tree)
  expect(outcome.tree.type === 'program' && outcome.tree.body).toMatchObject([
    {
      type: 'assignment',
      at: 0,
      value: {
        type: 'sum',
        at: 3,
        first: { at: 2, slot: 0 },
        terms: [{ at: 3, operand: { at: 4, key: { slot: 1 } } }],
      },
    },
    { type: 'if', at: 7, branches: [{ condition: { type: 'comparison', operator: '==', at: 10 } }] },
  ])
})

test.each([
  'get "a"; put $k -1.5;',
  'if x { } else if y { } else { return [1, {a: "b"}]; }',
  'x = = 1;',
  'get "a"',
  'put "a" [1, 2]; put "b" [3, 4]; for k in $l { put k 1; put k 2; } x = "c"; put "c" [5, 6]; x = "d"',
  'put "a" 1; put "b" 2; put "c";',
  'put "a" 1; put "b" 2; } put "c" 3;',
  'put "a" 1; put "b" 2; x = [1; put "c" 3;',
  '',
])('parsing the shape of %j returns the same tree or error as parsing its text', (text) => {
  expect(parseShape({ type: 'parse', shape: scan(text).shape })).toEqual(parseDirectly(text))
})

const NOT_RESERVED = [
  ...['continueWord', 'tryWord', 'catchWord'],
  ...['pageWord', 'groupsWord', 'columnsWord', 'offsetWord'],
  ...['fromWord', 'toWord', 'afterWord', 'reverseWord', 'limitWord', 'ttlWord', 'expiresWord', 'breakWord'],
  'readWord',
]
