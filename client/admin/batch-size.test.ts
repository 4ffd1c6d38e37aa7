import { expect, test } from 'vitest'
import { BatchSize } from './batch-size.ts'

/** Runs 500 batches, which wait for each of `waitsMs` in turn, and returns the final size. */
function settle(size: BatchSize, waitsMs: readonly number[], msPerKey: number, isBusy = true): number {
  for (let batch = 0; batch < 500; batch += 1)
    size.succeeded(size.keys, waitsMs[batch % waitsMs.length]! + msPerKey * size.keys, isBusy)
  return size.keys
}

const LOADED = [1, 40, 80, 40]

test('batches reach the limit on an idle cluster, and shrink as soon as it is busy', () => {
  const size = new BatchSize()
  expect(settle(size, [1], 0.05, false)).toBe(1_000)
  size.succeeded(1_000, 51, true)
  expect(size.keys).toBeLessThan(75)
})

test('on a busy cluster that responds quickly, a batch takes at most about 1.5 times as long as the smallest', () => {
  expect(settle(new BatchSize(), [1], 0.05)).toBeLessThan(120)
})

test('if calls mostly wait, a batch grows until its work is about a third of the mean duration', () => {
  const workMs = 0.05 * settle(new BatchSize(), LOADED, 0.05)
  expect(workMs / (workMs + 40)).toBeGreaterThan(0.25)
  expect(workMs / (workMs + 40)).toBeLessThan(0.4)
})

test('batches shrink again if the later keys need more work', () => {
  const size = new BatchSize()
  settle(size, LOADED, 0.05)
  expect(settle(size, LOADED, 1)).toBeLessThan(75)
})
