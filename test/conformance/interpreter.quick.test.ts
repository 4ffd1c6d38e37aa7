import { describe, expect, it } from 'vitest'
import { compile, LanguageError, limits, type Program, ProgramCache, type ProgramView } from '../../lang/index.ts'
import { naiveScan } from '../../lang/testing/scanned.ts'
import {
  type Case,
  type Effects,
  type Entry,
  expectedEffects,
  type Failure,
  formatEffects,
  revisionOf,
} from './case.ts'
import { readCases } from './read-cases.ts'

const NOW_MS = 1_700_000_000_000
const TOPICS = readCases()
/**
 * All cases share one program cache, so that the tests fail if the cache confuses programs with similar text or
 * structure.
 */
const CACHE = new ProgramCache(1024 * 1024)

describe.each([...TOPICS])('on the interpreter, %s:', (_, cases) => {
  it.each(cases)('$title', (each) => {
    const expected = formatEffects(expectedEffects(each))
    expect(formatEffects(runCase(each, compile)), each.place).toBe(expected)
    // Run twice: first a cache miss, then a hit.
    for (let time = 1; time <= 2; time += 1) {
      expect(formatEffects(runCase(each, (text) => CACHE.compile(text))), `${each.place}, from the cache`).toBe(
        expected,
      )
    }
  })
})

it('there are more than 280 cases', () => {
  expect([...TOPICS.values()].flat().length).toBeGreaterThan(280)
})

/** Compiles and runs the case's program, and returns the observed effects. */
function runCase({ before, parameters, program: text }: Case, compiler: (text: string) => Program): Effects {
  const revision = revisionOf(before)
  const refused = (type: Failure['type'], error: unknown): Effects => {
    const outcome = toFailure(type, error)
    return { outcome, reads: new Map(), revision, writes: new Map(), state: before }
  }
  let program: Program
  try {
    program = compiler(text)
  } catch (error) {
    return refused('uncompiled', error)
  }
  try {
    const result = program.run(view(before), parameters, { nowMs: NOW_MS, uuid: uuids() })
    const { status, value, reads, writes } = result
    if (writes.size > 0) expect(program.canWrite).toBe(true)
    const written = expectedEffects({ before, writes } as Case)
    return { ...written, outcome: { type: status, value }, reads, writes }
  } catch (error) {
    return refused('failed', error)
  }
}

function toFailure(type: Failure['type'], error: unknown): Failure {
  if (!(error instanceof LanguageError)) throw error
  const { code, position, limit, message } = error
  const place = position === undefined ? '' : ` (line ${position.line}, column ${position.column})`
  expect(message.split('\n')[0], 'the first line must contain the position').toContain(place)
  if (limit !== undefined) {
    expect(limit.asked).toBeGreaterThan(limit.bound)
    expect(limit.bound).toBe(limits[limit.name])
    expect(message).toContain(limit.name)
  }
  return { type, code, limit: limit?.name ?? null, position: position ?? null }
}

function view(before: ReadonlyMap<string, Entry>): ProgramView {
  return {
    revision: revisionOf(before),
    get: (key) => before.get(key),
    scan: (...range) => naiveScan(before, ...range),
  }
}

function uuids(): () => string {
  let count = 0
  return () => {
    count += 1
    return `00000000-0000-4000-8000-${String(count).padStart(12, '0')}`
  }
}
