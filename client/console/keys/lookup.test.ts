import { expect, it } from 'vitest'
import { key } from '../../key.ts'
import { declaredKeys } from '../language/declared-keys.ts'
import { lookUp } from './lookup.ts'

const LAYOUTS = [
  `module a; key customer("c", id: int): int; key user("u", name: string): int; key total("total"): int;
    key line("order", id: int, "line", side: "buy" | "sell", price: float): int;`,
  'module b; key customer("c", id: int): int; key user("people", name: string): int;',
].flatMap((source) => declaredKeys(source))

const record = (name: string) => ({ type: 'key', name })
const folder = (name: string) => ({ type: 'folder', name: `${name}/` })

it.each([
  ['customer(42)', [record(key('c', 42))]],
  [' get customer( -7 ); ', [record(key('c', -7))]],
  ['customer(9223372036854775807)', [record(key('c', 2n ** 63n - 1n))]],
  ['customer()', [folder('c')]],
  ['total()', [record('total')]],
  ['user(ann lee)', [record('u/ann lee'), record('people/ann lee')]],
  ['b.user(42)', [record('people/42')]],
  ['a.user("a/b, \\"c\\")")', [record(key('u', 'a/b, "c")'))]],
  ['a.user("")', [record('u/')]],
  ['line(1)', [folder(key('order', 1, 'line'))]],
  ['line(1, "buy", 2.5)', [record(key('order', 1, 'line', 'buy', 2.5))]],
  ['key("c", 42, "7")', [record(key('c', 42, '7')), folder(key('c', 42, '7'))]],
])('resolves %s', (text, items) => {
  expect(lookUp(text, LAYOUTS)).toEqual({ items })
})

it.each([
  ['a.customer("42")', 'do not fit a.customer("c", id: int).'],
  ['customer(ann)', 'do not fit'],
  ['customer(1.5)', 'do not fit'],
  ['customer(1, 2)', 'do not fit'],
  ['customer(9223372036854775808)', 'do not fit'],
  ['line(1, hold)', 'do not fit'],
  ['user("\\ud800")', 'do not fit'],
  ["user('ann')", 'double quotes'],
  ['user("ann)', 'double quotes'],
  ['user("\\x")', 'double quotes'],
  ['line(1,, 2)', 'commas'],
  ['key(1e999)', '64-bit'],
])('explains the mistake in %s', (text, note) => {
  expect(lookUp(text, LAYOUTS)).toEqual({ items: [], note: expect.stringContaining(note) })
})

it('assumes that a key without a declaration begins with its name', () => {
  expect(lookUp('invoice(acme, 42)', [])).toEqual({
    items: [record(key('invoice', 'acme', 42)), folder(key('invoice', 'acme', 42))],
    note: expect.stringContaining('No declaration of invoice'),
  })
})

it.each(['customer', 'customer(42', 'report (1)', 'files/copy(1)'])('leaves %s to the text search', (text) => {
  expect(lookUp(text, LAYOUTS)).toBeUndefined()
})
