import { expect, test } from 'vitest'
import { ProgramCache } from '../../lang/index.ts'
import { LARGE_PROGRAMS } from './large.ts'

const emptyCache = () => new ProgramCache(64 * 1024 * 1024)

test('every large program is sent to the parser thread', () => {
  for (const program of LARGE_PROGRAMS) expect(emptyCache().prepare(program)).toMatchObject({ type: 'parse' })
})

test('a large program compiles', () => {
  expect(emptyCache().compile(LARGE_PROGRAMS[0]!).canWrite).toBe(true)
})
