import fc from 'fast-check'
import type { Value } from '../../../lang/index.ts'

/** Generates arbitrary strings that are valid as values or keys. */
export const anyText = fc.string({ unit: 'binary' })

/** Generates arbitrary values, including negative zero and unsorted maps. `more` supplies extra leaf generators. */
export function anyValue(...more: readonly fc.Arbitrary<Value>[]): fc.Arbitrary<Value> {
  const { value } = fc.letrec<{ value: Value }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.constant(null),
      fc.boolean(),
      fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      fc.double({ noNaN: true, noDefaultInfinity: true }),
      anyText,
      fc.uint8Array(),
      ...more,
      fc.array(tie('value'), { maxLength: 5 }),
      fc.array(fc.tuple(anyText, tie('value')), { maxLength: 5 }).map((pairs) => new Map(pairs)),
    ),
  }))
  return value
}
