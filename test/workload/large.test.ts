import { expect, test } from 'vitest'
import { ProgramCache } from '../../lang/index.ts'
import { LARGE_PROGRAMS } from './large.ts'

test('the large programs are valid, and are sent to the parser thread', () => {
  for (const program of LARGE_PROGRAMS) {
    const cache = new ProgramCache()
    expect(cache.prepare(program)).toMatchObject({ type: 'parse' })
    expect(() => cache.compile(program)).not.toThrow()
  }
})
