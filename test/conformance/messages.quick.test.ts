import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { describeError } from '../../client/cli/output.ts'
import { DecreeError } from '../../client/index.ts'
import { compile, LanguageError, type LanguageErrorCode, type Limit, limits } from '../../lang/index.ts'
import { catalogOf } from '../../lang/testing/catalog.ts'
import { revisionOf } from './case.ts'
import { type Mistake, parseMistakes, record } from './messages.ts'

const FILE = new URL('./messages.txt', import.meta.url)
const RECORDED = readFileSync(FILE, 'utf8')
const MISTAKES = parseMistakes(RECORDED)

/** After changing a message, run `npx vitest run test/conformance/messages.quick.test.ts -u` and review the diff. */
describe('error messages for incorrect programs', () => {
  it('match the recorded output', async () => {
    await expect(record(RECORDED, formatError)).toMatchFileSnapshot(fileURLToPath(FILE))
  })

  it('cover more than eighty mistakes', () => {
    expect(MISTAKES.length).toBeGreaterThan(80)
  })

  it('cover every error code and every limit', () => {
    const errors = MISTAKES.map(errorOf)
    const codes = new Set<string>(errors.map(({ code }) => code))
    for (const code of Object.keys(CODES)) expect(codes, 'not covered by messages.txt').toContain(code)
    const named = new Set<string>(errors.map(({ limit }) => limit?.name ?? ''))
    for (const name of Object.keys(limits) as Limit[]) {
      if (!(name in EXEMPT_LIMITS)) expect(named, 'not covered by messages.txt').toContain(name)
    }
  })

  it.each(MISTAKES)('are one short sentence without internal details (line $line)', (mistake) => {
    const [sentence = '', ...excerpt] = errorOf(mistake).message.split('\n')
    expect(sentence).toMatch(/^[^A-Z\s]|^(JSON|U\+)/)
    expect(sentence.length).toBeLessThanOrEqual(200)
    expect(sentence.replaceAll('"undefined"', '')).not.toMatch(/undefined|\[object|NaN|Infinity|\bslot\b|token \d/)
    for (const line of [...excerpt, ...formatError(mistake).split('\n').slice(2)]) {
      expect([...line].length).toBeLessThanOrEqual(110)
    }
  })
})

/**
 * Each of these error codes must be produced by at least one example program. `not_allowed` is excluded, because
 * the examples run without an access token.
 */
const CODES: Record<Exclude<LanguageErrorCode, 'not_allowed'>, true> = {
  duplicate: true,
  unknown_index: true,
  syntax_error: true,
  unknown_name: true,
  type_error: true,
  overflow: true,
  division_by_zero: true,
  limit_exceeded: true,
  invalid_key: true,
  invalid_argument: true,
  missing_parameter: true,
  unknown_parameter: true,
}

/**
 * The limits that the example programs do not have to cover. `keyBytesMax` has its own error code instead of
 * `limit_exceeded`. The other limits apply only to modules.
 */
const EXEMPT_LIMITS: Partial<Record<Limit, true>> = {
  logLinesMax: true, // Excess output is dropped without an error.
  logLengthMax: true,
  profileEntriesMax: true,
  keyBytesMax: true,
  moduleBytesMax: true,
  moduleTokensMax: true,
  moduleFilesMax: true,
  exportsMax: true,
  declaredKeysMax: true,
  indexesMax: true,
  callNestingMax: true,
  typeStepsMax: true,
}

/** Returns the error as the REPL displays it. */
function formatError(mistake: Mistake): string {
  const { code, message, position } = errorOf(mistake)
  return `${code}\n${describeError(new DecreeError(code, message, { position }), mistake.program)}`
}

function errorOf({ line, program, before, parameters }: Mistake): LanguageError {
  try {
    const view = { revision: revisionOf(before), get: (key: string) => before.get(key), scan: () => [] }
    compile(program).run(
      view,
      parameters,
      program.startsWith('module deployed;') ? { indexes: catalogOf(program) } : {},
    )
  } catch (error) {
    if (error instanceof LanguageError) return error
    throw error
  }
  throw new Error(`test/conformance/messages.txt:${line}: the program did not fail`)
}
