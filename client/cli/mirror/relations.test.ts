import { expect, test } from 'vitest'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { type Column, columnsOf, matchRelations, storedKeyOf } from './relations.ts'

const declare = (declarations: string) => dataModelOf(`module m; ${declarations}`)!.keys.get('k')!

test('the schema stores only the name and the parts of a declaration', () => {
  expect(storedKeyOf(declare('type Side = "a" | "b"; key k("k", id: int, side: Side): {n: int};'))).toStrictEqual({
    name: 'k',
    parts: ['k', { name: 'id', type: { kind: 'int' } }, { name: 'side', type: { kind: 'union', values: ['a', 'b'] } }],
  })
})

/** Applies versions of a record's fields in turn. Returns each column's name and the field that it shows. */
function columnsAfter(...versions: readonly string[]): readonly string[] {
  let columns: readonly Column[] = []
  for (const fields of versions) {
    const declared = declare(`key k("k"): {${fields}};`)
    columns = columnsOf(declared, JSON.parse(JSON.stringify(columns)))
  }
  return columns.map(({ name, json }) => `${name}=${/'(.*)'/.exec(json)?.[1]}`)
}

test.each([
  ['are reordered', ['aB: int, a_b: int', 'a_b: int, aB: int']],
  ['lose the first field', ['aB: int, a_b: int', 'a_b: int']],
  ['lose and regain a field', ['aB: int, a_b: int', 'a_b: int', 'a_b: int, aB: int']],
  ['gain a field in front', ['aB: int', 'a_b: int, aB: int']],
])('fields whose SQL names collide keep their columns when they %s', (_, versions) => {
  expect(columnsAfter(...versions)).toEqual(['a_b=aB', 'a_b_2=a_b'])
})

test('a field with a new type keeps its SQL name in later versions', () => {
  const changed = 'a_b: string, aB: int'
  expect(columnsAfter('aB: int, a_b: int', changed, changed)).toEqual(['a_b=aB', 'a_b_2_old=a_b', 'a_b_2=a_b'])
})

test('a renamed field takes over the column that has its SQL name', () => {
  expect(columnsAfter('aB: int', 'a_b: int')).toEqual(['a_b=a_b'])
})

test('a column is NULL beyond 200 nested types, where undeclared fields could not be removed', () => {
  const fields = Array.from({ length: 201 }, (_, n) => `f${n}: {a: int}`)
  const filteredWith = (count: number) =>
    columnsOf(declare(`key k("k"): {all: {${fields.slice(0, count)}}};`), [])[0]?.filtered
  expect(filteredWith(199)).not.toContain('NULL')
  expect(filteredWith(201)).toContain("WHEN E'f200' THEN NULL")
})

test("a variant's column reads the tag twice, however many other variants there are", () => {
  const variants = Array.from({ length: 40 }, (_, n) => `{kind: "k${n}", f${n}: int}`)
  const last = columnsOf(declare(`key k("k"): ${variants.join(' | ')};`), []).at(-1)
  expect(last?.json.match(/'kind'/g)).toHaveLength(2)
})

test('an archive follows its layout, and not the name of its declaration', () => {
  const key = storedKeyOf(declare('key k("k", payer: string, payee: string): int;'))
  const stored = { name: 'k', declared: 'k', key, columns: [], isArchived: true }
  const reordered = { ...declare('key k("k", payee: string, payer: string): int;'), name: 'other' }
  const namesake = declare('key k("journal", id: int): int;')
  expect([...matchRelations([stored], [namesake, reordered])]).toEqual([[reordered, stored]])
})
