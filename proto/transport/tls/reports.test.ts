import { expect, test } from 'vitest'
import { ThrottledReporter } from './reports.ts'

test('reports each reason at most once an hour per address', () => {
  const reported: string[] = []
  const reports = new ThrottledReporter((address, why) => reported.push(`${address} ${why}`))
  for (const minute of [0, 1, 59, 61, 62]) reports.add('a', 'expired', minute * 60_000)
  reports.add('b', 'expired', 0)
  expect(reported).toEqual(['a expired', 'a expired', 'b expired'])
})
