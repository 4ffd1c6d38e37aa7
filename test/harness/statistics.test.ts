import { expect, test } from 'vitest'
import { distributionOf, percentile, spreadOf } from './statistics.ts'

test('a percentile is always one of the measured values', () => {
  const hundred = Float64Array.from({ length: 100 }, (_, n) => n + 1)
  expect([0, 0.5, 0.99, 0.999, 1].map((share) => percentile(hundred, share))).toEqual([1, 50, 99, 100, 100])
  expect(percentile([], 0.5)).toBeNaN()
})

test('a spread consists of the median, minimum and maximum', () => {
  expect(spreadOf([3, 10, 1])).toEqual({ median: 3, least: 1, most: 10 })
  expect(spreadOf([4, 2])).toEqual({ median: 3, least: 2, most: 4 })
})

test('a spread is null if any round lacks the measurement', () => {
  expect(spreadOf([3, null, 1])).toBeNull()
  expect(spreadOf([])).toBeNull()
})

test('a distribution reports measured values, regardless of input order', () => {
  const values = Array.from({ length: 20 }, (_, n) => 20 - n)
  expect(distributionOf(values)).toEqual({ count: 20, min: 1, median: 10, p95: 19, max: 20 })
  expect(distributionOf([7])).toEqual({ count: 1, min: 7, median: 7, p95: 7, max: 7 })
  expect(distributionOf([]).max).toBeNaN()
})
