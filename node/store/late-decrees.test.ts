import { expect, it } from 'vitest'
import type { Write } from '../core/index.ts'
import { createMemoryDisk, hashState, openMemoryStore } from './index.ts'
import { describeStores, merge } from './testing/conformance.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

// Slot 4 writes a key and slot 5 deletes it, but slot 5 is merged first.
const deleted = merge(5, { entries: { k: null } })
const ahead: Write = { type: 'marks', complete: 3, from: 5, applied: 5, floor: 3 }
const put = merge(4, { entries: { k: 'late' } })
const complete = (floor: number): Write => ({ type: 'marks', complete: 5, from: 6, applied: 5, floor })

describeStores('a store', (subject) => {
  it('keeps a key deleted when one write both merges an earlier decree and raises the floor', async () => {
    await subject.store.write([deleted, ahead])
    expect(subject.store.view.get('k')).toBeUndefined()
    await subject.store.write([put, complete(5)])
    expect(subject.store.view.get('k')).toBeUndefined()
    await subject.reopen()
    expect(subject.store.view.get('k')).toBeUndefined()
  })
})

it('a key stays deleted if the checkpoint that removes its tombstone is interrupted at any point', async () => {
  for (let turns = 0; turns < 30; turns += 1) {
    const disk = createMemoryDisk()
    const store = await openMemoryStore(disk)
    await store.write([deleted, ahead])
    await hashState(store)
    // `hashState` forces a checkpoint, so the deletion from slot 5 is now on disk as a tombstone. Next, the put from
    // slot 4 arrives late, and we crash during the checkpoint that drops the tombstone. Recovery may replay the put,
    // but the key must stay deleted.
    await store.write([put, complete(3)])
    await store.write([complete(5)])
    hashState(store).catch(() => undefined)
    for (let count = 0; count < turns; count += 1) await turn()
    disk.crash()
    const again = await openMemoryStore(disk)
    expect([turns, again.view.get('k')]).toEqual([turns, undefined])
    await again.close()
  }
})
