import { runInNewContext, runInThisContext } from 'node:vm'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { DecreeError } from './errors.ts'
import { kindOf, wireOf } from './testing/wire.ts'
import { decodeValue, encodeValue, float, type Input } from './value.ts'

function roundTrip(value: Input) {
  return decodeValue(encodeValue(value, '$x'))
}

function typeOf(value: Input) {
  return kindOf(encodeValue(value, '$x'))?.$case
}

describe('values', () => {
  test('every value survives a round trip', () => {
    const value = fc.letrec<{ value: Input }>((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.constant(null),
        fc.boolean(),
        fc.maxSafeInteger(),
        fc.bigInt(2n ** 60n, 2n ** 63n - 1n),
        fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0),
        fc.string({ unit: 'binary' }),
        fc.uint8Array(),
        fc.array(tie('value')),
        fc.dictionary(fc.string({ unit: 'binary' }), tie('value')).map((map) => ({ ...map })),
      ),
    })).value
    fc.assert(
      fc.property(value, (sent) => {
        expect(roundTrip(sent)).toEqual(sent)
      }),
    )
  })

  test('a safe integer is an int, any other finite number a float, and float() forces one', () => {
    expect(typeOf(4)).toBe('int')
    expect(typeOf(2 ** 53 - 1)).toBe('int')
    expect(typeOf(2 ** 53)).toBe('float')
    expect(typeOf(0.5)).toBe('float')
    expect(typeOf(float(4))).toBe('float')
    expect(roundTrip(float(-0))).toBe(0)
  })

  test('an int is decoded as a number if it is a safe integer, and as a bigint otherwise', () => {
    expect(roundTrip(5n)).toBe(5)
    expect(roundTrip(2n ** 53n)).toBe(2n ** 53n)
    expect(roundTrip(-(2n ** 63n))).toBe(-(2n ** 63n))
  })

  test('__proto__ is a key like any other', () => {
    const map = roundTrip(JSON.parse('{"__proto__": 1, "a": 2}') as Input) as object
    expect(Object.keys(map)).toEqual(['__proto__', 'a'])
    expect(Object.getPrototypeOf(map)).toBe(Object.prototype)
  })

  test('map keys are encoded in code point order, not UTF-16 order', () => {
    const kind = kindOf(encodeValue({ '\u{1f600}': 1, '\uffff': 2, a: 3 }, '$x'))
    expect(kind?.$case === 'map' && kind.value.pairs.map(({ key }) => key)).toEqual(['a', '\uffff', '\u{1f600}'])
  })

  test.each([
    '({ a: 1, b: { c: [2] } })',
    '[{ a: 1 }]',
    'new Uint8Array([1, 2])',
    '({ bytes: new Uint8Array([1, 2]).subarray(1) })',
    'Object.create(null)',
  ])('%s from another realm is accepted', (text) => {
    expect(roundTrip(runInNewContext(text) as Input)).toEqual(runInThisContext(text))
  })

  test.each([
    ['new Date(0)', 'a Date'],
    ['new (class Point { x = 1 })()', 'a Point'],
    ['new (class Odd extends null { constructor() { return Object.create(Odd.prototype) } })()', 'a Odd'],
    ['new Float32Array(1)', 'a Float32Array'],
  ])('%s from another realm is rejected', (text, kind) => {
    expect(() => encodeValue(runInNewContext(text), '$x')).toThrow(
      `$x is ${kind}; only plain objects can be used as maps`,
    )
  })

  test.each<[string, unknown, string]>([
    ['NaN', { a: [1, Number.NaN] }, '$x.a[1] is NaN'],
    ['Infinity', Number.POSITIVE_INFINITY, '$x is Infinity'],
    ['a bigint beyond 64 bits', [2n ** 63n], '$x[0] is 9223372036854775808'],
    ['undefined in a list', { 'a b': [undefined] }, '$x["a b"][0] is undefined'],
    ['a hole in a list', new Array(1), '$x[0] is undefined'],
    ['a date', new Date(0), '$x is a Date'],
    ['a map', new Map(), '$x is a Map'],
    ['a function', () => 1, '$x is a function'],
    ['a symbol', Symbol('s'), '$x is a symbol'],
    ['a lone surrogate', 'a\ud800', '$x is a string with a lone surrogate'],
    ['a lone surrogate in a key', { '\udc00': 1 }, 'is a string with a lone surrogate'],
  ])('%s is rejected with its path in the message', (_name, value, message) => {
    expect(() => encodeValue(value, '$x')).toThrow(message)
    expect(() => encodeValue(value, '$x')).toThrow(
      expect.objectContaining({ code: 'invalid_argument', outcome: 'none' }),
    )
  })

  test('long paths, keys and numbers are abbreviated in error messages', () => {
    const messageOf = (value: unknown): string => {
      try {
        encodeValue(value, '$x')
      } catch (error) {
        if (error instanceof DecreeError) return error.message
      }
      throw new Error('expected the value to be rejected')
    }
    const long = 'k'.repeat(5_000)
    expect(messageOf({ [long]: { b: [undefined] } })).toBe(
      `$x.${'k'.repeat(27)}…${'k'.repeat(25)}.b[0] is undefined; use null for a missing value`,
    )
    expect(messageOf(10n ** 5_000n)).toBe(`$x is 1${'0'.repeat(29)}…, which does not fit in 64 bits`)
  })

  test('a circular value is rejected', () => {
    const list: Input[] = []
    list.push(list)
    expect(() => encodeValue(list, '$x')).toThrow(expect.objectContaining({ code: 'limit_exceeded' }))
  })

  test('a value without a kind is a protocol error, never null', () => {
    expect(() => decodeValue(wireOf(undefined))).toThrow(DecreeError)
    expect(() => decodeValue(undefined)).toThrow(expect.objectContaining({ code: 'protocol_error' }))
  })

  test('float() accepts only finite numbers', () => {
    expect(() => float(Number.NaN)).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
  })
})
