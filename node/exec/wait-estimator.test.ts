import { expect, test } from 'vitest'
import { WaitEstimator } from './wait-estimator.ts'

test('the estimate is 0 until 100 ms have been measured', () => {
  const pace = new WaitEstimator(0)
  pace.responded(50, 50, 60)
  expect(pace.expectedMs(1_000)).toBe(0)
  pace.responded(50, 50, 100)
  expect(pace.expectedMs(60)).toBe(60)
})

test('the estimate is capped at the measured peak concurrency', () => {
  const pace = new WaitEstimator(0)
  // Sequential requests take 20 ms each. But 1,000 concurrent requests would not take 20 s, because they would be
  // batched into one decree.
  for (let ms = 20; ms <= 100; ms += 20) pace.responded(1, 0, ms)
  expect(pace.expectedMs(1_000)).toBe(20)
  pace.responded(1_000, 1_000, 200)
  expect(pace.expectedMs(1_000)).toBe(100)
  expect(pace.expectedMs(5_000)).toBe(200)
})

test('idle time does not count', () => {
  const pace = new WaitEstimator(0)
  pace.responded(10, 0, 50)
  pace.begin(10_000)
  pace.responded(10, 0, 10_050)
  expect(pace.expectedMs(10)).toBe(50)
})

test('each measurement period replaces the previous estimate', () => {
  const pace = new WaitEstimator(0)
  pace.responded(1, 99, 5_000)
  expect(pace.expectedMs(100)).toBe(50_000)
  pace.responded(99, 0, 5_100)
  expect(pace.expectedMs(99)).toBe(100)
})
