import fc from 'fast-check'
import { expect, test } from 'vitest'
import { formatValue, parseValue } from '../../client/json/value.ts'
import { Float, type Input } from '../../client/value.ts'
import type { Value } from '../../lang/index.ts'
import { anyValue, call } from '../../lang/testing/builtins.ts'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { encodeValue } from '../../node/codec/testing/wire-value.ts'

/** Converts a client's input to the value that a program would see. */
function fromInput(input: Input): Value {
  if (input instanceof Float) return input.value + 0
  if (Array.isArray(input)) return input.map(fromInput)
  if (input === null || typeof input !== 'object' || input instanceof Uint8Array) return input as Value
  return new Map(Object.entries(input as Readonly<Record<string, Input>>).map(([key, item]) => [key, fromInput(item)]))
}

test('text() formats a value as the client does, except that the client escapes invisible characters', () => {
  fc.assert(
    fc.property(anyValue, (value) => {
      expect(escapeInvisible(String(call('text', [value])))).toBe(formatValue(encodeValue(value), 'compact'))
    }),
    { numRuns: 1_000, examples: [['\u{e0000}']] },
  )
})

test('json() parses a value as the client does', () => {
  fc.assert(
    fc.property(
      anyValue.map((value) => formatValue(encodeValue(value), 'spaced')),
      (text) => {
        expect(call('json', [text])).toEqual(fromInput(parseValue(text)))
      },
    ),
    { numRuns: 1_000 },
  )
  for (const text of [
    '{"$bytes":"AAEC"}',
    '[1.0, 1e2, -0, -0.0, 9223372036854775807]',
    '{"$bytes":1}',
    '{"\\u0024bytes":"AAEC"}',
    '{"$bytes":"\\u0041AEC"}',
    '{"$bytes":"AA==","a":""}',
  ]) {
    expect(call('json', [text])).toEqual(fromInput(parseValue(text)))
  }
})
