import { expect, test, vi } from 'vitest'
import { createMeter, type Meter, type Total } from './meter.ts'

/** Makes each report at its second, and returns the lines that are shown. */
function linesOf(...reports: readonly (readonly [second: number, ...report: Parameters<Meter>])[]): readonly string[] {
  using now = vi.spyOn(performance, 'now')
  const lines: string[] = []
  const meter = createMeter((line) => lines.push(line), 'entry', 'saved')
  for (const [second, ...report] of reports) {
    now.mockReturnValue(1_000 * second)
    meter(...report)
  }
  return lines
}

test.each<[string, Total | undefined, string]>([
  ['no total', undefined, '2,000 entries saved, 1,000 a second'],
  ['a total', 8_000, '2,000 of 8,000 entries saved, 25 %, 1,000 a second, 6 s left'],
  ['an upper bound', { atMost: 8_000 }, '2,000 entries saved, 1,000 a second, at most 6 s left'],
  ['a total that was too low', 1_500, '2,000 entries saved, 1,000 a second'],
  ['a total of 0', 0, '2,000 entries saved, 1,000 a second'],
])('a meter with %s', (_, total, line) => {
  expect(linesOf([0, 0, total], [2, 2_000, total]).at(-1)).toBe(line)
})

test('a share determines the remaining time, whatever the count is', () => {
  expect(linesOf([0, 1, { share: 0.25 }], [10, 501, { share: 0.5 }, 'up to May'])).toEqual([
    '1 entry saved, 25 %',
    '501 entries saved, up to May, 50 %, 50 a second, 20 s left',
  ])
})

test('a report that follows closely on another is shown only if it is the last', () => {
  expect(linesOf([0, 1, 3], [0.1, 2, 3], [0.2, 3, 3])).toEqual([
    '1 of 3 entries saved, 33 %',
    '3 of 3 entries saved, 100 %',
  ])
})

test('the time before the count begins to grow does not affect the estimate', () => {
  expect(linesOf([0, 0, 400], [20, 0, 400], [21, 100, 400]).at(-1)).toContain('100 a second, 3 s left')
})
