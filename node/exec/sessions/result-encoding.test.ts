import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Value } from '../../../lang/index.ts'
import { rounds } from '../../../test/support/rounds.ts'
import type { Result } from '../../codec/result.ts'
import { decodeResult, encodeResult, isKnownComplete } from './result-encoding.ts'

const value: fc.Arbitrary<Value> = fc.letrec<{ value: Value }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom<Value>(null, true, false),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0),
    fc.string({ unit: 'grapheme' }),
    fc.uint8Array(),
    fc.array(tie('value'), { maxLength: 3 }),
  ),
})).value

const reads = fc.array(fc.tuple(fc.string(), value), { maxLength: 4 }).map((pairs) => new Map(pairs))

const result: fc.Arbitrary<Result> = fc.oneof(
  fc.record({
    type: fc.constant('committed' as const),
    revision: fc.maxSafeNat(),
    reads,
    value,
    complete: fc.boolean(),
  }),
  fc.record({ type: fc.constant('aborted' as const), value, reads }),
  fc.record(
    {
      type: fc.constant('failed' as const),
      code: fc.constantFrom('type_error', 'cancelled', 'internal'),
      message: fc.string(),
      outcome: fc.constantFrom('none', 'unknown'),
      position: fc.record({ line: fc.integer({ min: 1, max: 9 }), column: fc.integer({ min: 1, max: 9 }) }),
    },
    { requiredKeys: ['type', 'code', 'message', 'outcome'] },
  ),
)

test('a result survives an encoding round trip', () => {
  fc.assert(
    fc.property(result, (one) => {
      expect(decodeResult(encodeResult(one, Number.POSITIVE_INFINITY).kept)).toEqual(one)
    }),
  )
})

test('a recorded result never exceeds the size limit', () => {
  const text = 'x'.repeat(5_000)
  const large: Result[] = [
    { type: 'committed', revision: 7, reads: new Map([['a', text]]), value: null, complete: true },
    { type: 'aborted', value: text, reads: new Map() },
    { type: 'failed', code: 'type_error', message: text, outcome: 'none' },
  ]
  for (const bytesMax of [256, 4_096]) {
    for (const one of large) expect(encodeResult(one, bytesMax).kept.byteLength).toBeLessThanOrEqual(bytesMax)
  }
  expect(large.map((one) => decodeResult(encodeResult(one, 4_096).kept))).toMatchObject([
    { type: 'committed', revision: 7, complete: false, value: null },
    { type: 'aborted', value: null },
    { type: 'failed', code: 'type_error', message: text.slice(0, 1_344) },
  ])
})

test('a recorded result that is reported as complete equals the original', () => {
  const long = fc.string({ minLength: 400, maxLength: 500 })
  const large = fc.oneof(
    result,
    fc.record({ type: fc.constant('aborted' as const), value: long, reads }),
    fc.record({
      type: fc.constant('committed' as const),
      revision: fc.nat(),
      reads,
      value: long,
      complete: fc.constant(true),
    }),
  )
  const seen = new Set<string>()
  fc.assert(
    fc.property(large, (one) => {
      const kept = decodeResult(encodeResult(one, 256).kept)
      seen.add(`${one.type} ${isKnownComplete(kept)}`)
      if (isKnownComplete(kept)) expect(kept).toEqual(one)
    }),
    // Use enough runs to cover every kind of result. The rarest kind occurs in about one run in twenty.
    { numRuns: rounds(1_000, 200) },
  )
  expect([...seen].sort()).toEqual([
    'aborted false',
    'aborted true',
    'committed false',
    'committed true',
    'failed false',
  ])
})

test('decoding throws if the input is not a result', () => {
  expect(() => decodeResult(new Uint8Array())).toThrow('a recorded result has the unexpected kind none')
})
