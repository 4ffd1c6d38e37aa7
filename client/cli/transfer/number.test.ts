import fc from 'fast-check'
import { expect, test } from 'vitest'
import { Float } from '../../value.ts'
import { readNumber } from './number.ts'

/** Parses a number and returns the warning about lost precision, or null if there is no warning. */
function lossOf(written: string): string | null {
  let warning: string | null = null
  readNumber(written, (what) => {
    warning = what
  })
  return warning
}

test('a float round-trips through common number formats without a warning', () => {
  const float = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((number) => !Number.isInteger(number))
  // Three ways to print a float: the JavaScript and Python default, C's %.17g, and NumPy's text file format.
  const forms = [String, (x: number) => x.toPrecision(17), (x: number) => x.toExponential(18)]
  fc.assert(
    fc.property(float, fc.constantFrom(...forms), (number, write) => {
      expect(readNumber(write(number), (what) => expect(what).toBeNull())).toEqual(new Float(number))
    }),
  )
})

test.each([
  ['0.12345678901234567890', 'has 0.12345678901234567890, which becomes 0.12345678901234568, the nearest float'],
  ['9007199254740993.0', 'has 9007199254740993.0, which becomes 9007199254740992, the nearest float'],
  ['1e-400', 'has 1e-400, which becomes 0, the nearest float'],
  ['1e999', 'has 1e999, which is beyond the range of floats and becomes text'],
  ['9223372036854775808', 'has 9223372036854775808, which does not fit into 64 bits and becomes text'],
  ['9223372036854775807', null],
  ['-9223372036854775808', null],
  ['0.10', null],
  ['1438652183032571.2', null],
  ['0e5', null],
])('the warning for %s is: %s', (written, what) => {
  expect(lossOf(written)).toBe(what)
})
