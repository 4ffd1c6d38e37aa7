import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareKeys } from '../index.ts'
import { call, faultOf } from '../testing/builtins.ts'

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

test("time() reads JavaScript's formats", () => {
  fc.assert(
    fc.property(anyTime, (ms) => {
      const date = new Date(Number(ms))
      expect(call('time', [date.toISOString()])).toBe(ms)
      expect(call('time', [date.toUTCString()])).toBe(BigInt(date.setUTCMilliseconds(0)))
    }),
  )
})

test.each([
  ['2026-07-01T14:30', 'Europe/Berlin'],
  ['2026-07-01 14:30:00', 'Europe/Berlin'],
  ['2026-07-01t12:30z'],
  ['2026-07-01 14:30:00.000123+02'],
  ['2026-07-01 09:00:00-03:30'],
  ['2026-07-01 13:23:28+00:53:28'],
  ['2026-07-01 18:00:00 +0530'],
  ['2026-07-01 12:30:00 UTC', 'Asia/Tokyo'],
  ['2026-07-01T14:30:00+02:00[Europe/Berlin]'],
  ['Wed Jul 01 2026 14:30:00 GMT+0200 (Mitteleuropäische Sommerzeit)'],
])('time() accepts %s', (...args) => {
  expect(call('time', args)).toBe(BigInt(Date.UTC(2026, 6, 1, 12, 30)))
})

test.each([
  ['2026-07-01 14:30'],
  ['07/01/2026'],
  ['2026-07-01 14:30:00 CST', 'UTC'],
  ['2026-07-01 02:30 PM', 'UTC'],
  ['2026-07-01T14:30[Europe/Berlin]', 'UTC'],
  ['2026-07-01 14:30 GMT+02'],
  ['2026-07-01 14:30.5Z'],
  ['2026-07-01 14:30:00+02 BC'],
  ['2026-07-01 14:30:00+02:00:60'],
  ['Mon, 30 Feb 2026 00:00:00 GMT'],
  ['Mon, 01 Foo 2026 00:00:00 GMT'],
  [`2026-07-01 14:30+02 (${'a'.repeat(128)})`],
])('time() rejects %s', (...args) => {
  expect(faultOf('time', args).code).toBe('invalid_argument')
})
