import { describe, expect, test } from 'vitest'
import type { Json } from '../json.ts'
import { HistoryBuilder, type OperationSpec } from '../testing/history-builder.ts'
import { judgeReplay } from './replay.ts'
import { State } from './state.ts'

function committed(
  program: string,
  revision: number,
  value: Json = null,
  reads: Readonly<Record<string, Json>> = {},
): OperationSpec {
  return { program, answer: { status: 'committed', revision, reads, value } }
}

const anomalies = (story: HistoryBuilder) =>
  judgeReplay(story.history().operations).findings.map(({ anomaly }) => anomaly)

describe('a replayed scan', () => {
  const join = (key: string, revision: number, before: number) =>
    committed(`n = len(scan "k"); put "${key}" n; return n;`, revision, before)

  test('sees exactly the keys that earlier transactions wrote', () => {
    const story = (seen: number) =>
      new HistoryBuilder()
        .run(0, join('k1', 1, 0))
        .run(0, join('k2', 2, 1))
        .run(0, join('k3', 3, seen))
    expect(anomalies(story(2))).toEqual([])
    // Two keys exist, so a scan that counts three has seen a phantom key, and a scan that counts one has missed a key.
    expect(anomalies(story(3))).toEqual(['replay-mismatch'])
    expect(anomalies(story(1))).toEqual(['replay-mismatch'])
  })

  test('omits deleted keys, and returns the rest in code point order', () => {
    const story = (...keys: readonly string[]) =>
      new HistoryBuilder()
        .run(0, committed('put "k😀" 1; put "k\uffff" 2; put "k" 3;', 1))
        .run(0, committed('delete "k";', 2))
        .run(0, committed('l = []; for key, v in scan "k" { l = append(l, key); } return l;', 2, [...keys]))
    expect(anomalies(story('k\uffff', 'k😀'))).toEqual([])
    expect(anomalies(story('k😀', 'k\uffff'))).toEqual(['replay-mismatch'])
    expect(anomalies(story('k', 'k\uffff', 'k😀'))).toEqual(['replay-mismatch'])
  })
})

describe('versions and revisions', () => {
  test('match the transactions that wrote the key', () => {
    const story = (version: number, revision: number) =>
      new HistoryBuilder()
        .run(0, committed('put "k" 1;', 3))
        .run(0, committed('put "k" 2; put "seen" revision "k";', 7))
        .run(0, committed('return [version "k", revision "k", get "seen"];', 7, [version, revision, 7], { seen: 7 }))
    expect(anomalies(story(1, 7))).toEqual([])
    expect(anomalies(story(0, 7))).toEqual(['replay-mismatch'])
    expect(anomalies(story(1, 3))).toEqual(['replay-mismatch'])
  })

  test('a mismatch is undecided if it depends on the revision of an unknown-outcome program', () => {
    const story = (asked: string, value: Json) =>
      new HistoryBuilder()
        .begin(1, { program: 'put "k" "u";' })
        .info(1)
        .run(0, committed(`if get "k" == "u" { return ${asked}; }`, 5, value, { k: 'u' }))
        .run(0, committed('put "z" 1;', 9))
    expect(anomalies(story('revision "k"', 2))).toEqual(['undecided'])
    expect(anomalies(story('version "k"', 0))).toEqual([])
    expect(anomalies(story('version "k"', 1))).toEqual(['replay-mismatch'])
  })
})

test('rolling a state back restores its earlier contents', () => {
  const state = new State()
  const written = (value: string | null) => ({ value, version: 0 })
  state.apply(
    new Map([
      ['b', written('1')],
      ['a', written('2')],
    ]),
    1,
  )
  const { moment } = state
  state.apply(
    new Map([
      ['a', written(null)],
      ['c', written('3')],
    ]),
    2,
  )
  const keys = () => state.scan('', '').map(([key, { value }]) => [key, value])
  expect(keys()).toEqual([
    ['a', null],
    ['b', '1'],
    ['c', '3'],
  ])
  expect(state.scan('', 'a\0').map(([key]) => key)).toEqual(['b', 'c'])
  state.rollBackTo(moment)
  expect(keys()).toEqual([
    ['a', '2'],
    ['b', '1'],
  ])
})
