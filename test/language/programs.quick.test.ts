import fc from 'fast-check'
import { expect, test } from 'vitest'
import { agree } from '../language/agree.ts'
import { randomCases } from '../language/random-tree.ts'
import { rounds } from '../support/rounds.ts'

test('the production and naive interpreters agree on random programs', () => {
  let committed = 0
  fc.assert(
    fc.property(randomCases(false), (given) => {
      if (agree(given) === 'committed') committed += 1
    }),
    { numRuns: rounds(500, 200) },
  )
  expect(committed).toBeGreaterThan(50)
})
