import { expect, test } from 'vitest'
import { definitionOf, featureOf } from '../indexes/definition.ts'
import { compileModule } from './module.ts'

test('a type error does not prevent a deployment if caller() is the only syntax of 0.3.0', () => {
  const source = 'module m; export program f(): int { return [caller()]; }'
  const { syntax, findings, errors } = compileModule(source)
  expect([syntax, findings.length, errors.size]).toEqual(['types', 1, 0])
  expect(compileModule(`${source} type T = int;`).errors.size).toBe(1)
})

test("an index's feature follows from the fields of its definition", () => {
  const { indexes } = compileModule(
    'module m; key k("k", id: int): {count: int}; index i of k(count); export program f() {}',
  )
  const plain = definitionOf(indexes[0]!)
  expect(featureOf(plain)).toBe('indexes')
  expect(featureOf(plain.replace(/}$/, ',"count":0}'))).toBe('counts')
  expect(featureOf('{')).toBe('indexes')
})

test.each([
  'const A = 1;',
  'type T = | "a";',
  'program f() { return 1_000; }',
  'program f() { return allocate(1, [1]); }',
  'program f() { return mulDiv(1, 1, 1, "up"); }',
  'program f() { try { abort 1; } catch _ {} }',
])('%s needs upgraded nodes', (declaration) => {
  expect(compileModule(`module m; ${declaration}`).syntax).toBe('savepoints')
})
