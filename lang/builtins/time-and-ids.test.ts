import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareKeys } from '../index.ts'
import { call } from '../testing/builtins.ts'

const anyTime = fc
  .date({ min: new Date('0000-01-01T00:00:00Z'), max: new Date('9999-12-31T23:59:59.999Z'), noInvalidDate: true })
  .map((date) => BigInt(date.getTime()))

test('timestamps round-trip through date() and time(), to the second', () => {
  fc.assert(
    fc.property(anyTime, (ms) => {
      const second = ms - (((ms % 1000n) + 1000n) % 1000n)
      expect(call('time', [call('date', [ms])])).toBe(second)
    }),
  )
})

test('formatted dates sort chronologically', () => {
  fc.assert(
    fc.property(anyTime, anyTime, (a, b) => {
      const order = compareKeys(String(call('date', [a])), String(call('date', [b])))
      if (order !== 0) expect(order < 0).toBe(a < b)
    }),
  )
})
