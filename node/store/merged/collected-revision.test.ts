import { expect, test } from 'vitest'
import { CollectedRevision } from './collected-revision.ts'

test('converts the floor to the last revision of its slot', () => {
  const collected = new CollectedRevision(0, 0)
  for (let slot = 1; slot <= 5; slot += 1) collected.merged(slot, 10 * slot)
  collected.raise(3)
  expect(collected.revision).toBe(30)
  collected.raise(5)
  expect(collected.revision).toBe(50)
})

test('uses the revision of a later slot if the floor slot was not sampled', () => {
  const collected = new CollectedRevision(5, 70)
  collected.raise(2)
  expect(collected.revision).toBe(70)
  collected.merged(9, 90)
  collected.merged(12, 120)
  collected.raise(10)
  expect(collected.revision).toBe(120)
  collected.received(200)
  collected.raise(13)
  expect(collected.revision).toBe(200)
})

test('overestimates only slightly when there are many slots', () => {
  const collected = new CollectedRevision(0, 0)
  for (let slot = 1; slot <= 100_000; slot += 1) collected.merged(slot, slot)
  for (const floor of [1, 30_000, 99_999]) {
    collected.raise(floor)
    expect(collected.revision).toBeGreaterThanOrEqual(floor)
    expect(collected.revision).toBeLessThan(floor + 100)
  }
})
