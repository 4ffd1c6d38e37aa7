import fc from 'fast-check'
import { expect, test } from 'vitest'
import { mayWrite } from '../../client/program/program.ts'
import { parseShape } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import { randomTexts } from './random-text.ts'

/** Whether the program contains a write statement anywhere. */
function writes(text: string): boolean {
  const outcome = parseShape({ type: 'parse', shape: scan(text).shape })
  if (outcome.type === 'fault') throw new Error(`${text}\n${outcome.sentence}`)
  return /"type":"(put|delete)"/.test(JSON.stringify(outcome.tree))
}

test('mayWrite never mistakes a writing program for a read-only one, however it is formatted', () => {
  const seen = new Set<boolean>()
  fc.assert(
    fc.property(randomTexts, (text) => {
      const isWriter = writes(text)
      seen.add(isWriter)
      if (isWriter) expect(mayWrite(text)).toBe(true)
    }),
    { numRuns: 300 },
  )
  expect(seen.size).toBe(2)
})
