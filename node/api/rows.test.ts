import { expect, test } from 'vitest'
import { type KeyRange, Program } from '../../proto/gen/decree/v1/store.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { readProgram } from './requests.ts'

function read(ranges: readonly Partial<KeyRange>[], text = '') {
  const query = { revision: 0, limit: 1, reverse: false, keysOnly: false, count: false, local: false }
  const rows = { ...query, ranges: ranges.map((range) => ({ prefix: '', from: '', to: '', ...range })) }
  const bytes = Program.encode({ text, parameters: [], rows }).finish()
  return readProgram(new WireReader(bytes), bytes.length)
}

test('ranges may touch, and empty ones may be anywhere', () => {
  const ranges = [{ to: 'a' }, { prefix: 'a' }, { from: 'b', to: 'a' }, { from: 'b' }]
  expect(read(ranges)).toMatchObject({ rows: { ranges } })
})

test.each([
  ['overlapping ranges', [{ prefix: 'a' }, { prefix: 'ab' }], 'must not overlap'],
  ['ranges out of order', [{ prefix: 'b' }, { prefix: 'a' }], 'in key order'],
  ['too many ranges', Array.from({ length: 4_097 }, () => ({})), 'up to 4096 ranges'],
  ['too many bytes', [{ prefix: 'a'.repeat(300_000) }], '262144 bytes'],
])('a query with %s is rejected', (_, ranges, message) => {
  expect(() => read(ranges)).toThrow(message)
})

test('a query cannot be combined with a program', () => {
  expect(() => read([{}], 'return 1;')).toThrow('empty text')
})
