import * as ohm from 'ohm-js'
import { expect, test } from 'vitest'
import { grammar, shapeGrammar } from './grammar.ts'

/** Programs that together use every feature of the language. */
const TEXTS: readonly string[] = [
  '',
  'get "a";',
  'put $k 1;',
  'x = get "a"; put "a" x + $n;',
  'delete "a"; return [1.5, "b", {c: null, "d": true}];',
  'if exists "a" && !false { abort "b"; } else if version "a" == 2 { } else { x = revision "a"; }',
  'put "a" $v ttl 1000; x = expires "a"; x.a[0] += 1; for y in x { break }',
  'for k, v in scan "a/" from $k to "b" after $k reverse limit 10 { if v.size[0] >= len(k) * 2 - -1 || k < "b" { put (k + "x") v ?? 0; } }',
]

const precompiled = ohm.makeRecipe(JSON.parse(shapeGrammar.toRecipe()))

test('the precompiled grammar has the same rules as the original, including the inherited ones', () => {
  expect(precompiled.toRecipe()).toBe(shapeGrammar.toRecipe())
  expect(precompiled.superGrammar.toRecipe()).toBe(grammar.toRecipe())
})

test('the precompiled grammar accepts the same programs and reports the same errors', () => {
  const texts = [...TEXTS, 'put "a" ;', 'get', 'x = ;', '{', 'for k in scan { }']
  for (const text of texts) {
    const one = precompiled.superGrammar.match(text)
    const other = grammar.match(text)
    expect(one.succeeded()).toBe(other.succeeded())
    if (one.failed() && other.failed()) expect(one.message).toBe(other.message)
  }
})
