import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { compile } from '../../lang/index.ts'
import { LIMITS } from '../limits.ts'
import { openLocal } from '../local.ts'
import { NoteWarnings } from './note-warnings.ts'

let warnings: string[]

beforeEach(() => {
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)))
})

afterEach(() => vi.restoreAllMocks())

test('a note is emitted once even if the literals vary, but appears in every result', async () => {
  await using db = await openLocal()
  for (const prefix of ['cart', 'wishlist']) {
    expect((await db.run(`shopper = 1; get "${prefix}/\${shopper}";`)).notes).toHaveLength(1)
  }
  expect(warnings).toEqual([expect.stringMatching(/\(line 1, column 18\) in: shopper = \?; get \?;$/)])
})

test('warnings can be turned off for a connection or a call', async () => {
  const text = `visitor = 1; get "cart/\${visitor}";`
  await using quiet = await openLocal({ noteWarnings: false })
  await using db = await openLocal()
  await quiet.run(text)
  await db.run(text, {}, { noteWarnings: false })
  expect(warnings).toEqual([])
  await db.run(text)
  expect(warnings).toHaveLength(1)
})

test('warnings stop at the limit', () => {
  const notes = new NoteWarnings()
  for (let n = 0; n < 2 * LIMITS.noteWarningsMax; n++) notes.emit(`v${n} = 1;`, compile(`x = 1; get "\${x}";`).notes)
  expect(warnings.slice(LIMITS.noteWarningsMax)).toEqual(['further notes are only reported in result.notes'])
})
