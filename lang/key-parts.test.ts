import fc from 'fast-check'
import { expect, it } from 'vitest'
import { rounds } from '../test/support/rounds.ts'
import { joinKey, parseExactKey, parseKey } from './key-parts.ts'

it('parseExactKey accepts exactly the keys that joinKey builds', () => {
  const digits = fc
    .oneof(fc.bigInt(0n, 2n ** 54n), fc.bigInt(0n, 10n ** 20n - 1n))
    .map((int) => String(int).padStart(20, '0'))
  const piece = fc.oneof(
    digits,
    fc.constantFrom('/', '/', '/', '-', ':5', ':50', '%', '%25', '%30', '%20', 'a', '0', '\0'),
  )
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 5 }), (pieces) => {
      const key = pieces.join('')
      expect(parseExactKey(key)).toEqual(joinKey(parseKey(key)) === key ? parseKey(key) : undefined)
    }),
    { numRuns: rounds(50_000, 2_000) },
  )
})
