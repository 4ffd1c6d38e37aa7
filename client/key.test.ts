import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compareKeys } from '../lang/value-operations.ts'
import { rounds } from '../test/support/rounds.ts'
import { DecreeError } from './errors.ts'
import { type KeyPart, key, keyPrefix, parseKey } from './key.ts'

const RUNS = { seed: 34, numRuns: rounds(3_000, 600) }

const number = fc.oneof(
  fc.integer({ min: -20, max: 20 }),
  fc.maxSafeInteger(),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
  fc.double({ min: -100, max: 100, noNaN: true }),
  fc.double({ min: -(2 ** 62), max: 2 ** 62, noNaN: true }),
)
/**
 * Generates arbitrary strings. Some contain characters that are special in keys, and some look like encoded numbers.
 */
const text = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 8 }),
  fc.string({ unit: fc.constantFrom('/', '%', '2', 'F', '0', '-', ':', '\0', 'a'), maxLength: 6 }),
  number.map((value) => key('n', value).slice(2)),
)
const parts = fc.array(fc.oneof(text, number), { minLength: 1, maxLength: 2 }).filter((list) => list.join('') !== '')

/**
 * Returns what `parseKey` should produce for a key part. Safe integers become numbers, and other integers become
 * bigints.
 */
const normalizePart = (part: KeyPart) => {
  if (typeof part === 'string' || !Number.isInteger(Number(part))) return part
  return Number.isSafeInteger(Number(part)) ? Number(part) + 0 : BigInt(part)
}

const compare = (one: KeyPart, other: KeyPart) => {
  if (typeof one === 'string' && typeof other === 'string') return compareKeys(one, other)
  return one < other ? -1 : one > other ? 1 : 0
}

describe('a key built from parts', () => {
  test('keeps ordinary strings unchanged and pads numbers to 20 digits', () => {
    expect(key('order', 'ann-marie@example.org', 7)).toBe('order/ann-marie@example.org/00000000000000000007')
    expect(key('a/b', '50%', '')).toBe('a%2Fb/50%25/')
    expect(key(7.25, 2n ** 63n - 1n)).toBe('00000000000000000007:25/09223372036854775807')
    expect(key(-1, -0.5)).toBe('-09223372036854775807/-09223372036854775807:5')
    expect(key('00000000000000000007')).toBe('%300000000000000000007')
  })

  test('round-trips through parseKey', () => {
    fc.assert(
      fc.property(parts, (list) => {
        expect(parseKey(key(...list))).toEqual(list.map(normalizePart))
      }),
      RUNS,
    )
  })

  test('can be parsed even if key() did not build it', () => {
    expect(parseKey('caf%C3%A9/100%/7')).toEqual(['caf%C3%A9', '100%', '7'])
  })

  test('sorts numerically, regardless of later parts', () => {
    fc.assert(
      fc.property(number, number, text, text, (one, other, ...rest) => {
        const order = compare(one, other)
        expect(Math.sign(compareKeys(key('n', one), key('n', other)))).toBe(order)
        if (order !== 0) expect(Math.sign(compareKeys(key(one, rest[0]), key(other, rest[1])))).toBe(order)
      }),
      RUNS,
    )
  })

  test('sorts by its string parts', () => {
    // Exclude the separator `/` and all characters with lower code points, because they can change the sort order. For
    // example, `a` sorts before `a-b`, but `a/x` sorts after `a-b/x`.
    const word = fc.string({ unit: 'binary', maxLength: 5 }).map((string) => string.replace(/[\0-/]/g, 'x'))
    const list = fc.tuple(word, fc.oneof(word, word), word)
    fc.assert(
      fc.property(list, list, (one, other) => {
        const differing = one.findIndex((part, index) => part !== other[index])
        const order = differing === -1 ? 0 : compare(one[differing] ?? '', other[differing] ?? '')
        expect(Math.sign(compareKeys(key('k', ...one), key('k', ...other)))).toBe(Math.sign(order))
      }),
      RUNS,
    )
  })

  test('matches a keyPrefix only if it starts with the same parts', () => {
    const some = fc.array(fc.oneof(fc.constantFrom('a', 'ab', 'a/', '', 1, 10), text, number), { maxLength: 3 })
    fc.assert(
      fc.property(some, some, fc.boolean(), (beginning, rest, isUnder) => {
        const list = ['k', ...(isUnder ? [...beginning, ...rest] : rest)]
        const known = ['k', ...beginning].map(normalizePart)
        const begins =
          list.length > known.length && known.every((part, index) => part === normalizePart(list[index] ?? ''))
        expect(key(...list).startsWith(keyPrefix('k', ...beginning))).toBe(begins)
      }),
      RUNS,
    )
    expect(keyPrefix()).toBe('')
  })

  test('is rejected if a part or the resulting key is invalid', () => {
    const cases: readonly (readonly [parts: readonly unknown[], message: string])[] = [
      [['user', undefined], 'part 2 of the key is of the type undefined; it must be a string'],
      [[null], 'part 1 of the key is null'],
      [[Number.NaN], 'part 1 of the key is NaN'],
      [[2n ** 63n], 'part 1 of the key is 9223372036854775808, which does not fit into 64 bits'],
      [[1e300], 'which does not fit into 64 bits'],
      [['\ud800'], 'a lone surrogate'],
      [[], 'the key must not be empty'],
      [[''], 'the key must not be empty'],
      [['a'.repeat(600), 'b'.repeat(600)], 'must not exceed keyBytesMax'],
    ]
    for (const [given, message] of cases) {
      const make = () => key(...(given as KeyPart[]))
      expect(make).toThrow(DecreeError)
      expect(make).toThrow(expect.objectContaining({ code: 'invalid_key', message: expect.stringContaining(message) }))
    }
  })
})
