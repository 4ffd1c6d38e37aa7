import { describe, expect, test } from 'vitest'
import { compile } from '../../../lang/index.ts'
import type { Json } from '../json.ts'
import { HistoryBuilder, type OperationSpec } from '../testing/history-builder.ts'
import type { Programs } from './entries.ts'
import { judgeReplay } from './replay.ts'

type Reads = Readonly<Record<string, Json>>

function runs(
  program: string,
  revision: number,
  reads: Reads = {},
  parameters: Readonly<Record<string, Json>> = {},
): OperationSpec {
  return { program, parameters, answer: { status: 'committed', revision, reads, value: null } }
}

/** Returns an operation whose program appends `token` to the string stored at `key`. */
function adds(key: string, token: string, revision: number, before?: string): OperationSpec {
  return runs(`put "${key}" get "${key}" + "${token}";`, revision, before === undefined ? {} : { [key]: before })
}

function judge(story: HistoryBuilder) {
  return judgeReplay(story.history().operations)
}

function anomalies(story: HistoryBuilder): readonly string[] {
  return judge(story).findings.map(({ anomaly }) => anomaly)
}

describe('committed programs', () => {
  test('may have deleted a key that they did not read', () => {
    const removes = 'put "x" get "nothing";'
    const story = (revision: number) =>
      new HistoryBuilder().run(0, runs('put "x" "a";', 1)).run(0, runs(removes, revision)).run(0, runs(removes, 2))
    expect(anomalies(story(2))).toEqual([])
    // Deleting `x` counts as a write, so the second program cannot share revision 1 with the first.
    expect(anomalies(story(1))).toEqual(['replay-mismatch'])
  })

  test('must reproduce the results that their clients received', () => {
    const story = (seen: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .run(0, adds('x', 'b', 2, 'a'))
        .run(1, runs('get "x";', 2, { x: seen }))
    expect(anomalies(story('ab'))).toEqual([])
    expect(judge(story('ba'))).toMatchObject({
      valid: false,
      findings: [
        {
          anomaly: 'replay-mismatch',
          message: 'line 5, replayed at revision 2, reads "ab" from "x", not "ba"',
          lines: [5],
        },
      ],
    })
  })

  test('may complete out of revision order', () => {
    const first = adds('x', 'a', 1)
    const second = adds('x', 'b', 2, 'a')
    expect(anomalies(new HistoryBuilder().begin(0, second).begin(1, first).ok(0).ok(1))).toEqual([])
  })

  test('read at exactly their revision', () => {
    const story = (revision: number) =>
      new HistoryBuilder()
        .begin(0, runs('get "x";', revision, { x: 'a' }))
        .run(1, adds('x', 'a', 1))
        .run(1, adds('x', 'b', 2, 'a'))
        .ok(0)
    expect(anomalies(story(1))).toEqual([])
    expect(anomalies(story(2))).toEqual(['replay-mismatch'])
  })

  test('share a revision only if their conditional write did not happen', () => {
    const swap = 'if get "x" == "b" { put "x" "c"; }'
    expect(anomalies(new HistoryBuilder().run(0, adds('x', 'a', 1)).run(1, runs(swap, 1, { x: 'a' })))).toEqual([])
    expect(anomalies(new HistoryBuilder().run(0, adds('x', 'b', 1)).run(1, runs(swap, 1, { x: 'b' })))).toEqual([
      'duplicate-revision',
    ])
    expect(anomalies(new HistoryBuilder().run(0, adds('x', 'b', 1)).run(1, runs(swap, 2, { x: 'b' })))).toEqual([])
  })

  test('must have distinct revisions if they wrote', () => {
    const story = (revision: number) => new HistoryBuilder().together(adds('x', 'a', 1), adds('y', 'a', revision))
    expect(anomalies(story(1))).toEqual(['duplicate-revision'])
    expect(anomalies(story(2))).toEqual([])
  })

  test('must reproduce the type of a reported value as well as its contents', () => {
    const story = (parameter: Json, seen: Json) =>
      new HistoryBuilder().run(0, runs('put "x" $v;', 1, {}, { v: parameter })).run(0, runs('get "x";', 1, { x: seen }))
    for (const value of [7, 1.5, true, 'a', [1, ['b']], { a: 1, b: [2] }, { $int: '9007199254740993' }]) {
      expect(anomalies(story(value, value))).toEqual([])
    }
    expect(anomalies(story({ $float: 4 }, { $float: 4 }))).toEqual([])
    expect(anomalies(story({ $bytes: 'AAE=' }, { $bytes: 'AAE=' }))).toEqual([])
    for (const [value, other] of [
      [7, '7'],
      [1, true],
      [[1], [1, 2]],
      [{ a: 1 }, { b: 1 }],
      [{ $bytes: 'AAE=' }, { $bytes: 'AAI=' }],
    ] satisfies [Json, Json][]) {
      expect(anomalies(story(value, other))).toEqual(['replay-mismatch'])
    }
  })

  test('are replayed even if their reads and result were not recorded', () => {
    const lost: OperationSpec = { program: 'put "x" get "x" + "b";', answer: { revision: 2 } }
    const story = (seen: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .run(0, lost)
        .run(1, adds('x', 'c', 3, seen))
    expect(anomalies(story('ab'))).toEqual([])
    expect(anomalies(story('a'))).toEqual(['replay-mismatch'])
  })

  test('leave the replay undecided if their own revision determines whether they write', () => {
    const asks = runs('put "x" 0; put "x" revision "x"; if get "x" == 2 { delete "x"; }', 1)
    const story = (seen: number, reads: Json) =>
      new HistoryBuilder().run(0, asks).run(0, runs('get "x";', seen, reads === null ? {} : { x: reads }))
    expect(anomalies(story(1, 1))).toEqual([])
    // A missing `x` is not necessarily an anomaly. If an unrecorded transaction took revision 1, the program would
    // create `x` at revision 2 and then delete it. The two changes would cancel out, so the program would commit
    // nothing and still report revision 1.
    expect(anomalies(story(1, null))).toEqual(['undecided'])
  })

  test('leave the replay undecided if they have no revision', () => {
    const story = new HistoryBuilder().run(0, { program: 'put "x" "a";', answer: { reads: {} } })
    expect(judge(story)).toMatchObject({ valid: 'unknown', findings: [{ anomaly: 'undecided' }] })
  })

  test('are reported if they fail on replay or do not compile', () => {
    expect(anomalies(new HistoryBuilder().run(0, runs('if get "x" { put "y" "a"; }', 1)))).toEqual(['replay-mismatch'])
    expect(anomalies(new HistoryBuilder().run(0, runs('nonsense', 1)))).toEqual(['undecided'])
  })
})

describe('real-time order', () => {
  test('a write must have a higher revision than any operation that completed before it began', () => {
    const story = (first: number, second: number) =>
      new HistoryBuilder().run(0, adds('x', 'a', first)).run(1, adds('y', 'a', second))
    expect(anomalies(story(1, 2))).toEqual([])
    expect(anomalies(story(2, 1))).toEqual(['revision-order'])
    expect(anomalies(new HistoryBuilder().together(adds('x', 'a', 2), adds('y', 'a', 1)))).toEqual([])
  })

  test('a read must see every write that completed before it began', () => {
    const story = (revision: number, reads: Reads) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .run(0, adds('x', 'b', 2, 'a'))
        .run(1, runs('get "x";', revision, reads))
    expect(anomalies(story(1, { x: 'a' }))).toEqual(['revision-order'])
    expect(anomalies(story(2, { x: 'ab' }))).toEqual([])
  })

  test('a read must not see a write that began after the read completed', () => {
    const story = new HistoryBuilder().run(1, runs('get "x";', 1, { x: 'a' })).run(0, adds('x', 'a', 1))
    expect(anomalies(story)).toEqual(['revision-order'])
  })

  test('revisions of operations without programs are compared too', () => {
    const append = (revision: number): OperationSpec => ({ ops: [['append', 'x', revision]], answer: { revision } })
    expect(anomalies(new HistoryBuilder().run(0, append(1)).run(0, append(2)))).toEqual([])
    expect(anomalies(new HistoryBuilder().run(0, append(2)).run(0, append(1)))).toEqual(['revision-order'])
    const same = (element: number): OperationSpec => ({ ops: [['append', 'x', element]], answer: { revision: 1 } })
    expect(anomalies(new HistoryBuilder().together(same(1), same(2)))).toEqual(['duplicate-revision'])
  })
})

describe('programs with an unknown outcome', () => {
  const unknown = (key: string, token: string) => ({ program: `put "${key}" get "${key}" + "${token}";` })

  test('are inserted at an unused revision if that explains a reported result', () => {
    const story = (free: boolean, seen: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .begin(1, unknown('x', 'u'))
        .info(1)
        .run(0, adds('x', 'b', free ? 3 : 2, seen))
    expect(anomalies(story(true, 'au'))).toEqual([])
    expect(anomalies(story(true, 'a'))).toEqual([])
    expect(anomalies(story(false, 'a'))).toEqual([])
    expect(anomalies(story(false, 'au'))).toEqual(['replay-mismatch'])
    expect(anomalies(story(true, 'ua'))).toEqual(['replay-mismatch'])
    expect(anomalies(story(true, 'auu'))).toEqual(['replay-mismatch'])
  })

  test('must commit after every revision that was reported before they began', () => {
    const story = (isLate: boolean) => {
      const builder = new HistoryBuilder()
      if (!isLate) builder.begin(1, unknown('x', 'u')).info(1)
      builder.begin(0, adds('x', 'b', 3, 'u')).run(2, adds('y', 'a', 2))
      if (isLate) builder.begin(1, unknown('x', 'u')).info(1)
      return builder.ok(0)
    }
    expect(anomalies(story(false))).toEqual([])
    expect(anomalies(story(true))).toEqual(['replay-mismatch'])
  })

  test('are inserted in whichever order explains the reported results', () => {
    const tokens = ['p', 'q', 'r', 's', 't', 'u', 'v', 'w']
    const story = (seen: string) => {
      const builder = new HistoryBuilder().run(0, adds('x', 'a', 1))
      for (const [index, token] of tokens.entries()) builder.begin(index + 1, unknown('x', token)).info(index + 1)
      return builder.run(0, adds('x', 'b', 20, seen))
    }
    for (const seen of ['apqrstuvw', 'awvutsrqp', 'aqsw', 'a']) expect(anomalies(story(seen))).toEqual([])
  })

  test('do not hide a mismatch that no order can explain', () => {
    const builder = new HistoryBuilder().run(0, adds('x', 'a', 1))
    for (const [index, token] of ['p', 'q', 'r', 's', 't'].entries())
      builder.begin(index + 1, unknown('x', token)).info(index + 1)
    expect(anomalies(builder.run(0, adds('x', 'b', 20, 'apqz')))).toEqual(['replay-mismatch'])
  })

  test('are inserted at most once, and moved if they cause a mismatch', () => {
    // The client never learns this program's outcome, but the final read of `x` proves that the program ran. The
    // checker must work out when the program ran, based on the value of `y` that was read at revision 4.
    const both = { program: 'put "x" get "x" + "u"; put "y" get "y" + "u";' }
    const story = (y: Reads) =>
      new HistoryBuilder()
        .begin(1, both)
        .info(1)
        .run(0, adds('z', 'a', 2))
        .run(0, runs('put "y" get "y" + "b";', 4, y))
        .run(0, adds('z', 'b', 6, 'a'))
        .run(0, runs('get "x";', 6, { x: 'u' }))
    expect(anomalies(story({}))).toEqual([])
    expect(anomalies(story({ y: 'u' }))).toEqual([])
    expect(anomalies(story({ y: 'uu' }))).toEqual(['replay-mismatch'])
  })

  test("may depend on each other's writes", () => {
    const first = { program: 'put "x" "go";' }
    const second = { program: 'if get "x" == "go" { put "y" "done"; }' }
    const story = (...programs: readonly OperationSpec[]) => {
      const builder = new HistoryBuilder()
      for (const [index, program] of programs.entries()) builder.begin(index + 1, program).info(index + 1)
      return builder.run(0, adds('z', 'a', 3)).run(0, runs('get "y";', 3, { y: 'done' }))
    }
    expect(anomalies(story(second, first))).toEqual([])
    expect(anomalies(story(second))).toEqual(['replay-mismatch'])
  })

  test('do not hide an unrelated mismatch, no matter how many there are', () => {
    const builder = new HistoryBuilder()
    for (let index = 1; index <= 40; index += 1) builder.begin(index, unknown(`k${index % 4}`, `u${index}`)).info(index)
    builder.run(0, adds('x', 'a', 50)).run(0, runs('get "k1";', 50, { k1: 'u1u5u9' }))
    builder.run(0, runs('get "k2";', 50, { k2: 'u2u6u10' })).run(0, adds('x', 'b', 90, 'WRONG'))
    expect(anomalies(builder)).toEqual(['replay-mismatch'])
  })

  test('leave the replay undecided if the search exceeds its limit', () => {
    const builder = new HistoryBuilder()
    for (let index = 1; index <= 30; index += 1) builder.begin(index, unknown('x', `u${index}`)).info(index)
    builder.run(0, runs('get "x";', 50, { x: 'WRONG' }))
    const { valid, findings } = judgeReplay(builder.history().operations, { runsMax: 500 })
    expect({ valid, anomaly: findings[0]?.anomaly }).toEqual({ valid: 'unknown', anomaly: 'undecided' })
  })

  test('may have written anything if they use randomness', () => {
    const programs: Programs = { compile: (text) => compile(text.replace('uuid()', '"random"')) }
    const story = (text: string) =>
      new HistoryBuilder()
        .begin(1, { program: text })
        .info(1)
        .run(0, adds('z', 'a', 2))
        .run(0, runs('get "x";', 2, { x: '4f2e' }))
    const judged = (text: string) => judgeReplay(story(text).history().operations, { programs }).valid
    expect(judged('put "x" uuid();')).toBe('unknown')
    expect(judged('put "x" "random";')).toBe(false)
  })

  test('are tried for any mismatch if they compute their keys', () => {
    const computed = { program: 'k = "x" + "y"; put k "u";' }
    const story = (key: string) =>
      new HistoryBuilder()
        .begin(1, computed)
        .info(1)
        .run(0, adds('z', 'a', 2))
        .run(0, runs(`get "${key}";`, 2, { [key]: 'u' }))
    expect(anomalies(story('xy'))).toEqual([])
    expect(anomalies(story('x'))).toEqual(['replay-mismatch'])
  })
})

describe('rejected and aborted programs', () => {
  test('have no effect', () => {
    const story = (seen: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .begin(1, { program: 'put "x" get "x" + "f";' })
        .fail(1)
        .run(0, adds('x', 'b', 3, seen))
    expect(anomalies(story('a'))).toEqual([])
    expect(anomalies(story('af'))).toEqual(['replay-mismatch'])
  })
})

/** A test compiler that adds an `ABORT` keyword to the language. A program that starts with `ABORT` always aborts. */
const ABORTING: Programs = {
  compile(text) {
    const program = compile(text.replace('ABORT', ''))
    if (!text.startsWith('ABORT')) return program
    const { shapeKey, canWrite, usesExpiry, parameters } = program
    return {
      text,
      shapeKey,
      canWrite,
      usesExpiry,
      parameters,
      notes: [],
      knownKeys: (given) => program.knownKeys(given),
      checkNames: (given) => program.checkNames(given),
      checkArguments: (given) => program.checkArguments(given),
      run: (view, given) => ({ ...program.run(view, given), status: 'aborted', writes: new Map() }),
      tryRun(view, given) {
        return { result: this.run(view, given), report: undefined }
      },
    }
  },
}

describe('aborted programs', () => {
  const aborts = (seen: string): OperationSpec => ({
    program: 'ABORT get "x";',
    answer: { status: 'aborted', reads: { x: seen }, value: null },
  })
  const anomaliesOf = (story: HistoryBuilder) =>
    judgeReplay(story.history().operations, { programs: ABORTING }).findings.map(({ anomaly }) => anomaly)

  test('must have seen a state that existed while they were running', () => {
    const story = (seen: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .run(0, adds('x', 'b', 2, 'a'))
        .begin(1, aborts(seen))
        .run(0, adds('x', 'c', 3, 'ab'))
        .ok(1)
        .run(0, adds('x', 'd', 4, 'abc'))
    expect(anomaliesOf(story('ab'))).toEqual([])
    expect(anomaliesOf(story('abc'))).toEqual([])
    expect(anomaliesOf(story('a'))).toEqual(['replay-mismatch'])
    expect(anomaliesOf(story('abcd'))).toEqual(['replay-mismatch'])
  })

  test('are undecided if they may have seen a write with an unknown outcome', () => {
    const story = (key: string) =>
      new HistoryBuilder()
        .run(0, adds('x', 'a', 1))
        .begin(1, { program: `put "${key}" get "${key}" + "u";` })
        .info(1)
        .run(2, aborts('au'))
    expect(anomaliesOf(story('x'))).toEqual(['undecided'])
    expect(anomaliesOf(story('y'))).toEqual(['replay-mismatch'])
  })
})
