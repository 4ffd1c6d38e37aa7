import { expect, it } from 'vitest'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import type { Write } from '../../core/index.ts'
import { type DurableStoreOptions, openStore } from '../durable-store.ts'
import { CHUNK_ROWS_SEEN_MAX, decodeChunk } from '../format/chunk.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { openMemoryStore, type Store } from '../index.ts'
import { createMemoryDisk } from '../memory/memory-store.ts'
import { textOf, UNKNOWN_ROW } from '../tables.ts'
import { chunks, marks, merge } from '../testing/conformance.ts'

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
  const store = await restarted({ changedKeysBytes: 2_000 })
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
      const damaged = { table: 'sessions', key: Buffer.from('s1'), value: UNKNOWN_ROW } as const
      await new Promise((done) => opened.tables.commit([{ table: 'state', key: STATE_KEY, value }, damaged], done))
      await opened.close(true)
    }
    const store = await openStore(disk)
    const rows = store.checkpointer.overlay.rowsAfter(5).rows('entries', new Uint8Array())
    expect(Array.from(rows, ({ key }) => textOf(key))).toContain('early')
    expect(store.checkpointer.overlay.listedAfter('entries')).toBe(9)
    await store.close()
  },
)
