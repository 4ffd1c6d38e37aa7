import { expect, test } from 'vitest'
import { Rate } from './rate.ts'

test('estimates the remaining time of a transfer that resumes, starts over and stalls', () => {
  const rate = new Rate()
  const at = (seconds: number, count: number) => {
    rate.sample(count, 1_000 * seconds)
    return rate.withTimeLeft('copying', 1_000)
  }
  expect([at(0, 500), at(1, 510)]).toEqual(['copying', 'copying, 49 s left'])
  expect([at(2, 0), at(3, 5)]).toEqual(['copying', 'copying, 3 min left'])
  expect([at(60, 5), at(61, 1_001)]).toEqual(['copying', 'copying'])
})
