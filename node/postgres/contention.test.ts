import { expect, test } from 'vitest'
import { Contention } from './contention.ts'

/** Counts the consecutive commits that it takes for `contention.isHigh` to become false. */
function countLockedBatches(contention: Contention): number {
  let count = 0
  for (; contention.isHigh; count += 1) contention.committed()
  return count
}

test('batches run under the lock for longer as conflicts repeat, and for less time once they stop', () => {
  const contention = new Contention()
  expect(contention.isHigh).toBe(false)
  contention.conflicted()
  const first = countLockedBatches(contention)
  contention.conflicted()
  const second = countLockedBatches(contention)
  expect(first).toBeGreaterThan(0)
  expect(second).toBeGreaterThan(first)
  for (let n = 0; n < 100; n += 1) contention.committed()
  contention.conflicted()
  expect(countLockedBatches(contention)).toBe(first)
})
