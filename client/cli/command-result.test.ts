import { PassThrough } from 'node:stream'
import { expect, it } from 'vitest'
import { createProgress } from './command-result.ts'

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
