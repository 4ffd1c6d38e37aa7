import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SEED } from '../../../test/support/rounds.ts'
import { encodeValue, float, type Input } from '../../value.ts'
import { formatCell, formatText, isFormula, parseCell, parseText } from './cell.ts'

test.each<[string, Input]>([
  ['Ann', 'Ann'],
  ['', ''],
  ['42', 42n],
  ['-7', -7n],
  ['9223372036854775807', 9223372036854775807n],
  ['9223372036854775808', '9223372036854775808'],
  ['007', '007'],
  ['-0', 0n],
  ['+49', '+49'],
  ['1.50', float(1.5)],
  ['-12.0', float(-12)],
  ['0.1234567890123456', float(0.1234567890123456)],
  ['0.12345678901234567890', '0.12345678901234567890'],
  ['"0.12345678901234567890"', '0.12345678901234567890'],
  ['.12345678901234567890', '.12345678901234567890'],
  ['0.10000000000000000555', float(0.1)],
  ['1e-07', float(1e-7)],
  ['5e-05', float(0.00005)],
  ['-5e-05', float(-0.00005)],
  ['7.50E-01', float(0.75)],
  ['.5', float(0.5)],
  ['-.25', float(-0.25)],
  ['1.25E+01', float(12.5)],
  ['1.0E10', float(1e10)],
  ['12E4', '12E4'],
  ['1e999', '1e999'],
  ['1.5e+999', '1.5e+999'],
  ['2024-01-31', '2024-01-31'],
  ['12,5', '12,5'],
  ['1.234,5', '1.234,5'],
  ['true', true],
  ['FALSE', false],
  ['False', false],
  ['null', null],
  ['NULL', 'NULL'],
  ['nan', 'nan'],
  ['[1, 2.0]', [1n, float(2)]],
  ['[draft]', '[draft]'],
  ['{"a": 1, "a": 2}', '{"a": 1, "a": 2}'],
  ['"12"', '12'],
  ['"a title"', '"a title"'],
  ['"\\"12\\""', '"12"'],
  ['"=1+1"', '=1+1'],
])('parses the cell %s', (text, value) => {
  expect(parseCell(text)).toEqual(value)
})

test('any value round-trips through a cell', () => {
  const text = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.constantFrom(
      '',
      '1',
      '1.0',
      'true',
      'null',
      '[]',
      '"',
      '""',
      '"1"',
      '\r\n',
      ' a ',
      '1e+21',
      '=1',
      '"=1"',
      '\\N',
    ),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  )
  const value = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(null, true, false),
      text,
      fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => float(number + 0)),
      fc.uint8Array(),
      fc.array(tie('value')),
      fc.dictionary(text, tie('value')),
    ),
  })).value as fc.Arbitrary<Input>
  fc.assert(
    fc.property(value, fc.boolean(), (given, quotesFormulas) => {
      const isUnsafe = (cell: string) => quotesFormulas && isFormula(cell)
      const wire = encodeValue(given, '$x')
      expect(encodeValue(parseCell(formatCell(wire, isUnsafe)), '$x')).toEqual(wire)
    }),
  )
})

test('any key round-trips through a cell', () => {
  const key = fc.oneof(fc.string(), fc.constantFrom('=1', '-1', '"=1"', '"\\"=1\\""', 'a\rb', '\\N', '"a"'))
  fc.assert(
    fc.property(key, fc.boolean(), (text, quotesFormulas) => {
      const isUnsafe = (cell: string) => quotesFormulas && isFormula(cell)
      expect(parseText(formatText(text, isUnsafe))).toBe(text)
    }),
  )
})

test('quotes formulas, but not negative numbers', () => {
  const written = (text: string) => formatText(text, isFormula)
  expect(['-5', '-1.5e-07', 'a=1', '+49 30', '-x', '@home', '\t=1', ' =1'].map(written)).toEqual([
    ...['-5', '-1.5e-07', 'a=1', '"+49 30"', '"-x"', '"@home"', '"\\t=1"', '" =1"'],
  ])
})

test('no part of a cell begins with a formula, wherever a spreadsheet splits the file', () => {
  const text = fc.string({ unit: fc.constantFrom(...'a=+-@;,\t\n\r "\\\uff1d') })
  const value = fc.oneof(text, fc.dictionary(text, text, { maxKeys: 2, noNullPrototype: true }))
  fc.assert(
    fc.property(value, text, (given, key) => {
      const wire = encodeValue(given, '$x')
      const cell = formatCell(wire, isFormula)
      const keyCell = formatText(key, isFormula)
      for (const written of [cell, keyCell]) expect(written).not.toMatch(/^ *[=+\-@\uff1d]|[;\t\r\n][ "]*[=+\-@\uff1d]/)
      expect([encodeValue(parseCell(cell), '$x'), parseText(keyCell)]).toEqual([wire, key])
    }),
    { numRuns: 2_000, seed: SEED },
  )
})
