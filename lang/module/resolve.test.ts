import { expect, it } from 'vitest'
import { ProgramCache } from '../cache.ts'
import { compile } from '../program.ts'
import { Memory } from '../testing/memory.ts'
import { compileModule } from './module.ts'

const run = (body: string) =>
  compile(`module m; type U = {n: int, tags: ["a" | "b"]}; export program f() { ${body} }`).run(new Memory(), new Map())
    .value

it.each([
  ['type A = [B]; type B = {a: A?};', 'types cannot be recursive: A -> B -> A'],
  ['type A = int; type A = int;', 'the type A is declared twice'],
  ['type int = string;', 'int is a built-in type'],
  ['type A = {a: int, "a": int};', 'the field a is declared twice'],
  ['program f(a: int) { a: int = 1; }', 'a is a parameter or a loop variable'],
  ['program f() { a: "x" = "x"; a: "y" = "y"; }', 'a already has the type "x"'],
  [`${Array.from({ length: 70 }, (_, n) => `type T${n} = T${n + 1};`).join('')} type T70 = int;`, 'nestingMax'],
])('rejects invalid types (%#)', (text, message) => {
  expect(() => compileModule(`module m; ${text}`)).toThrow(message)
})

it.each([
  ['u: U = {n: 1, tags: ["c"]};', 'u.tags[0] must be "a" | "b", not "c"'],
  ['u: U = {n: 1, tags: []}; u.n = get "absent";', 'u.n must be int, not null'],
  ['u: U? = null; u.n = 1;', 'u.tags must be'],
  ['l: [int] = [1]; l = append(l, "x");', 'l[1] must be int'],
])('names the part of a typed variable that does not fit: %s', (body, message) => {
  expect(() => run(body)).toThrow(message)
})

it('builds a long typed list within the cost limit', () => {
  expect(run('l: [int] = []; for n in range(4000) { l += [n]; l = append(l, n); } return len(l);')).toBe(8_000n)
})

it('checks only the new elements of a list inside a typed variable', () => {
  expect(run('x: {a: [{n: int}]} = {a: []}; for n in range(600) { x.a += [{n: n}]; } return len(x.a);')).toBe(600n)
  expect(() => run('x: {a: [int]} = {a: [1]}; x.a += ["b"];')).toThrow('x.a[1] must be int')
})

it('does not confuse cached programs whose types differ only in their strings', () => {
  const cache = new ProgramCache(1_000_000)
  const call = (type: string) =>
    cache.compile(`module m; export program f(): ${type} { return "a"; }`).run(new Memory(), new Map())
  expect(() => call('"a" | "a"')).toThrow('declared twice')
  expect(call('"a" | "b"').value).toBe('a')
  expect(() => call('"c" | "b"')).toThrow('must be "c" | "b"')
  // The cache does not keep the syntax tree of the invalid module. The two valid ones share theirs.
  expect(cache.stats).toMatchObject({ misses: 2, shapeHits: 1 })
})

it('keeps type as the name of a variable and a function', () => {
  expect(run('type: string = type(1); return type;')).toBe('int')
})
