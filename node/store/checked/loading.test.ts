import { expect, it } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { BlockBuilder } from '../../shared/byte-map/block.ts'
import { runToCompletion } from '../tables.ts'
import { checksumOf, type FileRow, sealedRow } from './checksum.ts'
import { loadManifest } from './loading.ts'
import { Manifest, rowOfBlock } from './manifest.ts'

const VALUE = Buffer.from('value')
const checksumOfKey = (key: string) => checksumOf('entries', Buffer.from(key), VALUE)

function blockRow(low: string, keys: readonly string[]): FileRow {
  const builder = new BlockBuilder()
  for (const key of keys) builder.add(Buffer.from(key), checksumOfKey(key))
  return rowOfBlock('entries', { low: Buffer.from(low), items: builder.current.items })
}

/** Loads a file that has these blocks, the right summary, and an intact row for each key. */
function load(keys: readonly string[], blocks: readonly FileRow[]) {
  const right = new Manifest()
  for (const key of keys) right.set('entries', Buffer.from(key), checksumOfKey(key))
  const rows = [right.summaryRow, ...blocks, ...keys.map((key) => sealedRow('entries', Buffer.from(key), VALUE))]
  const loaded = runToCompletion(loadManifest('here', (table) => rows.filter((row) => row.table === table)))
  loaded.manifest.verify()
  expect(loaded.isNew).toBe(false)
  expect(keys.map((key) => loaded.manifest.get('entries', Buffer.from(key)))).toEqual(keys.map(checksumOfKey))
  return loaded
}

it('repairs overlapping blocks, even if they add up to the summary', () => {
  const { changes } = load(['a', 'n', 'o'], [blockRow('', ['a', 'n']), blockRow('m', ['o'])])
  expect(changes).not.toEqual([])
})

it('reports a repair if it has only dropped a surplus block', () => {
  const blocks = [blockRow('', ['a']), blockRow('f', ['g', 'n']), blockRow('m', ['o'])]
  expect(load(['a', 'o'], blocks).changes).not.toEqual([])
})

it('does not let a zeroed row hide the keys of a block', () => {
  const zeroed = { ...blockRow('m', []), value: Buffer.alloc(6) }
  expect(load(['a', 'n'], [blockRow('', ['a', 'n']), zeroed]).manifest.skipped).toEqual([zeroed.key])
})

it('skips a block whose keys lie below its bound', () => {
  expect(load(['a', 'n'], [blockRow('b', ['a', 'n'])]).manifest.skipped).toHaveLength(1)
})

it('never lets a garbled block with a valid checksum break an invariant', () => {
  const random = new Random(SEED)
  const keys = Array.from({ length: 30 }, (_, n) => `k${'x'.repeat(n % 4)}${n}`).sort()
  const { key, value } = blockRow('k', keys)
  const outcomes = new Set<number>()
  for (let round = 0; round < rounds(20_000, 2_000); round += 1) {
    const items = Buffer.from(value.subarray(0, -6 - random.pick([0, 0, 0, random.below(20)])))
    items[random.below(items.length)]! ^= 1 << random.below(8)
    const manifest = new Manifest()
    manifest.loadRow(sealedRow('manifest', key, items))
    outcomes.add(manifest.skipped.length)
    for (const each of random.shuffled(keys)) manifest.set('entries', Buffer.from(each), random.pick([undefined, 1]))
    manifest.verify()
  }
  expect(outcomes).toEqual(new Set([0, 1]))
})
