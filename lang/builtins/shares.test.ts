import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compileModule } from '../index.ts'
import { call, faultOf } from '../testing/builtins.ts'
import { Memory } from '../testing/memory.ts'

const MIN = -(2n ** 63n)
const MAX = 2n ** 63n - 1n
const anyInt = fc.oneof(fc.bigInt(-12n, 12n), fc.bigInt(MIN, MAX), fc.constantFrom(MIN, MIN + 1n, MAX - 1n, MAX))
const abs = (int: bigint) => (int < 0n ? -int : int)

/** Chooses between the two ints around the exact quotient. */
function roundings(numerator: bigint, divisor: bigint): Record<string, bigint> {
  const [n, d] = divisor < 0n ? [-numerator, -divisor] : [numerator, divisor]
  const floor = (n - (((n % d) + d) % d)) / d
  const ceil = floor * d === n ? floor : floor + 1n
  const [down, up] = n < 0n ? [ceil, floor] : [floor, ceil]
  const below = n - floor * d
  const above = ceil * d - n
  const nearest = (tie: bigint) => (below < above ? floor : below > above ? ceil : tie)
  const even = floor % 2n === 0n ? floor : ceil
  return { floor, ceil, down, up, half_up: nearest(up), half_down: nearest(down), half_even: nearest(even) }
}

test('mulDiv rounds the exact quotient, and overflows only if the result does', () => {
  const property = fc.property(anyInt, anyInt, anyInt, (a, b, c) => {
    if (c === 0n) return void expect(faultOf('mulDiv', [a, b, c, 'up'])).toMatchObject({ code: 'division_by_zero' })
    for (const [mode, exact] of Object.entries(roundings(a * b, c))) {
      if (exact >= MIN && exact <= MAX) expect(call('mulDiv', [a, b, c, mode])).toBe(exact)
      else expect(faultOf('mulDiv', [a, b, c, mode])).toMatchObject({ code: 'overflow' })
    }
  })
  const ties = [1n, 3n, -1n, -3n].map((a): [bigint, bigint, bigint] => [a, 1n, 2n])
  fc.assert(property, { numRuns: 500, examples: [...ties, [MIN, -1n, 1n], [MIN, MIN, MIN], [MAX, MAX, MAX - 1n]] })
})

test('the parts of allocate add up, and the largest remainders are rounded away from zero', () => {
  const weights = fc.array(anyInt.map((int) => (int < 0n ? -1n - int : int))).filter((all) => all.some(Boolean))
  const property = fc.property(anyInt, weights, (amount, all) => {
    const parts = call('allocate', [amount, all]) as readonly bigint[]
    const total = all.reduce((a, b) => a + b)
    expect(parts.reduce((a, b) => a + b)).toBe(amount)
    const excess = all.map((weight, at) => (parts[at]! * total - amount * weight) * (amount < 0n ? -1n : 1n))
    for (const each of excess) expect(abs(each)).toBeLessThan(total)
    // Moving a unit from one part to another must not reduce the error.
    for (const a of excess) for (const b of excess) expect(a - b).toBeLessThanOrEqual(total)
  })
  fc.assert(property, { numRuns: 300, examples: [[MIN, [1n]]] })
})

test('a tie favours the earlier part, also in a refund', () => {
  expect(call('allocate', [250n, [50n, 45n, 5n]])).toEqual([125n, 113n, 12n])
  expect(call('allocate', [-250n, [50n, 45n, 5n]])).toEqual([-125n, -113n, -12n])
})

test('invalid weights and rounding modes are rejected', () => {
  for (const weights of [[], [0n], [2n, -1n]])
    expect(faultOf('allocate', [1n, weights])).toMatchObject({ code: 'invalid_argument' })
  expect(faultOf('allocate', [1n, [0.5]])).toMatchObject({ code: 'type_error' })
  expect(faultOf('mulDiv', [1n, 1n, 1n, 'nearest'])).toMatchObject({ code: 'invalid_argument' })
  const { errors } = compileModule('module m; export program f() { return mulDiv(1, 2, 3, "halfUp"); }')
  expect([...errors]).toMatchObject([{ message: expect.stringContaining('"half_up"') }])
})

test("a module's own program and variable keep their names", () => {
  const text = `module m; program mulDiv(try: int, catch: int): int { return try * catch; }
    export program f() { allocate = mulDiv(6, 7); const = allocate; return const; }`
  expect(new Memory().run(text).value).toBe(42n)
})

test.each(['allocate', 'mulDiv'])('a variable named %s can still be the key of a put', (name) => {
  const source = `module m; export program f(${name}: string, id: int) { put ${name}(id) - 1; }`
  expect(compileModule(source).notes).toEqual([])
})
