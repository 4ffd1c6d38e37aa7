import { expect, it } from 'vitest'
import { createMemoryDisk, openMemoryStore } from './index.ts'
import { marks, merge } from './testing/conformance.ts'

it('replaying a long log does not block the event loop', async () => {
  const disk = createMemoryDisk()
  const before = await openMemoryStore(disk)
  for (let slot = 1; slot <= 20; slot += 1)
    await before.write([merge(slot, { entries: { a: 'v'.repeat(300_000) } }), marks(slot)])
  disk.crash()
  let turns = 0
  let counting = setImmediate(function count() {
    turns += 1
    counting = setImmediate(count)
  })
  const store = await openMemoryStore(disk).finally(() => clearImmediate(counting))
  expect(turns).toBeGreaterThanOrEqual(20)
  expect(store.restored.marks.complete).toBe(20)
  await store.close()
})
