import { describe, expect, test } from 'vitest'
import { HistoryError, historyOf, parseHistory } from './history.ts'
import { does, HistoryBuilder } from './testing/history-builder.ts'

describe('a history', () => {
  test('is parsed from JSON lines in chronological order', () => {
    const text = [
      '{"process":0,"type":"invoke","time":1,"workload":"w","ops":[["r","x",null],["append","x",7]]}',
      '{"process":"p","type":"invoke","time":2,"program":"get $k;","parameters":{"k":"x"}}',
      '',
      '{"process":0,"type":"ok","time":3,"ops":[["r","x",[3]],["append","x",7]],"revision":9}',
      '{"process":"p","type":"info","time":4}',
      '{"type":"end","replicas":[{"node":"a","slot":1,"hash":"f"}],"reads":{"x":[3,7]}}',
    ].join('\n')
    expect(parseHistory(text)).toEqual({
      operations: [
        {
          index: 0,
          line: 1,
          process: 0,
          workload: 'w',
          invoked: 1,
          completed: 4,
          outcome: 'committed',
          ops: [
            ['r', 'x', [3]],
            ['append', 'x', 7],
          ],
          sees: true,
          program: null,
          answer: { revision: 9 },
        },
        {
          index: 1,
          line: 2,
          process: 'p',
          workload: null,
          invoked: 2,
          completed: Number.POSITIVE_INFINITY,
          outcome: 'unknown',
          ops: [],
          sees: false,
          program: { text: 'get $k;', parameters: { k: 'x' } },
          answer: {},
        },
      ],
      end: { type: 'end', replicas: [{ node: 'a', slot: 1, hash: 'f' }], reads: { x: [3, 7] } },
    })
  })

  test('distinguishes four outcomes, and treats an unfinished operation as unknown', () => {
    const ended = (status: 'committed' | 'aborted' | 'error') => ({ ...does(['w', 'x', 1]), answer: { status } })
    const story = new HistoryBuilder()
      .run(0, ended('committed'))
      .run(0, ended('aborted'))
      .run(0, ended('error'))
      .begin(0, does(['w', 'x', 1]))
      .fail(0)
      .begin(0, does(['w', 'x', 1]))
      .info(0)
      .begin(1, does(['w', 'x', 1]))
    const outcomes = story.history().operations.map(({ outcome }) => outcome)
    expect(outcomes).toEqual(['committed', 'aborted', 'refused', 'refused', 'unknown', 'unknown'])
  })

  const invoke = '{"process":0,"type":"invoke","ops":[["append","x",1]]}'
  const ok = '{"process":0,"type":"ok","ops":[["append","x",1]]}'
  test.each<[string, readonly string[], string]>([
    ['invalid JSON', [invoke, 'ok'], 'line 2 is not JSON'],
    ['a non-object', ['[]'], 'line 1 is not an object'],
    ['an unknown type', ['{"process":0,"type":"done"}'], 'line 1 has the type "done", not invoke'],
    ['an event without a process', ['{"type":"invoke"}'], 'line 1 has no process'],
    ['an invalid time', ['{"process":0,"type":"invoke","time":"noon"}'], 'line 1 has a time that is not a number'],
    ['invalid ops', ['{"process":0,"type":"invoke","ops":[["inc","x",1]]}'], 'line 1 has ops that are not'],
    ['an invalid program', ['{"process":0,"type":"invoke","program":1}'], 'line 1 has a program that is not a string'],
    ['invalid parameters', ['{"process":0,"type":"invoke","parameters":[]}'], 'line 1 has parameters that are not'],
    ['an invalid status', [invoke, '{"process":0,"type":"ok","status":"x"}'], 'line 2 has the status "x"'],
    ['an invalid revision', [invoke, '{"process":0,"type":"ok","revision":1.5}'], 'line 2 has a revision that is not'],
    ['invalid replicas', ['{"type":"end","replicas":[1]}'], 'line 1 has replicas that are not a list'],
    ['an ok without an invoke', [ok], 'line 1 completes an operation that process 0 has not invoked'],
    ['two completions', [invoke, ok, ok], 'line 3 completes an operation that process 0 has not invoked'],
    ['two open operations', [invoke, invoke], 'line 2 invokes while an operation of process 0 is open'],
    ['a process after info', [invoke, '{"process":0,"type":"info"}', invoke], 'line 3 uses process 0 again'],
    ['mismatched ops', [invoke, '{"process":0,"type":"ok","ops":[["append","x",2]]}'], 'line 2 completes other ops'],
    ['a duplicate element', [invoke, ok, invoke], 'line 3 appends 1 to "x" a second time'],
    ['a key of two kinds', [invoke, ok, '{"process":0,"type":"invoke","ops":[["w","x",1]]}'], 'line 3 uses "x" as a'],
    ['an event after the end', [invoke, ok, '{"type":"end"}', ok], 'line 4 follows the end'],
  ])('is rejected with a line number if it contains %s', (_name, lines, sentence) => {
    expect(() => parseHistory(lines.join('\n'))).toThrow(HistoryError)
    expect(() => parseHistory(lines.join('\n'))).toThrow(sentence)
  })

  test('can also be built from event objects', () => {
    const { events } = new HistoryBuilder().run(0, does(['w', 'x', 1], ['r', 'x', 1], ['cas', 'x', [1, 2], true]))
    expect(historyOf(events)).toEqual(parseHistory(events.map((event) => JSON.stringify(event)).join('\n')))
  })
})
