import { expect, it } from 'vitest'
import type { Write } from './core/index.ts'
import { storageOf } from './engine-storage.ts'
import { createStorage, openStore } from './store/index.ts'

const promised = (counter: number): Write => ({ type: 'promised', ballot: { counter, node: '1'.repeat(16) } })

it("aborts the engine's step if it writes to a store that has already failed", async () => {
  let isFull = false
  const write = async () => {
    if (isFull) throw new Error('no room')
  }
  const open = async () => ({ pairs: [], write, close: async () => undefined })
  const store = await openStore(createStorage({ name: 'the disk', open }))
  const failures: string[] = []
  const storage = storageOf(store, { isStopping: () => false, fail: (why) => failures.push(why) })
  await new Promise<void>((durable) => storage.write([promised(1)], durable))

  // A store can fail without the engine noticing, e.g. during a checkpoint. Simulate that with a failing write that
  // bypasses `storage`.
  isFull = true
  await expect(store.write([promised(2)])).rejects.toThrow('no room')
  expect(failures).toEqual([])

  expect(() => storage.write([promised(3)], () => {})).toThrow('no room')
  expect(failures).toEqual(['the disk failed'])
})
