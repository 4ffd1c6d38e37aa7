import fc from 'fast-check'
import { expect, test } from 'vitest'
import { EntryRow } from '../../../proto/gen/decree/v1/record.ts'
import { WireReader } from '../../../proto/wire/reader.ts'
import { Random } from '../../../test/support/random.ts'
import { readTrusted } from '../../codec/encoded-value.ts'
import { anyValue } from '../../codec/testing/any-value.ts'
import { decodeEntry, type Entry, encodeEntry, readEntryRow } from './rows.ts'

const rows = fc
  .sample(anyValue(fc.constant('x'.repeat(990))), { seed: 1, numRuns: 2_000 })
  .map((value, n) => Buffer.from(encodeEntry({ slot: n + 1, revision: n ** 4, version: n % 3, value, owner: `o${n}` })))

test('entries agree with the generated decoder, even after their bytes are reused and other rows are read', () => {
  const entries = rows.map((row) => {
    const bytes = Buffer.from(row)
    const entry = decodeEntry(bytes)
    bytes.fill(0)
    return entry
  })
  expect(entries.map((entry) => EntryRow.decode(Buffer.from(encodeEntry(entry))))).toEqual(
    rows.map((row) => EntryRow.decode(row)),
  )
})

test('the outcome for a damaged row does not depend on the rows before it', () => {
  const random = new Random(1)
  const outcomeOf = (decode: () => Entry) => {
    try {
      return Buffer.from(encodeEntry(decode())).toString('hex')
    } catch {
      return 'malformed'
    }
  }
  for (const row of rows) {
    decodeEntry(row)
    const bytes = Buffer.from(row.subarray(0, row.length - random.below(3)))
    bytes[random.below(row.length)] = random.below(256)
    expect(outcomeOf(() => decodeEntry(bytes))).toBe(
      outcomeOf(() => readEntryRow(new WireReader(bytes), bytes.length, readTrusted)),
    )
  }
})

test('the limit on unknown fields applies to each row separately', () => {
  const row = Buffer.concat([encodeEntry({ slot: 1, revision: 1, version: 0, value: true }), Buffer.alloc(400, 0x78)])
  for (let count = 0; count < 100; count += 1) expect(decodeEntry(row).value).toBe(true)
})
