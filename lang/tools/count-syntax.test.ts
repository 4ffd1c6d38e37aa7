import { expect, test } from 'vitest'
import { GROWTH_ADVICE } from '../limits.ts'
import { compileModule } from '../module/module.ts'
import { Memory } from '../testing/memory.ts'
import { completionOf } from './completion.ts'
import { format } from './format.ts'
import { highlight } from './highlight.ts'

const HEAD = 'module m; key row("row", id: int): {n: int};'

test('format keeps all clauses, and the parentheses that offset needs', () => {
  const text = `module m;

key row("row", id: int): {"a b": int, sum: int};

index all of row(id) count();
index by of row("a b", id) count("a b", id) sum(sum);

export program p(page: int, expires: int) {
  a = scan by() groups from (page) offset (page + 1) limit 1;
  b = page all() columns to (expires) offset page limit 1;
  return [a, b, all().count, (scan row() columns)[0]];
}
`
  expect(format(text.replaceAll(', ', ' ,  '))).toBe(text)
})

test.each([
  ['index count of sum(count) count(count) sum(sum);', 'index of count sum'],
  [
    'program p() { groups = scan i() groups reverse offset offset limit columns; }',
    'program scan groups reverse offset limit',
  ],
  ['program p() { x = page groups() columns limit i().count; }', 'program page columns limit'],
])('the keywords in %s', (code, keywords) => {
  const text = `module m; ${code}`
  const found = highlight(text).filter(({ look }) => look === 'keyword')
  expect(found.map(({ start, end }) => text.slice(start, end)).join(' ')).toBe(`module ${keywords}`)
})

test.each([
  ['index i of row(n) ', ['count']],
  ['index i of row(n) count() ', ['sum']],
  ['index i of row(n) count() sum(n) ', []],
  ['index zA of row(n) count(); index zB of row(id); program p() { return z', ['zA(']],
  ['program p() { return scan i() columns o', ['offset']],
])('completion after %s', (code, expected) => {
  expect(completionOf(HEAD + code, []).candidates.map(({ text }) => text)).toEqual(expected)
})

test.each([
  ['index i of row(n) sum(n);', 'sum follows it'],
  ['index i of row(n) count;', 'count takes leading columns'],
  ['index i of row(n) count(*);', 'count takes leading columns'],
  ['program p() { return scan i() limit 1 offset 2; }', 'offset comes directly before limit'],
  ['program p() { return scan i() offset 2 reverse limit 1; }', 'offset comes directly before limit'],
  ['program p() { return scan i() reverse groups; }', 'before the other clauses'],
])('the hint for %s', (code, hint) => {
  expect(() => compileModule(HEAD + code)).toThrow(hint)
})

test.each([{ costMax: 20 }, { scanEntriesMax: 1 }])(
  'a module that exceeds %j gets the advice for modules',
  (options) => {
    const text = `${HEAD} export program p() { return scan row() limit 2; }`
    expect(() => new Memory().run(text, {}, options)).toThrow(GROWTH_ADVICE)
  },
)
