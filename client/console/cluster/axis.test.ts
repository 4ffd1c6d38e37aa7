import { expect, it } from 'vitest'
import { bytesText } from '../ui/format.ts'
import { ticksUpTo } from './axis.ts'

it.each([
  [700_000, '200 KiB, 400 KiB, 600 KiB, 800 KiB'],
  [1_900_000, '512 KiB, 1 MiB, 1.5 MiB, 2 MiB'],
  [12_000_000, '5 MiB, 10 MiB, 15 MiB'],
])('uses round labels for an axis up to %d bytes', (max, labels) => {
  expect(ticksUpTo(max, 1_024).slice(1).map(bytesText).join(', ')).toBe(labels)
})

it('uses round ticks for decimal quantities', () => {
  expect(ticksUpTo(0, 1_000)).toEqual([0, 1])
  expect(ticksUpTo(1_234, 1_000)).toEqual([0, 500, 1_000, 1_500])
})
