import { expect, it } from 'vitest'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import type { Write } from '../../core/index.ts'
import { type DurableStoreOptions, openStore } from '../durable-store.ts'
import { CHUNK_ROWS_SEEN_MAX, decodeChunk } from '../format/chunk.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { openMemoryStore, type Store } from '../index.ts'
import { createMemoryDisk } from '../memory/memory-store.ts'
import { textOf } from '../tables.ts'
import { chunks, marks, merge } from '../testing/conformance.ts'
import { ChangedKeys } from './changed-keys.ts'

const keys = (prefix: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}${n}`, 'value']))

async function checkpoint(store: Store, writes: readonly Write[]): Promise<void> {
  await store.write(writes)
  await store.measure(true)
}

/** Returns the keys of a snapshot after `slot`, and the number of its chunks. */
async function search(store: Store, slot: number) {
  const all = (await chunks(store, slot, 2 ** 20)).flatMap((write) => (write.type === 'chunk' ? [write.chunk] : []))
  return { chunks: all.length, keys: all.flatMap((chunk) => decodeChunk(chunk).entries.map(([key]) => key)) }
}

/** A store that has just restarted with so many rows in slot 1 that a search of all rows takes two chunks. */
async function restarted(options: Partial<DurableStoreOptions> = {}): Promise<Store> {
  const disk = createMemoryDisk()
  const first = await openMemoryStore(disk)
  await first.write([merge(1, { entries: keys('old', CHUNK_ROWS_SEEN_MAX + 1) }), marks(1)])
  await first.close()
  return openMemoryStore(disk, options)
}

it('a snapshot reads only the rows that have changed, whether they are on disk or in memory', async () => {
  const store = await restarted()
  await checkpoint(store, [merge(2, { entries: { a: 1n, old7: null } }), merge(3, { entries: { z: 1n } }), marks(3)])
  await store.write([merge(4, { entries: { b: 1n, old8: null } }), marks(4)])
  expect(await search(store, 1)).toEqual({ chunks: 1, keys: ['a', 'b', 'old7', 'old8', 'z'] })
  expect(await search(store, 2)).toEqual({ chunks: 1, keys: ['b', 'old8', 'z'] })
  await store.close()
})

it('a snapshot searches all rows once the keys that it needs have exceeded the limit', async () => {
  const store = await restarted({ changedKeysBytes: 1_000 })
  await checkpoint(store, [merge(2, { entries: keys('a', 100) }), marks(2)])
  await checkpoint(store, [merge(3, { entries: { b: 1n } }), marks(3)])
  expect(await search(store, 1)).toEqual({ chunks: 2, keys: [...Object.keys(keys('a', 100)).sort(), 'b'] })
  expect(await search(store, 2)).toEqual({ chunks: 1, keys: ['b'] })
  await store.close()
})

it.each(['this release', '0.4.0'])(
  'after a restart on data from %s, a snapshot includes rows that are newer than the merged slots',
  async (writer) => {
    const source = await openMemoryStore()
    await source.write([merge(1, { entries: { a: 1n } }), merge(9, { entries: { early: 1n } })])
    const disk = createMemoryDisk()
    const first = await openMemoryStore(disk)
    await first.write([...(await chunks(source, 0, 1_000)), marks(1)])
    await Promise.all([first.close(), source.close()])
    if (writer === '0.4.0') {
      const opened = await disk.open(() => undefined)
      const { newestSlot, ...rest } = State.decode(opened.tables.get('state', STATE_KEY)!)
      expect(newestSlot).toBe(9)
      const value = State.encode(rest).finish()
      await new Promise((done) => opened.tables.commit([{ table: 'state', key: STATE_KEY, value }], done))
      await opened.close(true)
    }
    const store = await openStore(disk)
    const rows = store.checkpointer.overlay.rowsAfter(5).rows('entries', new Uint8Array())
    expect(Array.from(rows, ({ key }) => textOf(key))).toContain('early')
    expect(store.checkpointer.overlay.listedAfter('entries')).toBe(9)
    await store.close()
  },
)

it('a snapshot can pause among listed keys whose tombstones were collected', async () => {
  const store = await openMemoryStore()
  const jobs = keys('job', 640)
  await checkpoint(store, [merge(1, { entries: jobs }), marks(1)])
  const deletions = Object.fromEntries(Object.keys(jobs).map((key) => [key, null]))
  await checkpoint(store, [merge(2, { entries: deletions }), merge(3, { entries: { z: 1n } }), marks(3)])
  await checkpoint(store, [merge(4, { entries: { z: 2n } }), marks(4, 2)])
  const { overlay } = store.checkpointer
  expect(Array.from(overlay.rows.rows('entries', new Uint8Array()))).toHaveLength(1)
  expect(Array.from(overlay.rowsAfter(2).rows('entries', new Uint8Array()))).toHaveLength(640 / 64 + 1)
  expect(await search(store, 2)).toEqual({ chunks: 1, keys: ['z'] })
  await store.close()
})

const keyOf = (n: number): string => `entry/${String(n).padStart(6, '0')}`

/** Lists one key for each slot from 1 to `count`. Each key takes 20 bytes. */
function listed(count: number, rows: number): ChangedKeys {
  const changed = new ChangedKeys()
  changed.begin(0, 8_000)
  for (let slot = 1; slot <= count; slot += 1) changed.add(Buffer.from(keyOf(slot)), slot, rows)
  return changed
}

it('full lists keep at least three quarters of their limit', () => {
  expect(listed(400, 1_000).since).toBe(0)
  const changed = listed(401, 1_000)
  expect(changed.since).toBe(100)
  expect([...changed.after(100, '', [])]).toEqual(Array.from({ length: 301 }, (_, n) => keyOf(101 + n)))
})

it('the lists of a large table reach back further, so that they outlast a search of all rows', () => {
  expect(listed(4_000, 8_000_000).since).toBe(3_600)
  expect(listed(4_000, 80_000_000).since).toBe(0)
})

it('slots that are more than 32 bits apart are found', () => {
  const changed = listed(0, 0)
  const slots = { a: 2 ** 40, b: 7, c: 2 ** 40 + 2 ** 31 - 1, d: 2 ** 40 + 2 ** 31, '😀': 2 ** 50, '\ue000': 2 ** 50 }
  for (const [key, slot] of Object.entries(slots)) changed.add(Buffer.from(key), slot, 0)
  expect([...changed.after(6, '', [])]).toEqual(['a', 'b', 'c', 'd', '\ue000', '😀'])
  expect([...changed.after(slots.a, '', [])]).toEqual(['c', 'd', '\ue000', '😀'])
  expect([...changed.after(slots.c, 'e', [])]).toEqual(['\ue000', '😀'])
})
