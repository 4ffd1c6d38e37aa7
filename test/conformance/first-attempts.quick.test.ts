import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { describeError, describeNotes } from '../../client/cli/output.ts'
import { DecreeError } from '../../client/errors.ts'
import { compile, LanguageError, type Note } from '../../lang/index.ts'
import { naiveScan } from '../../lang/testing/scanned.ts'
import { type Case, revisionOf } from './case.ts'
import { parseLessons, recordLessons } from './first-attempts.ts'

const FILE = new URL('./first-attempts.txt', import.meta.url)
const RECORDED = readFileSync(FILE, 'utf8')
const LESSONS = parseLessons(RECORDED, 'first-attempts.txt')

/**
 * After changing the wording of a diagnostic, run `npx vitest run test/conformance/first-attempts.quick.test.ts -u` and
 * review the diff.
 */
describe('first attempts based on habits from other languages', () => {
  it('produce the recorded diagnostics', async () => {
    await expect(recordLessons(RECORDED, diagnosticsFor)).toMatchFileSnapshot(fileURLToPath(FILE))
  })

  it('cover JavaScript, Python, Redis and SQL with at least eight cases each', () => {
    const habits = LESSONS.map(({ learned }) => learned.title.split(':')[0])
    expect([...new Set(habits)]).toEqual(['JavaScript', 'Python', 'Redis', 'SQL'])
    for (const habit of new Set(habits)) {
      expect(habits.filter((each) => each === habit).length).toBeGreaterThanOrEqual(8)
    }
  })

  it('are never reported as a missing equals sign', () => {
    expect(RECORDED).not.toContain('expected "="')
  })

  it.each(LESSONS)('$learned.title (the corrected program compiles without notes)', ({ learned }) => {
    expect(compile(learned.program).notes).toEqual([])
  })
})

/** Compiles and runs a program, and returns the error or notes that the REPL would print for it. */
function diagnosticsFor(program: string, { before, parameters, place }: Case): string {
  let notes: readonly Note[] = []
  try {
    const compiled = compile(program)
    notes = compiled.notes
    const view = { revision: revisionOf(before), get: (key: string) => before.get(key) }
    const scan = (...range: Parameters<typeof naiveScan> extends [unknown, ...infer Range] ? Range : never) =>
      naiveScan(before, ...range)
    compiled.run({ ...view, scan }, parameters, { nowMs: 1_700_000_000_000 })
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    const { code, message, position } = error
    return describeError(new DecreeError(code, message, { position, notes }), program)
  }
  if (notes.length === 0) throw new Error(`${place}: an attempt produced no diagnostics`)
  return describeNotes(notes, program).join('\n')
}
