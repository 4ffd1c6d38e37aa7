import { describe, expect, test } from 'vitest'
import { compile } from './index.ts'
import { errorOf } from './testing/errors.ts'
import { measure } from './testing/measure.ts'
import { Memory } from './testing/memory.ts'
import type { Value } from './value.ts'

const NOW_MS = 1_000_000

function evaluate(text: string, parameters: Readonly<Record<string, Value>> = {}): Value {
  return new Memory().run(text, parameters).value
}

/** Runs a program and formats its return value as JSON, so that tests can tell the int `1` from the float `1.0`. */
function evaluateToJson(text: string): Value {
  return evaluate(text.replace(/return (.*)$/, 'return text($1)'))
}

describe('an assignment', () => {
  test.each([
    ['x = 1; x += 2; x -= 5; return x', '-2'],
    ['x = "a"; x += "b"; return x', '"ab"'],
    ['n += 1; return n', '1'],
    ['x = [1]; x += [2]; return x', '[1,2]'],
    ['x = {a: 1}; x.b = 2; x["c"] = 3; x.a += 1; return x', '{"a":2,"b":2,"c":3}'],
    ['cart.items.apple.qty += 1; cart.items["apple"].qty += 1; return cart', '{"items":{"apple":{"qty":2}}}'],
    ['x = [1, [2, 3]]; x[1][0] = 5; x[0] -= 1; return x', '[0,[5,3]]'],
    ['x = {a: null}; x.a.b = null; return x', '{"a":{"b":null}}'],
    ['x = {a: [1]}; y = x; x.a[0] = 2; return [x, y]', '[{"a":[2]},{"a":[1]}]'],
    ['i = 0; x = [[1], 2]; for y in x { x[i] = y; i += 1 } return x', '[[1],2]'],
    ['x = [5, 6]; x[x[0] - 4] = x; return x', '[5,[5,6]]'],
  ])('can target a member or element, and can use += or -=: %s', (text, expected) => {
    expect(evaluateToJson(text)).toBe(expected)
  })

  test.each([
    ['x = [1]; x[1] = 2;', 'invalid_argument', 'to append, write x += [value]'],
    ['x = [1]; x[-1] = 2;', 'invalid_argument', 'the index -1 is out of range'],
    ['x[0] = 1;', 'type_error', 'assign a list first'],
    ['x = 5; x.a = 1;', 'type_error', 'int has no member a'],
    ['x = [1]; x.a = 1;', 'type_error', 'its elements are x[0]'],
    ['x -= 1;', 'type_error', 'null'],
    ['x = {}; x.a -= "a";', 'type_error', ''],
  ])('is rejected: %s', (text, code, message) => {
    const error = errorOf(() => evaluate(text))
    expect(error.code).toBe(code)
    expect(error.message).toContain(message)
  })

  test('costs as much as copying the map when it sets a member', () => {
    const costOf = (text: string, size: number) => {
      const map = new Map(Array.from({ length: size }, (_, index) => [String(10_000 + index), 1n]))
      return measure(compile(text), new Memory(), new Map([['m', map]])).cost
    }
    const [part, copy] = ['m = $m; m.a = 1;', 'm = $m; m = set(m, "a", 1);'].map((text) => {
      return costOf(text, 1_600) - costOf(text, 0)
    })
    expect(part).toBe(copy)
    expect(part).toBeGreaterThan(50)
  })
})

test('break exits only the innermost loop', () => {
  const text = `
    found = [];
    for a in [1, 2, 3] {
      for b in [1, 2, 3] {
        if b > a { break }
        found += [a * 10 + b];
      }
      if a == 2 { break; }
    }
    return found`
  expect(evaluate(text)).toEqual([11n, 21n, 22n])
  expect(evaluate('break = 2; for x in [1] { break += x; break } return break')).toBe(3n)
})

test.each([
  ['500ms', 500n],
  ['30s', 30_000n],
  ['15m', 900_000n],
  ['24h', 86_400_000n],
  ['7d', 604_800_000n],
  ['0d', 0n],
  ['-1s', -1_000n],
  ['1m + 1', 60_001n],
])('%s is a duration in ms', (text, value) => {
  expect(evaluate(`return ${text}`)).toBe(value)
})

test.each([
  ['1.5h', 'syntax_error', 'a duration is a whole number with ms, s, m, h or d, such as 90m'],
  ['2w', 'syntax_error', 'a duration is a whole number'],
  ['05s', 'syntax_error', 'it begins with 0'],
  ['-9223372036854775808ms', 'overflow', 'beyond the range of a 64-bit int of milliseconds'],
])('%s is not a valid duration', (text, code, message) => {
  const error = errorOf(() => evaluate(`return ${text}`))
  expect(error.code).toBe(code)
  expect(error.message).toContain(message)
})

describe('ttl keep', () => {
  const store = () => {
    const memory = new Memory()
    memory.run('put "k" 1 ttl 5s; put "forever" 1', {}, { nowMs: NOW_MS })
    return memory
  }

  test("keeps the key's expiry time, even if it has passed", () => {
    for (const nowMs of [NOW_MS + 1, NOW_MS + 9_000]) {
      const { writes } = store().run('put "k" 2 ttl keep', {}, { nowMs })
      expect(writes.get('k')).toEqual({ value: 2n, version: 1, created: 1, expiresMs: NOW_MS + 5_000 })
    }
    const { value } = store().run('put "k" 2 ttl 1h; put "k" 3 ttl keep; return expires "k"', {}, { nowMs: NOW_MS })
    expect(value).toBe(BigInt(NOW_MS + 3_600_000))
  })

  test('sets no expiry on a key that has none, is absent or was deleted', () => {
    const text = 'put "forever" 2 ttl keep; put "new" 2 ttl keep; delete "k"; put "k" 2 ttl keep;'
    for (const written of store().run(text, {}, { nowMs: NOW_MS }).writes.values()) {
      expect(written).not.toHaveProperty('expiresMs')
    }
  })

  test('refers to the variable if the program assigns one named keep', () => {
    const { writes } = store().run('put "k" 2 ttl keep; keep = 1; put "k" 2 ttl keep;', {}, { nowMs: NOW_MS })
    expect(writes.get('k')?.expiresMs).toBe(NOW_MS + 1)
    expect(errorOf(() => store().run('x = keep;')).code).toBe('unknown_name')
  })
})
