import { expect, test } from 'vitest'
import { WaitEstimator } from './wait-estimator.ts'

test('the estimate is 0 until 100 ms have been measured', () => {
  const estimator = new WaitEstimator(0)
  estimator.responded(50, 50, 60)
  expect(estimator.expectedMs(1_000)).toBe(0)
  estimator.responded(50, 50, 100)
  expect(estimator.expectedMs(60)).toBe(60)
})

test('the estimate is capped at the measured peak concurrency', () => {
  const estimator = new WaitEstimator(0)
  // Sequential requests take 20 ms each. But 1,000 concurrent requests would not take 20 s, because they would be
  // batched into one decree.
  for (let ms = 20; ms <= 100; ms += 20) estimator.responded(1, 0, ms)
  expect(estimator.expectedMs(1_000)).toBe(20)
  estimator.responded(1_000, 1_000, 200)
  expect(estimator.expectedMs(1_000)).toBe(100)
  expect(estimator.expectedMs(5_000)).toBe(200)
})

test('idle time does not count', () => {
  const estimator = new WaitEstimator(0)
  estimator.responded(10, 0, 50)
  estimator.begin(10_000)
  estimator.responded(10, 0, 10_050)
  expect(estimator.expectedMs(10)).toBe(50)
})

test('each measurement period replaces the previous estimate', () => {
  const estimator = new WaitEstimator(0)
  estimator.responded(1, 99, 5_000)
  expect(estimator.expectedMs(100)).toBe(50_000)
  estimator.responded(99, 0, 5_100)
  expect(estimator.expectedMs(99)).toBe(100)
})
