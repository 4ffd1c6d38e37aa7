import { expect, it } from 'vitest'
import { ProgramFailures } from './program-failures.ts'

function setUp() {
  let nowMs = 0
  const lines: { program: string; count: number }[] = []
  const failures = new ProgramFailures(
    (fields) => lines.push(fields),
    () => nowMs,
  )
  const fail = (program: string, isDeployed = true) => failures.add({ program, code: 'overflow', line: 3 }, isDeployed)
  const pass = (ms: number) => {
    nowMs += ms
    failures.flush()
  }
  return { failures, lines, fail, pass }
}

it('logs the first failure immediately, and the rest of a burst ten seconds later', () => {
  const { lines, fail, pass } = setUp()
  for (let count = 0; count < 200; count += 1) {
    fail('m.p')
    pass(10)
  }
  expect(lines).toEqual([{ program: 'm.p', code: 'overflow', line: 3, count: 1 }])
  pass(10_000)
  pass(10_000)
  expect(lines.map(({ count }) => count)).toEqual([1, 199])
})

it('logs ten lines a second, and reaches each of 1,000 programs that keep failing', () => {
  const { lines, fail, pass } = setUp()
  for (let second = 1; second <= 100; second += 1) {
    for (let n = 0; n < 1_000; n += 1) fail(`m.p${n}`)
    pass(500)
    pass(500)
    expect(lines).toHaveLength(10 * second)
  }
  expect(new Set(lines.map(({ program }) => program)).size).toBe(1_000)
})

it('limits the labels, the status and the backlog of the log', () => {
  const { failures, lines, fail, pass } = setUp()
  fail('m.unknown', false)
  for (let n = 0; n < 2_500; n += 1) fail(`m.p${n}`)
  fail('m.p0')
  const { totals } = failures
  expect([totals.size, totals.get('m.p0'), totals.get('other'), totals.has('m.unknown')]).toEqual([
    2_001,
    2,
    501,
    false,
  ])
  expect(failures.list()).toHaveLength(100)
  for (let second = 0; second < 300; second += 1) pass(1_000)
  expect(lines).toHaveLength(2_000)
})

it('forgets a failure after an hour, except in the metric', () => {
  const { failures, fail, pass } = setUp()
  fail('m.p')
  pass(3_599_999)
  expect(failures.list()).toMatchObject([{ count: 1, agoMs: 3_599_999 }])
  pass(1)
  expect(failures.list()).toEqual([])
  fail('m.p')
  expect([failures.list()[0]?.count, failures.totals.get('m.p')]).toEqual([1, 2])
})
