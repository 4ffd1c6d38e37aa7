import { expect, test } from 'vitest'
import { parseBatch } from './batch.ts'
import { filterLines, jsonLines, LINES_MAX, type Line, withBatch, withRemark } from './lines.ts'

const AT = new Date(0)

function linesAfter(...events: readonly string[]): readonly Line[] {
  return events.reduce<readonly Line[]>((lines, event) => withBatch(lines, parseBatch(event), AT), [])
}

function event(revision: number, changes: readonly object[], kind = { merged: false, reset: false }): string {
  return JSON.stringify({ revision, changes, ...kind })
}

test('labels each change, and shows the previous value if it is still in the list', () => {
  const lines = linesAfter(
    '{"revision":5,"changes":[{"key":"a","value":9223372036854775807,"version":0,"revision":5}],"merged":false,"reset":false}',
    event(6, [{ key: 'a', value: 2, version: 1, revision: 6 }]),
    event(7, [{ key: 'a', value: null, version: 0, revision: 7 }]),
  )
  expect(lines).toMatchObject([
    { is: 'deleted', key: 'a', value: undefined, before: '2', revision: '7' },
    { is: 'changed', key: 'a', value: '2', before: '9223372036854775807' },
    { is: 'created', key: 'a', value: '9223372036854775807', before: undefined },
  ])
})

test('puts a remark above a full listing and above merged changes', () => {
  const entry = { key: 'a', value: 1, version: 4, revision: 3 }
  const all = linesAfter(event(5, [entry], { merged: false, reset: true }))
  expect(all).toMatchObject([{ is: 'remark', text: 'All entries at revision 5: 1' }, { is: 'entry' }])
  const merged = linesAfter(event(9, [entry], { merged: true, reset: false }))
  expect(merged).toMatchObject([{ is: 'remark', text: expect.stringContaining('revision 9') }, { is: 'changed' }])
})

test('keeps only the newest lines, and notes when a batch is truncated', () => {
  const changes = Array.from({ length: LINES_MAX + 5 }, (_, index) => ({
    key: String(index),
    value: 1,
    version: 1,
    revision: 2,
  }))
  const lines = withRemark(linesAfter(event(2, changes)), 'later', AT)
  expect(lines).toHaveLength(LINES_MAX)
  expect(lines[0]).toMatchObject({ text: 'later' })
  expect(new Set(lines.map(({ number }) => number)).size).toBe(LINES_MAX)
  expect(linesAfter(event(2, changes))[0]).toMatchObject({ text: expect.stringContaining('505 changes') })
})

test('filters changes by key and value, and exports them oldest first with exact numbers', () => {
  const lines = linesAfter(
    '{"revision":5,"changes":[{"key":"a/Ann","value":9223372036854775807,"version":0,"revision":5}],"merged":false,"reset":false}',
    event(6, [{ key: 'b', value: null, version: 0, revision: 6 }]),
  )
  expect(filterLines(lines, 'ann')).toMatchObject([{ key: 'a/Ann' }])
  expect(filterLines(lines, '5807')).toHaveLength(1)
  expect(filterLines(lines, '')).toHaveLength(2)
  const time = '"time":"1970-01-01T00:00:00.000Z"'
  expect(jsonLines(lines).split('\n')).toEqual([
    `{${time},"change":"created","key":"a/Ann","value":9223372036854775807,"revision":5}`,
    `{${time},"change":"deleted","key":"b","value":null,"revision":6}`,
    '',
  ])
})
