import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { State } from '../../../../proto/gen/decree/v1/record.ts'
import { sealedRow, verifyChecksum } from '../../checked/checksum.ts'
import { STATE_KEY } from '../../format/node-state.ts'
import { openLmdbStore, type Store } from '../../index.ts'
import { marks, merge } from '../../testing/conformance.ts'
import { changeFile, changeTable } from '../../testing/damage.ts'
import { Salvage } from '../repair/salvage.ts'
import { FormatMark, unpaddedKey } from './padding.ts'

/** In key order. Padding with NULs alone would make some of these keys equal. */
const KEYS = [
  'a',
  ...[1, 3, 4, 8, 9].map((count) => `a${'\0'.repeat(count)}`),
  'a\0\0\0\0x',
  'abcd',
  'abcde',
  'state',
  'é',
]

let directory: string
let store: Store
let slot: number
let copies: number

async function open(): Promise<void> {
  const onCopy = (): void => {
    copies += 1
  }
  store = await openLmdbStore(directory, { onRewrite: onCopy, onCompaction: onCopy })
}

async function write(entries: Readonly<Record<string, string | null>>): Promise<void> {
  slot += 1
  await store.write([merge(slot, { entries }), marks(slot, slot), { type: 'forget', through: slot }])
  await store.measure(true)
}

const writeKeys = () => write(Object.fromEntries(KEYS.map((key) => [key, `value of ${key}`])))
const contents = () => Array.from(store.view.scan('', ''), ([key, { value }]) => [key, value])
const EXPECTED = KEYS.map((key) => [key, `value of ${key}`])

/** Restarts the store, and returns the format that 0.4.0 would have read in between. */
async function formatForOlderRelease(): Promise<number> {
  await store.close()
  let format = 0
  await changeTable(directory, 'state', (rows) => {
    format = State.decode(verifyChecksum('state', STATE_KEY, rows.get(STATE_KEY)!)!).format
  })
  await open()
  return format
}

/** Stores the rows as 0.4.0 did. */
async function removePadding(): Promise<void> {
  await store.close()
  for (const table of ['entries', 'manifest'] as const) {
    await changeTable(directory, table, (rows) => {
      for (const { key, value } of [...rows.getRange()]) {
        rows.removeSync(key)
        rows.putSync(unpaddedKey(key), value)
      }
    })
  }
  await changeTable(directory, 'state', (rows) => rows.putSync(STATE_KEY, rows.get(STATE_KEY)!.subarray(0, -8)))
  await open()
}

async function compact(): Promise<void> {
  await write({ large: 'x'.repeat(5_000_000) })
  await write({ large: null })
  await store.close()
  await open()
}

async function rewrite(): Promise<void> {
  await store.close()
  // Falsify the number of records in the free list.
  changeFile(directory, (file) => [80, 4096 + 80].map((at) => file.writeUInt8(99, at)))
  await open()
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-padding-'))
  slot = 0
  copies = 0
  await open()
})

afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

it('locks out older releases from the first short key onwards', async () => {
  await write({ abcde: 'long enough' })
  expect(await formatForOlderRelease()).toBe(4)
  await writeKeys()
  expect(await formatForOlderRelease()).toBe(11)
  await write({ abcde: 'value of abcde' })
  expect(await formatForOlderRelease()).toBe(11)
  expect(contents()).toEqual(EXPECTED)
  expect([...store.view.features]).toEqual([])
})

it('reads, replaces and deletes the unpadded rows of an older release', async () => {
  await writeKeys()
  await removePadding()
  expect(contents()).toEqual(EXPECTED)
  expect(await formatForOlderRelease()).toBe(4)
  await write({ a: 'new', abcd: null })
  await store.close()
  await changeTable(directory, 'entries', (rows) => expect(rows.getCount()).toBe(KEYS.length - 1))
  await open()
  expect(contents()).toEqual([['a', 'new'], ...EXPECTED.slice(1).filter(([key]) => key !== 'abcd')])
})

it.each([
  ['compaction', 'padded', compact],
  ['compaction', 'unpadded', compact],
  ['a rewrite', 'padded', rewrite],
  ['a rewrite', 'unpadded', rewrite],
])('has only padded keys after %s of a file with %s keys', async (_, kind, copy) => {
  await writeKeys()
  if (kind === 'unpadded') await removePadding()
  await copy()
  expect(copies).toBe(1)
  expect(contents()).toEqual(EXPECTED)
  expect(await formatForOlderRelease()).toBe(11)
  await store.close()
  for (const table of ['entries', 'manifest'] as const)
    await changeTable(directory, table, (rows) =>
      expect([...rows.getKeys()].filter((key) => key.length < 5)).toEqual([]),
    )
  await open()
})

it('salvages short keys', async () => {
  await writeKeys()
  await store.close()
  const salvage = await Salvage.open(directory)
  const rows = [...salvage.entries((key) => expect.unreachable(key))].flat()
  salvage.close()
  expect(rows.map(({ key }) => String(key))).toEqual(KEYS)
  expect([...salvage.warnings]).toEqual([])
})

it('does not write back a state row whose checksum is wrong', () => {
  const changes = [sealedRow('entries', Buffer.from('a'), Buffer.of(1))]
  expect(new FormatMark().addTo(changes, Buffer.from('stale bytes of another row'))).toEqual(changes)
})
