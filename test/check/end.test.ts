import { describe, expect, test } from 'vitest'
import { judgeEnd } from './end.ts'
import { does, HistoryBuilder } from './testing/history-builder.ts'

function anomalies(story: HistoryBuilder): readonly string[] {
  const { operations, end } = story.history()
  if (end === null) throw new Error('the story has no end')
  return judgeEnd(operations, end).findings.map(({ anomaly }) => anomaly)
}

describe('the final state checker', () => {
  test('requires replicas to be equal only if they are at the same slot', () => {
    const story = (slot: number, hash: string) =>
      new HistoryBuilder().end({
        replicas: [
          { node: 'a', slot: 4, hash: 'f1' },
          { node: 'b', slot, hash },
        ],
      })
    expect(anomalies(story(4, 'f1'))).toEqual([])
    expect(anomalies(story(3, 'f2'))).toEqual([])
    expect(anomalies(story(4, 'f2'))).toEqual(['replicas-differ'])
  })

  test('requires every acknowledged append to be present exactly once', () => {
    const story = (...x: readonly number[]) =>
      new HistoryBuilder().run(0, does(['append', 'x', 1])).end({ reads: { x } })
    expect(anomalies(story(1))).toEqual([])
    expect(anomalies(story())).toEqual(['lost-append'])
    expect(anomalies(story(1, 1))).toEqual(['duplicate-append'])
    expect(anomalies(story(1, 2))).toEqual(['garbage-read'])
  })

  test('requires rejected and aborted appends to be absent', () => {
    const append = does(['append', 'x', 1])
    const refused = (...x: readonly number[]) => new HistoryBuilder().begin(0, append).fail(0).end({ reads: { x } })
    const aborted = (...x: readonly number[]) =>
      new HistoryBuilder().run(0, { ...append, answer: { status: 'aborted' } }).end({ reads: { x } })
    for (const story of [refused, aborted]) {
      expect(anomalies(story())).toEqual([])
      expect(anomalies(story(1))).toEqual(['G1a'])
    }
  })

  test('requires an operation with an unknown outcome to be applied atomically and at most once', () => {
    const story = (x: readonly number[], y: readonly number[]) =>
      new HistoryBuilder()
        .begin(0, does(['append', 'x', 1], ['append', 'y', 2]))
        .info(0)
        .end({ reads: { x, y } })
    expect(anomalies(story([], []))).toEqual([])
    expect(anomalies(story([1], [2]))).toEqual([])
    expect(anomalies(story([1, 1], [2]))).toEqual(['duplicate-append'])
    expect(anomalies(story([1], []))).toEqual(['torn-write'])
  })

  test('skips lists that were not read at the end', () => {
    expect(anomalies(new HistoryBuilder().run(0, does(['append', 'x', 1])).end({ reads: {} }))).toEqual([])
  })
})
