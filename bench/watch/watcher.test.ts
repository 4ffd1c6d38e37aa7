import { expect, test } from 'vitest'
import type { Value, WatchBatch } from '../../client/index.ts'
import { Copy, type Entry } from './watcher.ts'

function batch(revision: number, values: Readonly<Record<string, Value>>, marks: Partial<WatchBatch> = {}): WatchBatch {
  const changes = Object.entries(values).map(([key, value]) => ({
    key,
    value,
    version: 1n,
    revision: BigInt(revision),
  }))
  return { revision: BigInt(revision), position: String(revision), changes, merged: false, reset: false, ...marks }
}

function copyOf(...batches: readonly WatchBatch[]): Copy {
  const copy = new Copy()
  for (const each of batches) copy.apply(each)
  return copy
}

test('a copy applies changes, deletions and resets, and counts the batches', () => {
  const first = batch(2, { a: -1, b: 1 }, { reset: true })
  const copy = copyOf(first, batch(3, { a: null, c: -1 }), batch(5, { b: 2, c: -2 }, { merged: true }))
  expect([...copy.entries].map(([key, { value }]) => [key, value])).toEqual([
    ['b', 2],
    ['c', -2],
  ])
  copy.apply(batch(7, { d: 0 }, { reset: true }))
  expect([...copy.entries.keys()]).toEqual(['d'])
  expect([copy.revision, copy.counts, copy.problems]).toEqual([7n, { ordinary: 1, merged: 1, reset: 2 }, []])
})

test('a copy reports partial, duplicate and out-of-order transactions', () => {
  const before = batch(4, { a: -1, b: 1 })
  expect(copyOf(before, batch(5, { a: -2 })).problems).toEqual([
    'The batch of revision 5 contains a partial transaction: the numbers add up to -1.',
  ])
  expect(copyOf(before, before).problems).toEqual(['The batch of revision 4 is not a single transaction after 4.'])
  expect(copyOf(before, batch(3, {}, { merged: true })).problems).toEqual(['The batch of revision 3 came after 4.'])
})

test('differenceFrom detects a value, version or key that differs from the store', () => {
  const copy = copyOf(batch(4, { a: 0 }))
  const entry: Entry = { value: 0, version: 1n, revision: 4n }
  const difference = (stored: Readonly<Record<string, Entry>>) => copy.differenceFrom(new Map(Object.entries(stored)))
  expect(difference({ a: entry })).toBeNull()
  for (const stored of [{}, { a: { ...entry, value: 1 } }, { a: { ...entry, version: 2n } }]) {
    expect(difference(stored)).toMatch(/^a is 0 \(version 1, revision 4\) for a watcher/)
  }
  expect(difference({ a: entry, b: entry })).toMatch(/^b is absent for a watcher/)
})
