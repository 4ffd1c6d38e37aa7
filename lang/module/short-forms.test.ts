import { expect, test } from 'vitest'
import { Memory } from '../testing/memory.ts'
import { format } from '../tools/format.ts'
import { compileModule } from './module.ts'

const HEAD = `module m;

type User = {id: int, name: string};

key user("user", id: int): User;
`
const moduleOf = (body: string, signature = '()', more = '') =>
  `${HEAD} ${more} export program p${signature} { ${body} }`
const rulesIn = (text: string) => compileModule(text).findings.map(({ rule }) => rule)

test.each([(body: string) => body, (body: string) => moduleOf(body)])(
  '?? abort discards the writes only if the value is null (%#)',
  (wrap) => {
    const memory = new Memory()
    const text = wrap('put "seen" true; n = (get "n" ?? get "m" ?? abort {code: "none"}) + 1; return {n};')
    expect(memory.run(text)).toMatchObject({ status: 'aborted', value: new Map([['code', 'none']]), writes: new Map() })
    memory.run('put "m" 1;')
    expect(memory.run(text)).toMatchObject({ status: 'committed', value: new Map([['n', 2n]]) })
  },
)

test('?? abort rules out null, and its code is known to generated clients', () => {
  const text = moduleOf('u = get user(id ?? abort "no_id") ?? abort "not_found"; return u.id * id;', '(id: int?): int')
  expect(rulesIn(text)).toEqual([])
  expect(compileModule(text).parts.at(-1)?.abortCodes).toEqual(['no_id', 'not_found'])
  expect(rulesIn(moduleOf('a = b ? id ?? abort "x" : 1; return a * id;', '(id: int?, b: bool): int'))).toEqual([
    'type-mismatch',
  ])
})

test('an extended type checks and returns the fields of its base', () => {
  const run = (value: string) => {
    const text = moduleOf(`return json('${value}');`, '(): Admin', 'type Admin = User & {level: int};')
    return new Memory().run(compileModule(text).programs[0]!.text).value as Map<string, unknown>
  }
  expect([...run('{"id": 1, "name": "a", "level": 2, "secret": 3}').keys()]).toEqual(['id', 'level', 'name'])
  expect(() => run('{"id": 1, "level": 2}')).toThrow('name')
})

test.each([
  ['type A = User & {id: string};', 'the field id is declared twice'],
  ['type A = A & {};', 'recursive'],
  ['type B = [int]; type A = B & {};', 'only a record can be extended'],
  ['type A extends User {};', 'write type A = User & {field: T};'],
  ['program q() { return null ?? abort 1 ?? 2; }', 'abort must be the last operand'],
  ['program q(id: int) { return {id, id}; }', 'twice'],
  ['program q() { return {id}; }', 'never assigned'],
  [
    `type B = {${Array.from({ length: 200 }, (_, n) => `f${n}: int`)}}; ${Array.from({ length: 161 }, (_, n) => `type A${n} = B & {};`).join('')}`,
    'inheriting 32200 fields',
  ],
])('an invalid declaration is rejected (%#)', (more, message) => {
  expect(() => compileModule(HEAD + more)).toThrow(message)
})

test.each([
  ['return first(scan user() limit 1)?.[1].name;', []],
  ['return first((page user() limit 1).items).name;', ['type-mismatch']],
  ['return (scan user() limit 1)?.[0];', ['empty-list']],
  ['put user(1) merge(old, unset(unset(patch, "a"), "b"));', []],
  ['p = unset(patch, "a"); if old.id > 0 { p = unset(p, "name"); } return len(merge(old, p).name);', []],
  ['xs = old.id > 0 ? [1] : null; n = patch.a; return [xs?.[n ?? abort "x"], n * 2];', ['type-mismatch']],
  ['put user(1) merge(old, unset(patch, "a"));', ['extra-field']],
  ['put user(1) merge(old, set(unset(unset(patch, "a"), "b"), "name", null));', ['type-mismatch']],
])('the findings in %s', (body, rules) => {
  expect(rulesIn(moduleOf(body, '(old: User, patch: {name: string?, a: int?, b: int?})'))).toEqual(rules)
})

test('a whole key as a part does not prevent a deployment', () => {
  const { findings, errors } = compileModule(
    moduleOf('put note(user(1)) 1;', '()', 'key note("note", about: string): int;'),
  )
  expect([findings.map(({ rule }) => rule), errors.length]).toEqual([['partial-key'], 0])
})

test('format keeps the short forms', () => {
  const text = `${HEAD}
type Admin = User & {level: int};

export program p(id: int, name: string) {
  found = get user(id) ?? abort ("no " + name);
  return [{id, name: name, found} for id in range(2)];
}
`
  expect(format(text.replaceAll(', ', ' ,  '))).toBe(text)
})
