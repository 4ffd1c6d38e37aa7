import { expect, test } from 'vitest'
import { INDEX_KEY_PREFIX } from '../../proto/wire/entries-format.ts'
import { Random } from '../../test/support/random.ts'
import { compileModule } from '../module/module.ts'
import type { Value } from '../value.ts'
import { compareKeys } from '../value-operations.ts'
import { CATALOG_KEY, Catalog } from './catalog.ts'
import { definitionOf, parseDefinition } from './definition.ts'
import { ENTRY_KEY_BYTES_MAX, encodeColumn } from './entries.ts'

const SOURCE = `module m;
key issue("issue", kind: "task" | "bug", number: int): {title: string, labels: [string], rank: float?};
index byLabel of issue(kind, labels, rank);
unique index byTitle of issue(title);`
const TEXTS = compileModule(SOURCE).indexes.map(definitionOf)
const CATALOG = new Catalog(TEXTS.map((text, id) => ({ id: id + 1, name: `m.i${id}`, state: 'ready', text })))
const KEY = 'issue/bug/00000000000000000007'

function derive(fields: Record<string, Value>, key = KEY) {
  const derived = CATALOG.deriverFor(key)?.(new Map(Object.entries(fields)))
  return derived && { entries: [...derived.entries.keys()], limit: derived.excess?.(undefined).limit?.name }
}

function order(a: Value, b: Value): number {
  return Math.sign(compareKeys(encodeColumn(a) ?? '', encodeColumn(b) ?? ''))
}

test('definitions and entries have the form that stores contain', () => {
  expect(CATALOG_KEY).toBe(INDEX_KEY_PREFIX)
  expect(TEXTS).toEqual([
    '{"layout":[["issue"],["bug","task"],"number"],"columns":[1,["labels"],"rank"],"isUnique":false}',
    '{"layout":[["issue"],["bug","task"],"number"],"columns":["title"],"isUnique":true}',
  ])
  expect(derive({ title: 'a\0b', labels: ['x', 'x', null], rank: 1.5 })?.entries).toEqual([
    `\0x/1/sbug\0sx\0nbff8000000000000800\0${KEY}`,
    '\0x/2/sa\u0001\u0001b\0',
  ])
})

test('a record is left out of an index whose field is absent or has the wrong form', () => {
  expect(derive({ labels: ['x'] })?.entries).toEqual([])
  expect(derive({ title: ['a'], labels: 'x', rank: 1n })?.entries).toEqual([])
})

test.each(['issue/epic/00000000000000000007', 'issue/bug/7', `${KEY}/x`, `${KEY}:0`, 'issues', '\0x/1/sbug\0'])(
  'no index covers %j',
  (key) => expect(derive({ title: 'a' }, key)).toBeUndefined(),
)

test('numbers sort by their exact values, whether they are ints or floats', () => {
  const random = new Random(1)
  const near = (base: bigint) => Array.from({ length: 8 }, () => base + BigInt(random.below(2_000)))
  const ints = [0n, -1_000n, 2n ** 53n - 1_000n, -(2n ** 53n) - 1_000n, 2n ** 63n - 2_000n, -(2n ** 63n)].flatMap(near)
  const numbers = [...ints, ...ints.map(Number), 0, 0n, 0.5, -0.5, 5e-324, -5e-324, 1e300, -1e300]
  for (const a of numbers)
    for (const b of numbers) expect(order(a, b), `${a} and ${b}`).toBe(a < b ? -1 : a > b ? 1 : 0)
})

test('texts sort by code point, and no encoding is a prefix of another', () => {
  const texts = ['', '\0', '\0\0', '\u0001', '\u0002', 'Ann', 'Ann\0', 'Ann Lee', 'Ann/', 'Anna', '\uffff', '\u{10000}']
  for (const [first, a] of texts.entries())
    for (const [second, b] of texts.entries()) {
      expect(order(a, b)).toBe(Math.sign(first - second))
      expect(encodeColumn(a)?.startsWith(encodeColumn(b) ?? '')).toBe(a === b)
    }
})

test('a record beyond a limit has no oversized entry', () => {
  const [largest = ''] = derive({ title: 'é'.repeat(383) })?.entries ?? []
  expect(Buffer.byteLength(largest)).toBe('\0x/2/'.length + 768)
  expect(ENTRY_KEY_BYTES_MAX).toBeLessThan(1_978)
  expect(derive({ title: `${'é'.repeat(383)}a` })).toEqual({ entries: [], limit: 'indexedBytesMax' })
  const labels = Array.from({ length: 1_000 }, (_, n) => String(n))
  expect(derive({ labels, rank: 1n })?.limit).toBeUndefined()
  expect(derive({ labels, rank: 1n, title: 'a' })?.limit).toBe('indexEntriesMax')
  expect(derive({ labels: labels.map(() => 'same'), rank: 1n, title: 'a' })?.limit).toBe('indexEntriesMax')
  expect(derive({ labels: [...labels, 'more'], rank: 1n })).toEqual({ entries: [], limit: 'indexEntriesMax' })
})

test.each([
  '',
  'null',
  '{"layout":["string"],"columns":[1],"isUnique":false}',
  '{"layout":["string"],"columns":[["a"],["b"]],"isUnique":false}',
  '{"layout":[[]],"columns":[0],"isUnique":false}',
  '{"columns":[0],"layout":["string"],"isUnique":false}',
  `{"layout":["string"],"columns":["${'a'.repeat(5_000)}"],"isUnique":false}`,
])('the definition %# is rejected', (text) => expect(() => parseDefinition(text)).toThrow())
