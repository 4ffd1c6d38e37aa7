import { expect, it } from 'vitest'
import { spansOf, splitHistories } from './histories.ts'

const EPOCHS = [
  { id: 'a', first: 1 },
  { id: 'b', first: 10 },
  { id: 'c', first: 20 },
]

it.each([
  [0, 0, ''],
  [0, 9, 'a1-9'],
  [9, 10, 'a1-9 b10-10'],
  [20, 25, 'c20-25'],
])('the revisions from %i to %i have the spans "%s"', (from, to, text) => {
  const spans = spansOf(EPOCHS, from, to)
  expect(spans.map(({ id, first, last }) => `${id}${first}-${last}`).join(' ')).toBe(text)
})

// A file is written as the time in its name, and its spans.
it.each([
  ['a restart', '1:a1-9 2:a1-12,b13-20', [[0, 1]]],
  ['a rollback to before a recorded revision', '1:a1-9 2:a1-5,b6-20', [[0], [1]]],
  ['a rollback that lost nothing which was recorded', '1:a1-5 2:a1-5,b6-20', [[0, 1]]],
  ['a rollback between a backup and its change file', '1:a1-9 1:b6-20', [[0], [1]]],
  ['a return to the abandoned history', '1:a1-9 2:a1-5,b6-20 3:a1-12,c13-30', [[0, 2], [1]]],
  ['files without epochs', '1: 2:a1-9 3:', [[0, 1, 2]]],
])('a directory with %s (%s) has the histories %j', (_, text, expected) => {
  const files = text.split(' ').map((file) => ({
    namedMs: Number.parseInt(file, 10),
    spans: Array.from(file.matchAll(/([a-z])(\d+)-(\d+)/g), ([, id = '', first, last]) => ({
      id,
      first: Number(first),
      last: Number(last),
    })),
  }))
  expect(splitHistories(files).map((history) => history.files.map((file) => files.indexOf(file)))).toEqual(expected)
})
