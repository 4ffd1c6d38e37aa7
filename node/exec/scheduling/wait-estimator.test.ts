import { expect, test } from 'vitest'
import { WaitEstimator } from './wait-estimator.ts'

test('the estimate is 0 until 300 ms have been measured', () => {
  const estimator = new WaitEstimator(0)
  for (let ms = 50; ms < 300; ms += 50) estimator.responded(50, 50, ms)
  expect(estimator.expectedMs(1_000)).toBe(0)
  estimator.responded(50, 50, 300)
  expect(estimator.expectedMs(60)).toBe(60)
})

test('the estimate is capped at the measured peak concurrency', () => {
  const estimator = new WaitEstimator(0)
  // Sequential requests take 20 ms each. But 1,000 concurrent requests would not take 20 s, because they would be
  // batched into one decree.
  for (let ms = 20; ms <= 300; ms += 20) estimator.responded(1, 0, ms)
  expect(estimator.expectedMs(1_000)).toBe(20)
  for (const ms of [400, 500, 600]) estimator.responded(1_000, 1_000, ms)
  expect(estimator.expectedMs(1_000)).toBe(100)
  expect(estimator.expectedMs(5_000)).toBe(200)
})

test('idle time does not count', () => {
  const estimator = new WaitEstimator(0)
  for (let ms = 0; ms < 60_000; ms += 10_000) {
    estimator.begin(ms)
    estimator.responded(10, 0, ms + 50)
  }
  expect(estimator.expectedMs(10)).toBe(50)
})

test('one fast period replaces a high estimate', () => {
  const estimator = new WaitEstimator(0)
  for (const ms of [5_000, 10_000, 15_000]) estimator.responded(1, 99, ms)
  expect(estimator.expectedMs(100)).toBe(50_000)
  estimator.responded(99, 0, 15_100)
  expect(estimator.expectedMs(99)).toBe(100)
})

test('a pause does not raise the estimate, but a persistent delay does', () => {
  const estimator = new WaitEstimator(0)
  for (const ms of [100, 200, 300]) estimator.responded(100, 64, ms)
  for (const ms of [440, 580]) estimator.responded(1, 64, ms)
  expect(estimator.expectedMs(64)).toBe(64)
  estimator.responded(1, 64, 720)
  expect(estimator.expectedMs(64)).toBe(64 * 140)
})
