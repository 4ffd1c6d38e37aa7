import { PassThrough } from 'node:stream'
import { expect, it, vi } from 'vitest'
import { createProgress, progressFor } from './command-result.ts'

it('progress on a terminal stays on one line, which is erased only if it was used', () => {
  const terminal = Object.assign(new PassThrough({ encoding: 'utf8' }), { isTTY: true })
  const progress = createProgress(terminal)
  progress.clear()
  expect(terminal.read()).toBeNull()
  progress.show('copying')
  progress.show('voting')
  progress.clear()
  expect(terminal.read(terminal.readableLength)).toBe('\r\u001b[Kcopying\r\u001b[Kvoting\r\u001b[K')
})

it.each([
  [true, [10, 20, 30, 40, 50, 60, 70]],
  [false, [60, 70]],
])('with verbose %s, a log receives progress at the seconds %j of each task', (verbose, seconds) => {
  using now = vi.spyOn(performance, 'now')
  const log = new PassThrough({ encoding: 'utf8' })
  const progress = progressFor({ verbose }, log)
  for (const start of [0, 3_600]) {
    for (let second = 0; second < 75; second++) {
      now.mockReturnValue(1_000 * (start + second))
      progress.show(String(second))
    }
    progress.clear()
    expect(log.read(log.readableLength)).toBe(`${seconds.join('\n')}\n`)
  }
})
