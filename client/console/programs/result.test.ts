import { expect, test } from 'vitest'
import { parseResult, parseScanPairs } from './result.ts'

test('preserves values exactly as the node sent them', () => {
  const json = '{"status":"committed","revision":7,"reads":{"b":9223372036854775807,"1":1.0},"value":{"a":[1]}}'
  const result = parseResult(json)
  expect(result).toMatchObject({ hasCommitted: true, revision: '7', value: '{"a":[1]}', isComplete: true })
  expect([...result.reads]).toEqual([
    ['b', '9223372036854775807'],
    ['1', '1.0'],
  ])
})

test('parses an abort without a revision, and an incomplete result without values', () => {
  expect(parseResult('{"status":"aborted","value":"no","reads":{}}')).toMatchObject({
    hasCommitted: false,
    value: '"no"',
  })
  const late = '{"status":"committed","revision":7,"reads":{},"value":null,"complete":false}'
  expect(parseResult(late)).toMatchObject({ hasCommitted: true, isComplete: false })
})

test('distinguishes scan results from other lists', () => {
  expect(parseScanPairs('[["a",1.0],["b",{"c":2}]]')).toEqual([
    ['a', '1.0'],
    ['b', '{"c":2}'],
  ])
  for (const json of ['[]', '{"a":1}', '[["a",1],2]', '[["a",1,2]]', '[[1,2]]'])
    expect(parseScanPairs(json), json).toBeUndefined()
})
