import { describe, expect, test } from 'vitest'
import { complete, functionAt } from './completion.ts'

function candidates(line: string, before = '', keys: readonly string[] = ['apple', 'a b', 'beet']): readonly string[] {
  return complete(line, { before, keys })[0]
}

describe('completion', () => {
  test('offers quoted keys where a key is expected', () => {
    expect(candidates('get "a')).toEqual(['"apple"', '"a b"'])
    expect(candidates('put "be')).toEqual(['"beet"'])
    expect(candidates('x = exists ("ap')).toEqual(['"apple"'])
    expect(candidates('x = expires "ap')).toEqual(['"apple"'])
    expect(candidates('return expires ')).toEqual(['"apple"', '"a b"', '"beet"'])
    expect(candidates('delete ')).toEqual(['"apple"', '"a b"', '"beet"'])
    expect(candidates('put "apple" "a')).toEqual([])
    expect(candidates('x = "a')).toEqual([])
  })

  test('offers the variables and parameters used earlier in the program', () => {
    expect(candidates('get to', 'total = 1; $tome;')).toEqual(['total'])
    expect(candidates('x = $t', 'a = $to + $from;')).toEqual(['$to'])
    expect(candidates('put k to', 'total = {top: 1}; a.tower;')).toEqual(['total'])
  })

  test('offers statement keywords at the start of a statement, and expressions elsewhere', () => {
    expect(candidates('de')).toEqual(['delete'])
    expect(candidates('re')).toEqual(['return'])
    expect(candidates('x = re')).toEqual(['revision', 'replace(', 'remove(', 'reverse('])
    expect(candidates('if a { ab')).toEqual(['abort'])
    expect(candidates('return ab')).toEqual(['abs('])
    expect(candidates('put "k" ve')).toEqual(['version'])
    expect(candidates('for x i')).toEqual(['in'])
    expect(candidates('for x in scan "p" li')).toEqual(['limit'])
    expect(candidates('x = f(1) ')).toEqual(['in', 'from', 'to', 'after', 'reverse', 'limit', 'ttl'])
    expect(candidates('x = scan "p" reverse li')).toEqual(['limit'])
    expect(candidates('for x in y { br')).toEqual(['break'])
    expect(candidates('put "k" 1 ttl ke')).toEqual(['keep', 'key(', 'keyPrefix(', 'keys('])
    expect(candidates('put "k" 1 tt')).toEqual(['ttl'])
    expect(candidates('return exp')).toEqual(['expires'])
  })

  test('offers nothing in comments or after a dot', () => {
    expect(candidates('// ge')).toEqual([])
    expect(candidates('x = a.ge')).toEqual([])
    expect(candidates('x = "" ge', '/* ')).toEqual([])
  })

  test('completes commands and their arguments', () => {
    expect(candidates('.ex')).toEqual(['.explain'])
    expect(candidates('.help sl')).toEqual(['slice'])
    expect(candidates('.help sc')).toEqual(['scan'])
    expect(candidates('.keys ap')).toEqual(['apple'])
    expect(candidates('.explain get "b')).toEqual(['"beet"'])
    expect(candidates('.t', 'get')).toEqual([])
  })

  test('returns the partial word to replace', () => {
    expect(complete('x = $', { before: 'y = $par;', keys: [] })).toEqual([['$par'], '$'])
    expect(complete('get "\\"', { before: '', keys: ['"q"'] })).toEqual([['"\\"q\\""'], '"\\"'])
  })
})

test('functionAt finds the innermost open call, or the function name at the end of the text', () => {
  expect(functionAt('x = slice(a, ')).toBe('slice')
  expect(functionAt('x = slice(len(a), [')).toBeUndefined()
  expect(functionAt('x = slice(len(a), ')).toBe('slice')
  expect(functionAt('x = slice(a) + ')).toBeUndefined()
  expect(functionAt('x = upper')).toBe('upper')
})
