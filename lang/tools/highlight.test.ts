import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { reservedWords } from '../parse/words.ts'
import { highlight } from './highlight.ts'

function styledTokens(text: string): readonly string[] {
  return highlight(text).map(({ start, end, look }) => `${look} ${text.slice(start, end)}`)
}

describe('highlight', () => {
  test('classifies each token of a program', () => {
    expect(styledTokens('if $p { put "k" len(x) + 1.5; } // c')).toEqual([
      'keyword if',
      'parameter $p',
      'sign {',
      'keyword put',
      'string "k"',
      'function len',
      'sign (',
      'name x',
      'sign )',
      'sign +',
      'number 1.5',
      'sign ;',
      'sign }',
      'comment // c',
    ])
  })

  test('classifies a word by its context', () => {
    expect(styledTokens('a.get')).toContain('name get')
    expect(styledTokens('{get: null}')).toEqual(['sign {', 'name get', 'sign :', 'constant null', 'sign }'])
    expect(styledTokens('len = 1')).toContain('name len')
    expect(styledTokens('put len (y)')).toContain('name len')
    expect(styledTokens('scan p after k limit 3')).toEqual([
      'keyword scan',
      'name p',
      'keyword after',
      'name k',
      'keyword limit',
      'number 3',
    ])
    expect(styledTokens('put k limit')).toContain('name limit')
    const clauses = styledTokens('scan to from from to to reverse limit 3').filter((look) => look.startsWith('keyword'))
    expect(clauses.map((look) => look.slice(8))).toEqual(['scan', 'from', 'to', 'reverse', 'limit'])
    expect(styledTokens('for x in y { break }')).toContain('keyword break')
    expect(styledTokens('break = 1; x = break;')).not.toContain('keyword break')
    expect(styledTokens('put k 1 ttl keep;')).toContain('keyword keep')
    expect(styledTokens('put ttl keep;')).toContain('name keep')
    expect(styledTokens('put ttl ttl ttl ttl;')).toEqual([
      'keyword put',
      'name ttl',
      'name ttl',
      'keyword ttl',
      'name ttl',
      'sign ;',
    ])
    expect(styledTokens('put ("a" + b) ttl')).toContain('name ttl')
    expect(styledTokens('put k {a: 1} ttl 5')).toContain('keyword ttl')
    expect(styledTokens('x = ttl')).toContain('name ttl')
  })

  test.each([
    ['x = a ? null : b', 'constant null'],
    ['x = a?.get', 'name get'],
    ['x = $"a{len(b)}c"', 'function len'],
    ["x = expires 'a'", 'keyword expires'],
    ['get key("a")', 'function key'],
    ['put key("a") ttl', 'name ttl'],
    ['put key("a") 1 ttl 1s', 'keyword ttl'],
    ['put $"{a}/{b}" ttl', 'name ttl'],
    ['put k $"{ttl}"', 'name ttl'],
    ['for x in y { continue; }', 'keyword continue'],
    ['continue = 1', 'name continue'],
    ['module = 1', 'name module'],
    ['call = 1', 'name call'],
    ['call bank.transfer', 'keyword call'],
  ])('%s contains the %s', (text, look) => {
    expect(styledTokens(text)).toContain(look)
  })

  test('treats declaration keywords as names outside declarations', () => {
    const text = 'module m; export program a(int: [int]): {any: bool}? { program = b(string); } program b() {}'
    expect(styledTokens(text).filter((look) => !look.startsWith('sign'))).toEqual([
      ...['keyword module', 'name m', 'keyword export', 'keyword program', 'function a', 'name int', 'keyword int'],
      ...['name any', 'keyword bool', 'name program', 'function b', 'name string', 'keyword program', 'function b'],
    ])
  })

  test('treats `expires` as a keyword only if a key follows', () => {
    for (const key of ['"a"', '$a', '(a)', 'a', ''])
      expect(styledTokens(`return expires ${key}`)).toContain('keyword expires')
    expect(styledTokens('return expires expires')).toEqual(['keyword return', 'keyword expires', 'name expires'])
    for (const text of [
      'expires = 1',
      'put expires "a"',
      'x = expires + 1',
      'scan p after expires limit 1',
      'a.expires',
    ]) {
      expect(styledTokens(text)).toContain('name expires')
    }
  })

  test.each([
    ['put "k', ['keyword put', 'string "k']],
    ['put "\\', ['keyword put', 'string "\\']],
    ['"\\d" + 1', ['string "\\d"', 'sign +', 'number 1']],
    ['a /* b', ['name a', 'comment /* b']],
    ['a # b', ['name a', 'wrong #', 'name b']],
    [`'a"`, [`string 'a"`]],
    ['$"a', ['string $"a']],
    ['$"a{b', ['string $"a{', 'name b']],
    [`$'{b} "c`, ["string $'{", 'name b', 'string } "c']],
    ['$"{b}\\d" + 1', ['string $"{', 'name b', 'string }\\d"', 'sign +']],
    ['99999999999999999999', ['wrong 9']],
  ])('highlights the invalid program %s', (text, expected) => {
    expect(styledTokens(text).slice(0, expected.length)).toEqual(expected)
  })

  test('returns ordered spans with only whitespace between them, for any text', () => {
    const text = fc.array(
      fc.oneof(
        fc.constantFrom(
          '"',
          '\\',
          "'",
          '$"{',
          'module m;',
          'program ',
          '/*',
          '*/',
          '//',
          '\n',
          ' ',
          'scan',
          'put',
          'ttl',
          'expires',
          'get',
          '1',
          '.',
          '$',
          '{',
          '}',
          '(',
          '!',
          'é',
          '\ud800',
        ),
        fc.string({ unit: 'binary', maxLength: 3 }),
      ),
      { maxLength: 30 },
    )
    fc.assert(
      fc.property(text, (chunks) => {
        const whole = chunks.join('')
        let at = 0
        for (const { start, end } of highlight(whole)) {
          expect(whole.slice(at, start).trim()).toBe('')
          expect(end).toBeGreaterThan(start)
          at = end
        }
        expect(at).toBeLessThanOrEqual(whole.length)
      }),
    )
  })

  test('limits its work on very long invalid input', () => {
    expect(highlight('#'.repeat(100_000)).length).toBeLessThan(1_000)
    expect(highlight('('.repeat(60_000)).length).toBe(highlight('('.repeat(6_000)).length)
  })
})

test('the reserved words match the grammar', () => {
  const grammar = readFileSync(new URL('../parse/grammar.ohm', import.meta.url), 'utf8')
  const rule = /^ {2}reserved\s+=\s*([\s\S]*?)(?=\n {2}\w)/m.exec(grammar)?.[1] ?? ''
  const words = Array.from(rule.matchAll(/"(\w+)"/g), ([, word]) => word)
  expect([...words].sort()).toEqual([...reservedWords].sort())
})

test.each([
  ['unique index of of index(unique, of);', 'unique index of'],
  ['program p() { x = page page(a) after page reverse limit 5; }', 'program page after reverse limit'],
  ['program p() { put page f(1) ttl 5; page = page(page); index = page in of; }', 'program put ttl in'],
])('highlights the keywords in %s', (text, expected) => {
  const keywords = styledTokens(`module m; ${text}`).flatMap((token) => /^keyword (.*)/.exec(token)?.[1] ?? [])
  expect(keywords.join(' ')).toBe(`module ${expected}`)
})
