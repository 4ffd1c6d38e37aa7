import { expect, test } from 'vitest'
import { parametersIn } from '../../../lang/tools/parameters.ts'
import type { ValueType } from '../api/json-text.ts'
import { kindOf, runBody } from './parameters.ts'

test('finds each parameter once, even in an incomplete program', () => {
  expect(parametersIn('put $key $value + $key; // $none\n x = "$none" + $ne')).toEqual(['key', 'value', 'ne'])
})

test("takes a module's parameters from its exported program", () => {
  expect(parametersIn('module m; program a(x: int) {} export program b(y: {n: int}, z: [int]?) {')).toEqual(['y', 'z'])
})

test.each<[string, ValueType]>([
  ['', 'string'],
  ['ann', 'string'],
  ['"12"', 'string'],
  ['@file', 'string'],
  ['007', 'string'],
  [' 12 ', 'int'],
  ['-9223372036854775808', 'int'],
  ['1.0', 'float'],
  ['1e3', 'float'],
  ['true', 'bool'],
  ['null', 'null'],
  ['[1]', 'list'],
  ['{"a": 1}', 'map'],
  ['{"$bytes": "AAE="}', 'bytes'],
])('%j is interpreted as %s', (entered, kind) => {
  expect(kindOf(entered)).toBe(kind)
})

test('sends only the parameters that the program uses, without rounding numbers', () => {
  const body = runBody('put $key $value;', { key: 'a"b', value: '9223372036854775807', other: '1' })
  expect(body).toBe('{"program":"put $key $value;","parameters":{"key":"a\\"b","value":9223372036854775807}}')
})
