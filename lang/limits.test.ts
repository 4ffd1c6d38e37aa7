import { expect, test } from 'vitest'
import { costs, limits } from './limits.ts'

/** The cost limit and the per-operation costs that Decree's first releases used. */
const RELEASED = { costMax: 20_000, step: 1, get: 10, put: 4, scan: 16, entry: 4, bytesBuilt: 256, bytesRead: 512 }

test('programs that fit the cost limit of the first releases still fit', () => {
  const growth = limits.costMax / RELEASED.costMax
  expect(costs.step).toBeLessThanOrEqual(RELEASED.step * growth)
  expect(costs.call).toBeLessThanOrEqual(RELEASED.step * growth)
  expect(costs.get).toBeLessThanOrEqual(RELEASED.get * growth)
  expect(costs.step + costs.untouched).toBeLessThanOrEqual(RELEASED.put * growth)
  expect(costs.step + costs.scan).toBeLessThanOrEqual(RELEASED.scan * growth)
  expect(costs.entry).toBeLessThanOrEqual(RELEASED.entry * growth)
  expect(costs.bytesPerUnit).toBeGreaterThanOrEqual(RELEASED.bytesBuilt / growth)
  expect(costs.bytesReadPerUnit).toBeGreaterThanOrEqual(RELEASED.bytesRead / growth)
})
