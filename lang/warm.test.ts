import { expect, test } from 'vitest'
import { compile } from './index.ts'
import { IMPORT, LOOP, TEXTS, warmUp } from './warm.ts'

test('every program that warms the parser is one', () => {
  for (const text of [...TEXTS, IMPORT, LOOP]) expect(() => compile(text)).not.toThrow()
  expect([...warmUp()].length).toBeGreaterThanOrEqual(TEXTS.length)
})
