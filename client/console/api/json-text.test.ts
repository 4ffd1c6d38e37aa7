import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { bytesIn, indentJson, isSameValue, itemsOf, membersOf, pretty, typeOf } from './json-text.ts'

describe('JSON text', () => {
  it('preserves numbers exactly as written', () => {
    const json = '{"long":9007199254740993,"whole":1.0,"small":1e-7}'
    expect(indentJson(json)).toBe('{\n  "long": 9007199254740993,\n  "whole": 1.0,\n  "small": 1e-7\n}')
    expect([...membersOf(json)]).toEqual([
      ['long', '9007199254740993'],
      ['whole', '1.0'],
      ['small', '1e-7'],
    ])
  })

  it('preserves keys that a JavaScript object would drop or reorder', () => {
    expect([...membersOf('{"__proto__":1,"b":2,"0":3}').keys()]).toEqual(['__proto__', 'b', '0'])
  })

  it.each([
    ['null', 'null'],
    ['true', 'bool'],
    ['-12', 'int'],
    ['1.0', 'float'],
    ['1e21', 'float'],
    ['"1.0"', 'string'],
    ['{"$bytes":"AQI="}', 'bytes'],
    // Nodes escape the map key `$bytes`, so that the map is not mistaken for a byte string.
    ['{"\\u0024bytes":"AQI="}', 'map'],
    ['[]', 'list'],
    ['{}', 'map'],
  ])('%s has type %s', (json, type) => {
    expect(typeOf(json)).toBe(type)
  })

  it.each([
    [' {"b": 1.50, "a": [1e2, -0]}', '{"a":[100.0,0],"b":1.5}', true],
    ['"\\u0061"', '"a"', true],
    ['{"$bytes": "AQI="}', '{"$bytes":"AQI="}', true],
    ['9007199254740993', '9007199254740992', false],
    ['1.0', '1', false],
    ['{"a":1}', '{"a":1,"b":1}', false],
  ])('%s and %s have the same value: %s', (one, other, isSame) => {
    expect(isSameValue(one, other)).toBe(isSame)
  })

  it('is formatted on one line if it fits, and otherwise indented', () => {
    expect(pretty('{"a":[1,2],"b":{},"c":9223372036854775807}')).toBe(
      '{"a": [1, 2], "b": {}, "c": 9223372036854775807}',
    )
    expect(pretty('{"a":[1,2],"b":[]}', 14)).toBe('{\n  "a": [1, 2],\n  "b": []\n}')
    expect(pretty('"a: [b,c]"')).toBe('"a: [b,c]"')
  })

  it('decodes a bytes value', () => {
    expect(bytesIn('{"$bytes":"AQL/"}')).toEqual(Uint8Array.of(1, 2, 255))
  })

  it('keeps its meaning when indented or split into parts', () => {
    fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 4 }), fc.constantFrom(0, 1, 3), (value, space) => {
        const json = JSON.stringify(value, null, space)
        const same = JSON.parse(json)
        expect(JSON.parse(indentJson(json))).toEqual(same)
        if (Array.isArray(same)) expect(itemsOf(json).map((item) => JSON.parse(item))).toEqual(same)
        else if (typeof same === 'object' && same !== null) {
          const members = Array.from(membersOf(json), ([key, item]) => [key, JSON.parse(item)])
          expect(members).toEqual(Object.entries(same))
        }
      }),
    )
  })
})
