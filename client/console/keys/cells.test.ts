import { expect, it } from 'vitest'
import { key } from '../../key.ts'
import { timeText } from '../ui/format.ts'
import { CELL_LENGTH, COLUMNS_MAX, cellText, columnsOf, repeatsKeyPart, timestampText } from './cells.ts'

it.each([
  ['"say \\"a,b\\""', 'say "a,b"'],
  ['""', '""'],
  ['9007199254740993', '9007199254740993'],
  ['{"a":[1.0,"x"],"b":{"$bytes":"AQI="}}', '{a: [1.0, x], b: bytes}'],
  ['{"$bytes":"AQ', 'bytes'],
])('shows %s as %s', (json, text) => {
  expect(cellText(json)).toBe(text)
})

it.each(['', '\\', '\\u00'])('adds an ellipsis to a string truncated after "%s"', (end) => {
  const start = 'x'.repeat(CELL_LENGTH - 1 - end.length)
  expect(cellText(`"${start}${end}`)).toBe(`${start}…`)
})

it('creates a column for every field in any row, with nested values last', () => {
  const rows = [
    { a: '[1]', n: '1' },
    { b: '"1"', n: '1.5' },
  ].map((row) => ({ fields: Object.entries(row) }))
  expect(columnsOf(rows)).toMatchObject([
    { name: 'b', isNumeric: false },
    { name: 'n', isNumeric: true },
    { name: 'a' },
  ])
})

it('creates no columns if the rows have too many distinct fields', () => {
  const rows = Array.from({ length: COLUMNS_MAX + 1 }, (_, index) => ({ fields: [[`f${index}`, '1'] as const] }))
  expect(columnsOf(rows)).toEqual([])
})

it('puts declared fields first, even if no row contains them, and then the fields that identify a record', () => {
  const fields = ['a', 'status', 'title', 'y'].map((name) => [name, '1'] as const)
  const columns = columnsOf([{ fields }], [{ name: 'z' }, { name: 'y' }])
  expect(columns.map(({ name }) => name)).toEqual(['z', 'y', 'title', 'status', 'a'])
})

it.each([
  ['createdAt', '1772442000000'],
  ['created_at', '1772442000'],
  ['dueMs', '1772442000000'],
  ['lastSeen', '1772442000.25'],
  ['start-time', '1772442000'],
])('shows %s: %s as a time', (name, json) => {
  expect(timestampText(name, json)).toBe(timeText(1_772_442_000_000))
})

it.each([
  ['bytes', '1772442000000'],
  ['format', '1772442000'],
  ['amountDue', '1772442000'],
  ['rowsUpdated', '1772442000'],
  ['cpuTime', '1772442000000'],
  ['timeoutMs', '1772442000'],
  ['createdAt', '0'],
  ['createdAt', '9223372036854775807'],
  ['createdAt', '"1772442000000"'],
])('does not mistake %s: %s for a time', (name, json) => {
  expect(timestampText(name, json)).toBeUndefined()
})

it.each([
  [7, { id: '7' }, true],
  [-(2n ** 62n), { id: '-4611686018427387904' }, true],
  ['a/"é"', { id: '"a/\\"é\\""' }, true],
  [7, { id: '8' }, false],
  [7, { id: '"7"' }, false],
  [7, { count: '7' }, false],
  ['truncated', { id: '"trunc' }, false],
])('the key part %s shares a column with a field of %j: %s', (part, fields, isShared) => {
  const rows = [
    { key: key('user', 1), fields: Object.entries({ id: '1' }) },
    { key: key('user', part), fields: Object.entries(fields) },
  ]
  expect(repeatsKeyPart(rows, 'id', 1)).toBe(isShared)
})
