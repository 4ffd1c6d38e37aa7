import fc from 'fast-check'
import { float, type Input } from '../value.ts'

/** fast-check options with a fixed seed, so that every run generates the same values. */
export const SEEDED = { seed: 1, numRuns: 400 } as const

/** Strings with tricky characters, and with lengths around each threshold at which the codecs switch strategy. */
const anyText = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.string({ unit: fc.constantFrom(...'a"\\\n\r\0\x7fé\u202e\ufeff\uffff商😀'), maxLength: 60, size: 'max' }),
  fc.tuple(fc.constantFrom(23, 41, 118, 126, 1_021, 16_380), fc.string()).map(([n, end]) => 'x'.repeat(n) + end),
)

const anyKey = fc.oneof(
  anyText,
  fc.constantFrom('', 'a', 'ab', '7', '10', '__proto__', 'toString', '$bytes', '😀', '\uffff'),
)

const nearPowerOfTwo = fc
  .tuple(fc.bigInt(0n, 63n), fc.bigInt(-1n, 1n), fc.constantFrom(1n, -1n))
  .map(([bits, offset, sign]) => BigInt.asIntN(64, sign * (2n ** bits + offset)))

const anyScalar = fc.oneof(
  fc.constantFrom(null, true, false, -0),
  fc.nat(),
  fc.maxSafeInteger(),
  nearPowerOfTwo,
  nearPowerOfTwo.map(Number),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.integer().map(float),
  anyText,
  fc.uint8Array(),
)

/** Any value that the library accepts. */
export const anyInput: fc.Arbitrary<Input> = fc.letrec<{ value: Input }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    anyScalar,
    fc.array(tie('value'), { maxLength: 4 }),
    fc.array(fc.tuple(anyKey, tie('value')), { maxLength: 4 }).map(Object.fromEntries),
    fc.array(fc.tuple(anyKey, anyScalar), { maxLength: 40, size: 'max' }).map(Object.fromEntries),
  ),
})).value
