import fc from 'fast-check'
import { expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { SortedKeys, successorKey } from './sorted-keys.ts'

/** Generates keys with characters of every UTF-8 length, including keys whose UTF-8 and UTF-16 sort orders differ. */
const key = fc
  .array(fc.constantFrom('a', 'é', '\ud7ff', '\ue000', '\uffff', '😀', '\u{10ffff}'), { maxLength: 4 })
  .map((parts) => parts.join(''))

const bytewise = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

const expected = (keys: ReadonlySet<string>, prefix: string, after: string, to = ''): string[] =>
  [...keys]
    .sort(bytewise)
    .filter((one) => one.startsWith(prefix) && (after === '' || bytewise(one, after) > 0))
    .filter((one) => to === '' || bytewise(one, to) < 0)

test('any range is scanned in byte order after insertions and deletions', () => {
  const change = fc.record({ key, isThere: fc.boolean() })
  fc.assert(
    fc.property(fc.array(key), fc.array(change), fc.array(fc.tuple(key, key, key)), (first, changes, scans) => {
      const model = new Set(first)
      const keys = new SortedKeys(model)
      for (const { key: one, isThere } of changes) {
        if (isThere) keys.add(one)
        else keys.delete(one)
        if (isThere) model.add(one)
        else model.delete(one)
      }
      for (const [prefix, after, to] of scans) {
        const found = expected(model, prefix, after, to)
        expect([...keys.scan(prefix, successorKey(after), to)]).toEqual(found)
        expect([...keys.scan(prefix, successorKey(after), to, true)]).toEqual(found.reverse())
      }
    }),
    { numRuns: rounds(500, 100) },
  )
})

test('scans work across chunk boundaries', () => {
  const all = new Set(Array.from({ length: 5_000 }, (_, n) => `k${(n * 7919) % 5_000}`))
  const keys = new SortedKeys(['k1', 'k22', 'k333'])
  for (const one of all) keys.add(one)
  for (const one of all) keys.add(one)
  const check = () => {
    for (const [prefix, after] of [
      ['', ''],
      ['k', 'k2'],
      ['k4', ''],
      ['k4', 'k4999'],
      ['k49', 'a'],
      ['k0', 'x'],
    ] as const) {
      expect([...keys.scan(prefix, successorKey(after))]).toEqual(expected(all, prefix, after))
      expect([...keys.scan(prefix, successorKey(after), '', true)]).toEqual(expected(all, prefix, after).reverse())
    }
  }
  check()
  for (const one of [...all]) {
    if (one.endsWith('7') || one.startsWith('k3')) continue
    keys.delete(one)
    all.delete(one)
  }
  check()
  for (const one of [...all]) keys.delete(one)
  expect([...keys.scan('', '')]).toEqual([])
})

test('alternating insertions and scans does not take quadratic time', () => {
  // This test would take minutes if every scan sorted all the keys again.
  const keys = new SortedKeys([])
  let seen = 0
  for (let n = 0; n < 40_000; n += 1) {
    const one = `k${(n * 7919) % 40_000}`
    keys.add(one)
    for (const found of keys.scan(one, '')) {
      seen += found === one ? 1 : 0
      break
    }
  }
  expect(seen).toBe(40_000)
}, 5_000)

test('runs of ascending keys stay sorted and distinct across chunks', () => {
  const run = fc.tuple(fc.nat(3_000), fc.nat(1_500), fc.integer({ min: 1, max: 3 }), fc.boolean())
  fc.assert(
    fc.property(fc.array(run, { minLength: 6 }), (runs) => {
      const keys = new SortedKeys([])
      const model = new Set<string>()
      for (const [first, count, stride, isAdded] of runs)
        for (let n = 0; n < count; n += 1)
          for (const set of [keys, model]) set[isAdded ? 'add' : 'delete'](String(10_000 + first + n * stride))
      expect(keys.toArray()).toEqual([...model].sort())
    }),
    { numRuns: rounds(100, 20) },
  )
})
