import { expect, test } from 'vitest'
import { encodeValue } from '../value.ts'
import { excludeRanges, type LoadBatch } from './part.ts'

/** Creates a batch that covers the input positions `[from, to)`, with one entry at each position in `places`. */
function part(from: number, to: number, ...places: readonly number[]): LoadBatch {
  const pair = [encodeValue('k', ''), encodeValue(1, '')] as const
  return {
    range: [from, to],
    items: places.map((index) => ({ index, entry: ['k', 1], pair, expiresMs: null, bytes: 1 })),
  }
}

test('ranges that are already stored are removed from a batch', () => {
  const all = part(10, 14, 10, 11, 12, 13)
  expect(excludeRanges(all, [])).toEqual([all])
  expect(
    excludeRanges(all, [
      [0, 10],
      [14, 20],
    ]),
  ).toEqual([all])
  expect(excludeRanges(all, [[0, 99]])).toEqual([])
  expect(
    excludeRanges(all, [
      [11, 12],
      [0, 5],
    ]),
  ).toEqual([part(10, 11, 10), part(12, 14, 12, 13)])
  expect(
    excludeRanges(all, [
      [13, 20],
      [0, 12],
    ]),
  ).toEqual([part(12, 13, 12)])
})
