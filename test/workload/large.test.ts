import { expect, test } from 'vitest'
import { ProgramCache } from '../../lang/index.ts'
import { LARGE_PROGRAMS } from './large.ts'

test('every large program is sent to the parser thread', () => {
  for (const program of LARGE_PROGRAMS) expect(new ProgramCache().prepare(program)).toMatchObject({ type: 'parse' })
})

test('a large program compiles', () => {
  expect(new ProgramCache().compile(LARGE_PROGRAMS[0]!).canWrite).toBe(true)
})
