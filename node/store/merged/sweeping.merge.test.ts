import { afterEach, expect, it, vi } from 'vitest'
import { NO_MARKS } from '../../core/types.ts'
import { createMemoryDisk, hashState, openMemoryStore, type Store } from '../index.ts'
import { MemoryTables } from '../memory/memory-tables.ts'
import { StateOverlay } from '../state-overlay.ts'
import { marks, merge } from '../testing/conformance.ts'
import { Entries } from './entries.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

const many = (name: string, count: number, value: number | null) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`${name}${index}`, value]))

/** Performs one write and counts the event loop turns until it is durable. */
async function turnsOf(store: Store, slot: number): Promise<number> {
  let isDurable = false
  const written = store.write([merge(slot, { entries: { x: slot } }), marks(slot, slot)]).then(() => {
    isDurable = true
  })
  let turns = 0
  for (; !isDurable; turns += 1) await turn()
  await written
  return turns
}

afterEach(() => {
  vi.restoreAllMocks()
})

it('sweeping many obsolete tombstones does not delay writes', async () => {
  const store = await openMemoryStore()
  await store.write([merge(1, { entries: many('gone', 40_000, null) }), marks(1)])
  await hashState(store)
  await store.write([merge(2, { entries: many('k', 10_000, 1) }), marks(2)])
  // The next write makes slot 1's tombstones obsolete. Keep writing while the sweep removes them.
  const turns: number[] = []
  for (let slot = 3; slot < 100; slot += 1) turns.push(await turnsOf(store, slot))
  expect(Math.max(...turns)).toBeLessThan(20)
  await store.close()
})

it.each([120, 140, 160, 180, 200])(
  'tombstones that are still needed cause no checkpoint loop after a crash %i turns into a checkpoint',
  async (turns) => {
    const disk = createMemoryDisk()
    const before = await openMemoryStore(disk)
    await before.write([merge(1), marks(1)])
    await hashState(before)
    for (const slot of [2, 3])
      await before.write([merge(slot, { entries: many(`${slot}-`, 11_000, null) }), marks(slot)])
    hashState(before).catch(() => undefined)
    for (let count = 0; count < turns; count += 1) await turn()
    disk.crash()
    const store = await openMemoryStore(disk)
    // Pretend that another member has only reached slot 2, so the tombstones of slot 3 must stay.
    await store.write([marks(3, 2)])
    const freeze = vi.spyOn(StateOverlay.prototype, 'freeze')
    for (let count = 0; count < 1_000; count += 1) await turn()
    expect(freeze.mock.calls.length).toBeLessThan(5)
    await store.close()
  },
)

it('a checkpoint ignores a floor that rose after it began, because a crash could undo the increase', () => {
  const tables = new MemoryTables('the test')
  const entries = new Entries(tables, NO_MARKS, [])
  const checkpoint = (meanwhile: () => void): boolean => {
    const { changes } = entries.freeze(1)
    meanwhile()
    for (const change of changes) if (change !== undefined) tables.apply([change])
    entries.thaw()
    return tables.get('deletedEntries', Buffer.from('a')) !== undefined
  }
  entries.merge('a', { slot: 1, revision: 1, version: 0, value: null })
  expect(checkpoint(() => undefined)).toBe(true)
  expect(checkpoint(() => entries.collect(1))).toBe(true)
  expect(checkpoint(() => undefined)).toBe(false)
})

it('obsolete tombstones are dropped although every checkpoint adds a needed one', () => {
  const tables = new MemoryTables('the test')
  const entries = new Entries(tables, NO_MARKS, [])
  const deleteAndCheckpoint = (slot: number, count: number, floor: number): number => {
    for (let n = 0; n < count; n += 1) entries.merge(`${slot}/${n}`, { slot, revision: slot, version: 0, value: null })
    entries.collect(floor)
    for (const change of entries.freeze(slot).changes) if (change !== undefined) tables.apply([change])
    entries.thaw()
    return tables.count('deletedEntries')
  }
  expect(deleteAndCheckpoint(1, 2_000, 0)).toBe(2_000)
  expect(deleteAndCheckpoint(2, 1, 0)).toBe(2_001)
  expect(deleteAndCheckpoint(3, 1, 2)).toBe(1)
})
