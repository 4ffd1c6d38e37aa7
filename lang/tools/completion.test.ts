import { describe, expect, test } from 'vitest'
import { completionOf, findLiteralKeys, unfinishedKey } from './completion.ts'

// The candidates offered in each context are tested through the REPL, in client/cli/repl/completion.test.ts.

describe('a completion', () => {
  test('reports the kind of each candidate and the text to replace', () => {
    const text = '$to; total = 1; put $'
    expect(completionOf(text, [])).toEqual({ from: text.length - 1, candidates: [{ text: '$to', kind: 'parameter' }] })
    expect(completionOf('total = 1; x = to', []).candidates).toEqual([{ text: 'total', kind: 'variable' }])
    expect(completionOf('x = slic', []).candidates).toEqual([{ text: 'slice(', kind: 'function' }])
    expect(completionOf('get "us', ['user/1', 'b'])).toEqual({
      from: 4,
      candidates: [{ text: '"user/1"', kind: 'key' }],
    })
  })
})

test.each([
  ['mod|', ['module']],
  ['call |', []],
  ['module m; /* a */ |', ['export', 'program', 'type', 'key', 'unique', 'index', 'const']],
  ['module m; unique |', ['index']],
  ['module m; index i |', ['of']],
  ['module m; index i of |; key k("k"): int;', ['k(']],
  ['module m; key k("k"): int; index i of k(a); program p() { x = page |', ['k(', 'i(']],
  ['module m; key k("k"): int; index i of k(a); program p() { scan i|', ['i(']],
  ['module m; key k("k"): int; index i of k(a); program p() { put i|', []],
  ['module m; key k("k"): int; program p() { x = pag|', ['page']],
  ['module m; program a() {} export |', ['program']],
  ['module m; program a(b|', []],
  ['module m; program a(x: [b|', ['bool', 'bytes']],
  ['module m; program a(): {x: s|', ['string']],
  [
    'module m; program za(z1: int) { z2 = 1; } program zb(z3: {z4: int}) { return z| } program zc() {}',
    ['za(', 'zc(', 'z3'],
  ],
  ['module m; program za() {} program b() { z|', ['za(']],
  ['for x in y { con|', ['continue']],
  ['x = [{a: 1} fo|', ['for']],
  ['x = [a for a in b i|', ['if', 'in']],
  ['x = a?.|', []],
  ['zip = 1; x = $"a{z|', ['zip']],
  ['zip = 1; x = $"{zip} z|', []],
  ['get k|', ['key(', 'keyPrefix(']],
  ['put key("a", 1) tru|', ['true']],
  ['put $"{a}/{b}" tru|', ['true']],
  ["get 'i|", [`'it\\'s "a"'`]],
])('the candidates at the | in %s are %j', (marked, expected) => {
  const [text = '', following] = marked.split('|')
  expect(completionOf(text, [`it's "a"`], following).candidates.map(({ text }) => text)).toEqual(expected)
})

test('keys can have single quotes, and templates are not literal keys', () => {
  expect(unfinishedKey("get 'a\\'")).toBe("a'")
  expect(unfinishedKey('get $"a')).toBeUndefined()
  expect(findLiteralKeys(`get 'a'; get $"b{c}d";`)).toEqual(['a'])
})

test('an unfinished key is detected only where a key is allowed', () => {
  expect(unfinishedKey('put "a" 1; get "user/')).toBe('user/')
  expect(unfinishedKey('get ("')).toBe('')
  expect(unfinishedKey('get "a\\"')).toBe('a"')
  expect(unfinishedKey('get "a"')).toBeUndefined()
  expect(unfinishedKey('x = "user/')).toBeUndefined()
  expect(unfinishedKey('get ')).toBeUndefined()
})

test('literal keys are found even if the text is not a valid program', () => {
  expect(findLiteralKeys('put "a" "b"; x = get ("c"); exists "d\\n"; scan "e')).toEqual(['a', 'c', 'd\n'])
})
