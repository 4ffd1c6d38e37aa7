import { expect, test } from 'vitest'
import { findDisagreements } from './disagreements.ts'
import { compileModule } from './module.ts'

const KEY = 'key k("k", id: int)'
const WRITE = 'for name, value in scan k() limit 1 { put name value; }'
const READ = 'put "elsewhere" exists k(1); delete k(1);'
const moduleOf = (name: string, declaration: string, body = '') =>
  compileModule(`module ${name};\n${declaration};\nexport program p() { ${body} }`)

function expectProblem(a: ReturnType<typeof moduleOf>, b: typeof a, problem: string | null): void {
  const expected = problem === null ? [] : [{ message: expect.stringContaining(problem) }]
  expect(findDisagreements(a, b)).toMatchObject(expected)
  expect(findDisagreements(b, a)).toHaveLength(expected.length)
}

test.each([
  ['{s: "x" | "y" | "z"}', '{s: "x" | "y"}', 'a can write "z" as the value.s, but b expects "x" | "y"'],
  ['{s: "x" | "y"}', '{s: "z" | "y" | "x"}', null],
  ['"x" | "y"', 'string', null],
  ['string', '"x" | "y"', 'can write string'],
  ['{n: int, m: int}', '{n: float, o: int?, p: any}', null],
  ['{n: int}', '{n: int, m: int}', 'nothing as the value.m'],
  ['{n: int?}', '{n: int}', 'null as the value.n'],
  ['[{n: float}]', '[{n: int}]', 'float as the value[…].n'],
  ['{n: int}', '{[string]: int}', null],
  ['{n: bool}', '{[string]: int}', 'bool as the value.n'],
  ['any', 'int', null],
  ['{n: int}', '{n: int, m: int = 0}', null],
  ['{n: float = 1}', '{n: float = 1.0}', null],
  ['{n: int = 1}', '{n: int = 2}', 'a has the default 1 for the value.n, but b has the default 2'],
  ['[{n: int = 1}]', '[{n: int?}]', 'a has the default 1 for the value[…].n, but b has no default'],
  ['{k: "a", n: int} | {k: "b"}', '{k: "b"} | {k: "a", n: int} | {k: "c"}', null],
  ['{k: "a", n: int} | {k: "b"}', '{k: string, n: int?}', null],
  ['{k: "a"} | {k: "b"} | {k: "c"}', '{k: "a"} | {k: "b"}', 'a can write {k: "c"} as the value'],
  ['{k: "a", n: int} | {k: "b"}', '{k: "a"} | {k: "b", n: int}', 'nothing as the value.n'],
])('a writer of %s and a reader of %s: %s', (written, read, problem) => {
  expectProblem(moduleOf('a', `${KEY}: ${written}`, WRITE), moduleOf('b', `${KEY}: ${read}`, READ), problem)
})

test.each([
  [`${KEY}: {n: int}`, `${KEY}: {m: int}`, null],
  [`${KEY}: {n: int}`, 'key other("k", n: int): {n: string}', 'a expects int as the value.n, but b expects string'],
  [`${KEY}: int`, `// decree-ignore(key-collision)\n${KEY}: string`, null],
  [`${KEY}: int`, 'key k("other", id: int): string', null],
  [`${KEY}: int`, 'key note("k", id: int, "note"): string', null],
  [`${KEY}: int`, 'key k("k", renamed: int): int', null],
  [`${KEY}: int`, 'key k("k", id: string): int', 'b declares k("k", id: string)'],
  ['key k("k", x: int, y: int): int', 'key k("k", y: int, x: int): int', 'b declares'],
])('two readers of %s and %s: %s', (a, b, problem) => {
  expectProblem(moduleOf('a', a), moduleOf('b', b), problem)
})

test("two writers must each accept the other's values", () => {
  expectProblem(moduleOf('a', `${KEY}: int`, WRITE), moduleOf('b', `${KEY}: float`, WRITE), 'b can write float')
})

test('named types are compared without being expanded', () => {
  const types = Array.from({ length: 20 }, (_, n) => `type T${n + 1} = {a: T${n}, b: T${n}, c: T${n}?};`).join('')
  const declaration = `type T0 = int; ${types} ${KEY}: T20`
  expectProblem(moduleOf('a', declaration, WRITE), moduleOf('b', declaration), null)
})
