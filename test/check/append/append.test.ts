import { describe, expect, test } from 'vitest'
import { does, HistoryBuilder } from '../testing/history-builder.ts'
import { checkAppends } from './append.ts'

function judge(story: HistoryBuilder) {
  return checkAppends(story.history().operations)
}

/** The names of the anomalies found, without duplicates. */
function anomalies(story: HistoryBuilder): readonly string[] {
  return [...new Set(judge(story).findings.map(({ anomaly }) => anomaly))]
}

describe('cycles', () => {
  test('G0: two transactions that overwrite each other', () => {
    const writes = [does(['append', 'x', 1], ['append', 'y', 1]), does(['append', 'x', 2], ['append', 'y', 2])]
    const bad = new HistoryBuilder().together(...writes).run(2, does(['r', 'x', [1, 2]], ['r', 'y', [2, 1]]))
    expect(anomalies(bad)).toEqual(['G0'])
    const good = new HistoryBuilder().together(...writes).run(2, does(['r', 'x', [1, 2]], ['r', 'y', [1, 2]]))
    expect(anomalies(good)).toEqual([])
  })

  test('G1c: two transactions that read what the other wrote', () => {
    const first = does(['append', 'x', 1], ['r', 'y', [1]])
    expect(anomalies(new HistoryBuilder().together(first, does(['append', 'y', 1], ['r', 'x', [1]])))).toEqual(['G1c'])
    expect(anomalies(new HistoryBuilder().together(first, does(['append', 'y', 1], ['r', 'x', []])))).toEqual([])
  })

  test('G-single: a read that sees one of two writes of a transaction', () => {
    const write = does(['append', 'x', 1], ['append', 'y', 1])
    const seeAll = does(['r', 'x', [1]], ['r', 'y', [1]])
    const skewed = new HistoryBuilder().together(write, does(['r', 'x', []], ['r', 'y', [1]]), seeAll)
    expect(anomalies(skewed)).toEqual(['G-single'])
    expect(anomalies(new HistoryBuilder().together(write, does(['r', 'x', []], ['r', 'y', []]), seeAll))).toEqual([])
  })

  test('G-single: a lost update, where two transactions both read an empty list and append to it', () => {
    const both = [does(['r', 'x', []], ['append', 'x', 1]), does(['r', 'x', []], ['append', 'x', 2])]
    const updated = [does(['r', 'x', []], ['append', 'x', 1]), does(['r', 'x', [1]], ['append', 'x', 2])]
    expect(anomalies(new HistoryBuilder().together(...both).run(3, does(['r', 'x', [1, 2]])))).toEqual(['G-single'])
    expect(anomalies(new HistoryBuilder().together(...updated).run(3, does(['r', 'x', [1, 2]])))).toEqual([])
  })

  test('G2: write skew, even if the writes are never read', () => {
    const skew = [does(['r', 'x', []], ['append', 'y', 1]), does(['r', 'y', []], ['append', 'x', 1])]
    expect(anomalies(new HistoryBuilder().together(...skew))).toEqual(['G2'])
    expect(anomalies(new HistoryBuilder().together(...skew).run(2, does(['r', 'x', [1]], ['r', 'y', [1]])))).toEqual([
      'G2',
    ])
    const serial = [does(['r', 'x', []], ['append', 'y', 1]), does(['r', 'y', [1]], ['append', 'x', 1])]
    expect(anomalies(new HistoryBuilder().together(...serial))).toEqual([])
  })

  test('G2: two unobserved updates to one key that both read an empty list', () => {
    const update = (element: number) => does(['r', 'x', []], ['append', 'x', element])
    expect(anomalies(new HistoryBuilder().together(update(1), update(2)))).toEqual(['G2'])
    expect(anomalies(new HistoryBuilder().together(update(1), does(['r', 'x', []])))).toEqual([])
  })

  test('G0-realtime: a later append precedes an earlier one in the list', () => {
    const one = does(['append', 'x', 1])
    const two = does(['append', 'x', 2])
    const read = does(['r', 'x', [2, 1]])
    expect(anomalies(new HistoryBuilder().run(0, one).run(1, two).run(2, read))).toEqual(['G0-realtime'])
    expect(anomalies(new HistoryBuilder().together(one, two).run(2, read))).toEqual([])
  })

  test('G1c-realtime: a read that sees a future append', () => {
    const read = does(['r', 'x', [1]])
    const append = does(['append', 'x', 1])
    expect(anomalies(new HistoryBuilder().run(0, read).run(1, append))).toEqual(['G1c-realtime'])
    expect(anomalies(new HistoryBuilder().together(read, append))).toEqual([])
  })

  test('G-single-realtime: a stale read', () => {
    const append = does(['append', 'x', 1])
    const late = does(['r', 'x', [1]])
    expect(
      anomalies(
        new HistoryBuilder()
          .run(0, append)
          .run(1, does(['r', 'x', []]))
          .run(2, late),
      ),
    ).toEqual(['G-single-realtime'])
    expect(anomalies(new HistoryBuilder().together(append, does(['r', 'x', []])).run(2, late))).toEqual([])
  })

  test('G2: two readers that see two appends in different orders', () => {
    const reads = (x: readonly number[], y: readonly number[]) => does(['r', 'x', x], ['r', 'y', y])
    const story = (second: ReturnType<typeof does>) =>
      new HistoryBuilder()
        .begin(0, does(['append', 'x', 1]))
        .begin(1, does(['append', 'y', 1]))
        .run(2, reads([1], []))
        .run(3, second)
        .ok(0)
        .ok(1)
        .run(4, reads([1], [1]))
    expect(anomalies(story(reads([], [1])))).toEqual(['G2'])
    expect(anomalies(story(reads([1], [1])))).toEqual([])
  })

  test('G2-realtime: two stale reads that are valid separately but not together', () => {
    const story = (isLate: boolean) => {
      const overlapping = new HistoryBuilder()
        .begin(0, does(['append', 'x', 1], ['r', 'z', []]))
        .begin(1, does(['append', 'z', 1]))
        .begin(2, does(['r', 'x', []]))
      // If `isLate` is true, the read of x begins after the append to z has completed. Otherwise the two overlap.
      if (!isLate)
        return overlapping
          .ok(2)
          .ok(0)
          .ok(1)
          .run(3, does(['r', 'x', [1]], ['r', 'z', [1]]))
      const other = new HistoryBuilder()
        .begin(0, does(['append', 'x', 1], ['r', 'z', []]))
        .run(1, does(['append', 'z', 1]))
      return other
        .run(2, does(['r', 'x', []]))
        .ok(0)
        .run(3, does(['r', 'x', [1]], ['r', 'z', [1]]))
    }
    expect(anomalies(story(true))).toEqual(['G2-realtime'])
    expect(anomalies(story(false))).toEqual([])
  })

  test('a cycle report lists the operations and explains each dependency', () => {
    const append = does(['append', 'x', 1])
    const story = new HistoryBuilder()
      .run(0, append)
      .run(1, does(['r', 'x', []]))
      .run(2, does(['r', 'x', [1]]))
    expect(judge(story)).toMatchObject({
      valid: false,
      findings: [
        {
          anomaly: 'G-single-realtime',
          message:
            'these operations have no valid order: line 3 read "x" without what line 1 appended, ' +
            'line 3 began after line 1 had ended',
          cycle: [
            { from: 3, to: 1, kind: 'rw', key: 'x' },
            { from: 1, to: 3, kind: 'realtime', key: null },
          ],
        },
      ],
    })
  })
})

describe('single reads', () => {
  test('G1a and dirty-update: a rejected append is read, and another append follows it', () => {
    const story = (read: readonly number[]) =>
      new HistoryBuilder()
        .begin(0, does(['append', 'x', 1]))
        .fail(0)
        .run(1, does(['append', 'x', 2]))
        .run(2, does(['r', 'x', read]))
    expect(anomalies(story([1, 2]))).toEqual(['G1a', 'dirty-update'])
    expect(anomalies(story([2, 1]))).toEqual(['G1a'])
    expect(anomalies(story([2]))).toEqual([])
  })

  test('an aborted operation must have no effect', () => {
    const aborted = { ...does(['append', 'x', 1]), answer: { status: 'aborted' } } as const
    expect(anomalies(new HistoryBuilder().run(0, aborted).run(1, does(['r', 'x', [1]])))).toEqual(['G1a'])
    expect(anomalies(new HistoryBuilder().run(0, aborted).run(1, does(['r', 'x', []])))).toEqual([])
  })

  test('G1b: a read between two appends of one operation', () => {
    const append = does(['append', 'x', 1], ['append', 'x', 2])
    expect(anomalies(new HistoryBuilder().together(append, does(['r', 'x', [1]])))).toContain('G1b')
    expect(anomalies(new HistoryBuilder().together(append, does(['r', 'x', [1, 2]])))).toEqual([])
    const own = does(['append', 'x', 1], ['r', 'x', [1]], ['append', 'x', 2])
    expect(anomalies(new HistoryBuilder().run(0, own).run(1, does(['r', 'x', [1, 2]])))).toEqual([])
  })

  test("torn-write: a list contains only some of an operation's appends", () => {
    const append = does(['append', 'x', 1], ['append', 'x', 2])
    const story = (...elements: readonly number[]) =>
      new HistoryBuilder()
        .begin(0, append)
        .info(0)
        .begin(1, does(['append', 'x', 3]))
        .run(2, does(['r', 'x', elements]))
        .ok(1)
    expect(anomalies(story(2, 3))).toEqual(['torn-write', 'G0'])
    expect(anomalies(story(1, 2, 3))).toEqual([])
    expect(anomalies(story(3, 1, 2))).toEqual([])
    expect(anomalies(story(3))).toEqual([])
    expect(anomalies(story(1, 3, 2))).toContain('torn-write')
    expect(anomalies(story(1, 3))).toEqual(['G0'])
  })

  test('duplicate-append: an element appears twice', () => {
    const story = (read: readonly number[]) =>
      new HistoryBuilder().together(does(['append', 'x', 1]), does(['append', 'x', 2])).run(2, does(['r', 'x', read]))
    expect(anomalies(story([1, 2, 1]))).toEqual(['duplicate-append'])
    expect(anomalies(story([1, 2]))).toEqual([])
  })

  test('lost-append: an acknowledged append is missing from a later read', () => {
    const append = does(['append', 'x', 1])
    const read = does(['r', 'x', []])
    expect(anomalies(new HistoryBuilder().run(0, append).run(1, read))).toEqual(['lost-append'])
    expect(anomalies(new HistoryBuilder().together(append, read))).toEqual([])
    expect(anomalies(new HistoryBuilder().begin(0, append).info(0).run(1, read))).toEqual([])
  })

  test('garbage-read: a read returns an element that was never appended', () => {
    expect(anomalies(new HistoryBuilder().run(0, does(['r', 'x', [9]])))).toEqual(['garbage-read'])
    expect(anomalies(new HistoryBuilder().together(does(['append', 'x', 9]), does(['r', 'x', [9]])))).toEqual([])
  })

  test('incompatible-order: two reads that contradict each other', () => {
    const appends = [does(['append', 'x', 1]), does(['append', 'x', 2]), does(['append', 'x', 3])]
    const read = (...elements: readonly number[]) => does(['r', 'x', elements])
    const bad = new HistoryBuilder().together(...appends, read(1), read(2), read(1, 2, 3))
    expect(anomalies(bad)).toEqual(['incompatible-order'])
    expect(anomalies(new HistoryBuilder().together(...appends, read(1), read(1, 2), read(1, 2, 3)))).toEqual([])
  })

  test('internal: a transaction misses its own append, or its repeated reads differ', () => {
    const append = does(['append', 'x', 1])
    const good = does(['r', 'x', [1]], ['append', 'x', 2], ['r', 'x', [1, 2]])
    expect(anomalies(new HistoryBuilder().together(append, good))).toEqual([])
    expect(anomalies(new HistoryBuilder().run(0, does(['append', 'x', 2], ['r', 'x', [2]])))).toEqual([])
    expect(anomalies(new HistoryBuilder().run(0, does(['append', 'x', 2], ['r', 'x', []])))).toContain('internal')
    const twice = does(['r', 'x', []], ['r', 'x', [1]])
    expect(anomalies(new HistoryBuilder().together(append, twice))).toContain('internal')
    const forgets = does(['r', 'x', [1]], ['append', 'x', 2], ['r', 'x', [2]])
    expect(anomalies(new HistoryBuilder().together(append, forgets))).toContain('internal')
  })
})

describe('operations with an unknown outcome', () => {
  test('may or may not take effect', () => {
    const append = does(['append', 'x', 1])
    for (const read of [[], [1]]) {
      expect(
        anomalies(
          new HistoryBuilder()
            .begin(0, append)
            .info(0)
            .run(1, does(['r', 'x', read])),
        ),
      ).toEqual([])
    }
  })

  test('may take effect long after the client gave up, but not before they began', () => {
    const append = does(['append', 'x', 1])
    const read = (...elements: readonly number[]) => does(['r', 'x', elements])
    expect(anomalies(new HistoryBuilder().begin(0, append).info(0).run(1, read()).run(1, read(1)))).toEqual([])
    expect(anomalies(new HistoryBuilder().run(1, read(1)).begin(0, append).info(0))).toEqual(['G1c-realtime'])
  })

  test('are atomic: once one append is visible, the others are too', () => {
    const append = does(['append', 'x', 1], ['append', 'y', 1])
    const story = (y: readonly number[]) =>
      new HistoryBuilder()
        .begin(0, append)
        .info(0)
        .run(1, does(['r', 'x', [1]]))
        .run(1, does(['r', 'y', y]))
    expect(anomalies(story([]))).toEqual(['G-single-realtime'])
    expect(anomalies(story([1]))).toEqual([])
  })

  test('stay visible once they have been read', () => {
    const append = does(['append', 'x', 1])
    const read = (...elements: readonly number[]) => does(['r', 'x', elements])
    const story = new HistoryBuilder().begin(0, append).info(0).run(1, read(1)).run(1, read())
    expect(anomalies(story)).toEqual(['G-single-realtime'])
  })

  test('do not include acknowledged operations whose read results are missing', () => {
    const story = new HistoryBuilder().begin(0, does(['r', 'x', []], ['append', 'x', 1]))
    story.events.push({ process: 0, type: 'ok' })
    expect(anomalies(story.run(1, does(['r', 'x', []])))).toEqual(['lost-append'])
  })
})
