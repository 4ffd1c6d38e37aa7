import fc from 'fast-check'
import { expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { limits, type Value } from '../index.ts'
import { anyText, anyValue, call, faultOf, mapOf } from '../testing/builtins.ts'

const key = fc.oneof(anyText, fc.constantFrom('', 'a', '__proto__', 'constructor', '\uffff', '😀'))
const anyMap = fc.array(fc.tuple(key, anyValue), { maxLength: 8 }).map(mapOf)
const entries = (map: Value): readonly (readonly [string, Value])[] => [...(map as ReadonlyMap<string, Value>)]

test('append adds an element at the end', () => {
  fc.assert(
    fc.property(fc.array(anyValue), anyValue, (list, x) => {
      expect(call('append', [list, x])).toEqual([...list, x])
    }),
  )
})

test('set replaces an element of a list', () => {
  expect(call('set', [[1n, 2n], 1n, null])).toEqual([1n, null])
  expect(call('set', [[1n], 0n, 2n])).toEqual([2n])
})

test.each([-1n, 1n, 2n ** 63n - 1n, -(2n ** 63n)])('set rejects index %d for a one-element list', (index) => {
  expect(faultOf('set', [['a'], index, 'b'])).toMatchObject({
    code: 'invalid_argument',
    message: `set(x, k, v): the index ${index} is out of range for a list of 1 element`,
  })
})

test('set inserts an entry in key order, and unset removes it', () => {
  fc.assert(
    fc.property(anyMap, key, anyValue, (map, k, v) => {
      expect(entries(call('set', [map, k, v]))).toEqual(entries(mapOf([...map, [k, v]])))
      expect(entries(call('unset', [map, k]))).toEqual(entries(map).filter(([other]) => other !== k))
    }),
    { numRuns: rounds(1_000, 200) },
  )
})

test('map keys are ordered by code point', () => {
  const map = ['😀', 'b', '\uffff', '__proto__', ''].reduce<Value>((grown, k) => call('set', [grown, k, k]), new Map())
  expect(call('keys', [map])).toEqual(['', '__proto__', 'b', '\uffff', '😀'])
  expect(call('values', [map])).toEqual(['', '__proto__', 'b', '\uffff', '😀'])
})

test('a map can hold null', () => {
  expect(call('set', [new Map(), 'a', null])).toEqual(new Map([['a', null]]))
})

test('lists and maps cannot grow beyond elementsMax', () => {
  const list = Array.from({ length: limits.elementsMax }, () => null)
  const map = new Map(list.map((element, index) => [String(index).padStart(6, '0'), element]))
  const limit = { name: 'elementsMax', bound: limits.elementsMax, asked: limits.elementsMax + 1 }
  expect(faultOf('append', [list, null])).toMatchObject({ code: 'limit_exceeded', limit })
  expect(faultOf('set', [map, 'new', null])).toMatchObject({ code: 'limit_exceeded', limit })
  expect(call('set', [map, '000000', 1n])).toBeInstanceOf(Map)
  expect(call('set', [list, 0n, 1n])).toHaveLength(limits.elementsMax)
})

test('sort handles long lists of ints, floats or both', () => {
  const ints = Array.from({ length: 10_000 }, (_, index) => BigInt((index * 7919) % 10_007))
  const ascending = [...ints].sort((a, b) => Number(a - b))
  expect(call('sort', [ints])).toEqual(ascending)
  expect(call('sort', [ints.map(Number)])).toEqual(ascending.map(Number))
  const mixed = ints.map((int, index) => (index % 2 === 0 ? int : Number(int)))
  expect((call('sort', [mixed]) as readonly Value[]).map(Number)).toEqual(ascending.map(Number))
  expect(call('sort', [[]])).toEqual([])
})

test('remove deletes every occurrence of a value', () => {
  fc.assert(
    fc.property(fc.array(anyValue), anyValue, (list, x) => {
      const rest = call('remove', [[...list, x], x])
      expect(call('contains', [rest, x])).toBe(false)
    }),
  )
})

test('merge is equivalent to setting each entry', () => {
  fc.assert(
    fc.property(anyMap, anyMap, (a, b) => {
      const grown = entries(b).reduce<Value>((map, [k, v]) => call('set', [map, k, v]), a)
      expect(entries(call('merge', [a, b]))).toEqual(entries(grown))
    }),
  )
})
