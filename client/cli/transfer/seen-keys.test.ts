import { expect, test } from 'vitest'
import { SeenKeys } from './seen-keys.ts'

test('a full table still finds its keys, and admits when it may have missed a repetition', () => {
  const seen = new SeenKeys(1_000)
  const keys = Array.from({ length: 2_000 }, (_, n) => `k${10_000 + n}`)
  expect(keys.some((key) => seen.repeats(key))).toBe(false)
  expect(keys.slice(0, 1_000).every((key) => seen.repeats(key))).toBe(true)
  expect(seen.isIncomplete).toBe(false)
  expect([seen.repeats('k11999'), seen.isIncomplete]).toEqual([false, true])
})
