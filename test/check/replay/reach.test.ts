import { describe, expect, test } from 'vitest'
import { reachOf } from './reach.ts'

const keysOf = (text: string, parameters = {}) => {
  const { keys } = reachOf(text, parameters)
  return keys === null ? 'any' : [...keys].sort()
}

describe('reachOf', () => {
  test('finds keys given as literals or parameters', () => {
    expect(keysOf('put "a" get "b" + "c"; if exists "d" { delete $k; }', { k: 'e' })).toEqual(['a', 'b', 'd', 'e'])
    expect(keysOf('put "say \\"get\\" \\u00e9" "x";')).toEqual(['say "get" é'])
    expect(keysOf('put"a"get"b";')).toEqual(['a', 'b'])
    expect(keysOf('put /* get "no" */ "a" // get "no"\n "x";')).toEqual(['a'])
    expect(keysOf('put "a\nb" "x";')).toEqual(['a\nb'])
  })

  test('assumes that a computed key can be any key', () => {
    expect(keysOf('k = "a"; get k;')).toBe('any')
    expect(keysOf('put ("a" + "b") "x";')).toBe('any')
    expect(keysOf('x = scan "a";')).toBe('any')
    expect(keysOf('put $k "x";')).toBe('any')
  })

  test('does not mistake fields and identifiers for keywords', () => {
    expect(keysOf('x = d.get; y = getter; z = $get; put "a" x;', { get: 'b' })).toEqual(['a'])
  })

  test('detects unreported reads and nondeterminism', () => {
    const facts = (text: string) => {
      const { usesOnlyGet, isRandom } = reachOf(text, {})
      return { usesOnlyGet, isRandom }
    }
    expect(facts('put "a" get "b";')).toEqual({ usesOnlyGet: true, isRandom: false })
    expect(facts('x = "exists now()"; now = x.version;')).toEqual({ usesOnlyGet: true, isRandom: false })
    for (const text of ['exists "a"', 'version "a"', 'revision "a"', 'scan "a"']) {
      expect(facts(`x = ${text};`)).toEqual({ usesOnlyGet: false, isRandom: false })
    }
    expect(facts('x = expires "a";')).toEqual({ usesOnlyGet: false, isRandom: true })
    expect(facts('put "a" uuid ();')).toEqual({ usesOnlyGet: true, isRandom: true })
    expect(facts('put "a" now();')).toEqual({ usesOnlyGet: true, isRandom: true })
  })
})
