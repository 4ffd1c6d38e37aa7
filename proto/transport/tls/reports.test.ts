import { expect, test } from 'vitest'
import { Reports } from './reports.ts'

test('each reason is told once an hour for each address', () => {
  const told: string[] = []
  const reports = new Reports((address, why) => told.push(`${address} ${why}`))
  for (const minute of [0, 1, 59, 61, 62]) reports.add('a', 'expired', minute * 60_000)
  reports.add('b', 'expired', 0)
  expect(told).toEqual(['a expired', 'a expired', 'b expired'])
})
