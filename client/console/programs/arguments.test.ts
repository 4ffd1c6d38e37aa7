import { expect, test } from 'vitest'
import { findArgumentProblem, parametersOf } from '../language/values.ts'
import { argumentsOf, parseCall } from './arguments.ts'

const parameters = parametersOf(
  `module m; type Way = {kind: "card", last4: string} | {kind: "bank", iban: string, isFast: bool = false};
  export program other() { unknown(); }
  export program pay(id: string, cents: int = 5, way: Way, limits: {calls: int}?, tags: [string]?) {}`,
  'pay',
)!

test('the inputs of a union follow its tag, and omitted values are left out', () => {
  const pathsOf = (entered = {}) => argumentsOf(parameters, entered).inputs.map(({ path }) => path)
  expect(pathsOf()).toEqual(['id', 'cents', 'way.kind', 'limits.calls', 'tags'])
  const entered = { id: '1001', 'way.kind': 'bank', 'way.last4': '1', 'way.iban': 'null', tags: '["a"]' }
  expect(pathsOf(entered).slice(2, 5)).toEqual(['way.kind', 'way.iban', 'way.isFast'])
  const { inputs, json } = argumentsOf(parameters, entered)
  expect(json).toBe('{"id":"1001","way":{"kind":"bank","iban":"null"},"tags":["a"]}')
  expect(inputs.filter(({ isMissing }) => isMissing)).toEqual([])
  expect(findArgumentProblem(parameters, json)).toBeUndefined()
})

test('arguments in the text replace their inputs', () => {
  const { name, given } = parseCall(
    ' call m.pay id=7 cents=9007199254740993 way={"kind": "card", "last4": "1"} tag=x;',
  )!
  const { inputs, json } = argumentsOf(parameters, { id: 'other' }, given)
  expect([name, inputs.map(({ path }) => path)]).toEqual(['m.pay', ['limits.calls', 'tags']])
  expect(json).toBe('{"id":"7","cents":9007199254740993,"way":{"kind": "card", "last4": "1"},"tag":"x"}')
  expect(findArgumentProblem(parameters, json)).toBe('there is no parameter tag')
  expect(['call = 1;', 'call m.pay 7', 'call m'].map(parseCall)).toEqual([undefined, undefined, undefined])
})
