import { expect, test } from 'vitest'
import { compileModule, limits, ProgramCache } from '../index.ts'
import { Memory } from '../testing/memory.ts'
import { completionOf } from '../tools/completion.ts'
import { explain } from '../tools/explain.ts'
import { format } from '../tools/format.ts'
import { highlight } from '../tools/highlight.ts'

const HEAD = `module m;

type Rate = {percent: float};

key rate(land: string, "rate", year: int): Rate;
key count("count"): int;
`
const moduleOf = (body: string) => `${HEAD} program read(k: string) { return get k; } export program f() { ${body} }`

function run(body: string) {
  const memory = new Memory()
  memory.run('put key("a/b", "rate", 1) {percent: 19, old: true}; put key("bad", "rate", 1) {percent: "19"};')
  return memory.run(compileModule(moduleOf(body)).programs[0]?.text ?? '')
}

test.each([
  ['return rate("a/b", -1) == key("a/b", "rate", -1);', true],
  ['return (get rate("a/b", 1)).percent / 2;', 9.5],
  ['return [r.old for _, r in scan rate("a/b")];', [true]],
  ['return get count();', null],
  ['delete scan rate("bad"); return len(scan "");', 1n],
  ['if exists rate("bad", 1) { return (get key("bad", "rate", 1)).percent; }', '19'],
])('%s', (body, value) => {
  expect(run(body).value).toEqual(value)
})

test.each([
  'return get rate("bad", 1);',
  'return read([rate("bad", 1)][0]);',
  'return entry(rate("bad", 1));',
  'return scan rate("bad");',
  'put rate("bad", 1) {percent: "1"};',
])('%s names the key and the field', (body) => {
  expect(() => run(body)).toThrow('at the key "bad/rate/00000000000000000001", the value.percent must be float')
})

test('modules that differ only in a fixed part use different keys', () => {
  const keyOf = (part: string) =>
    new Memory().run(`module m; key k("${part}"): int; export program f() { return k(); }`).value
  expect(['a', 'b'].map(keyOf)).toEqual(['a', 'b'])
})

test.each([
  ['program f() { delete rate("a"); }', 'only scan can omit parts'],
  ['program f() { delete scan rate("a", 1); }', 'is a single key here'],
  ['key cart("user", id: string, "cart"): int; program f() { delete scan cart(); }', 'also covers other keys'],
  ['key bare(id: int): int; program f() { delete scan bare(); }', 'also covers other keys'],
  ['program f() { delete rates("a", 1); }', 'did you mean rate?'],
  ['key tags(n: int): [int]; program f() { put tags(1) [1]; }', 'write (tags(…))'],
  ['program rate() {}', 'both named rate'],
  ['key rate("x"): int;', 'declared twice'],
  ['key key("x"): int;', 'cannot be named key'],
  ['key k(a: string?): int;', 'a part of a key must be'],
  ['key k("k"): int?;', 'remove the ?'],
  ['key k("k", id): int;', 'as in key user('],
  ['export key k("k"): int;', 'all keys are exported'],
])('rejects %s', (text, message) => {
  expect(() => compileModule(HEAD + text)).toThrow(message)
})

test.each([
  ['key k("NAME", n: int): int;', 'scan k(1)', 'k("NAME", n: int) is a single key'],
  ['key k(n: int, "NAME"): int;', 'scan k()', 'this prefix of k(n: int, "NAME")'],
  ['key k("k", n: int): {"NAME": int}; index i of k("NAME");', 'scan i(1, 2)', 'i("NAME") takes at most'],
  ['key k("k", n: int): {r: {"NAME": int}}; index i of k(r);', '1', 'r has the type {"NAME": int}'],
])('an error from the cache quotes the strings of its own text: %s', (declarations, expression, message) => {
  const cache = new ProgramCache(2 ** 20)
  const text = `module m; ${declarations} export program f() { return ${expression}; }`
  for (const name of ['a-b', 'a-b', 'c-d', 'c-d'])
    expect(() => cache.compile(text.replaceAll('NAME', name))).toThrow(message.replace('NAME', name))
  expect(cache.stats).toMatchObject({ misses: 2, shapes: 0 })
})

test('a module can declare keys up to the limit', () => {
  const keys = Array.from({ length: limits.declaredKeysMax }, (_, n) => `key k${n}(t: string, "k${n}"): int;`).join('')
  expect(compileModule(`module m; ${keys} program f() {}`).findings).toEqual([])
  expect(() => compileModule(HEAD + keys)).toThrow('declaredKeysMax')
})

test('the tools know declared keys', () => {
  expect(format(HEAD.replace(/\s*([:=,;])\s*/g, '$1'))).toBe(HEAD)
  const styled = (wanted: string) =>
    highlight(HEAD).flatMap(({ start, end, look }) => (look === wanted ? [HEAD.slice(start, end)] : []))
  expect(styled('keyword').join(' ')).toBe('module type float key string int Rate key int')
  expect(styled('function')).toEqual(['rate', 'count'])
  expect(completionOf(`${HEAD} program f() { delete `, []).candidates.map(({ text }) => text)).toEqual([
    'rate(',
    'count(',
  ])
  expect(explain(moduleOf('put count() len(scan rate("a"));'))).toMatchObject({
    scans: { declared: ['rate'] },
    writes: { declared: ['count'] },
  })
})
