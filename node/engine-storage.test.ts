import { expect, it } from 'vitest'
import type { Write } from './core/index.ts'
import { storageOf } from './engine-storage.ts'
import { EVENT_LOOP } from './shared/event-loop.ts'
import { type ChunkRead, decodeChunk } from './store/format/chunk.ts'
import { createStorage, openMemoryStore, openStore } from './store/index.ts'
import { merge } from './store/testing/conformance.ts'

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

it.each([
  { stepMs: 0, sizes: [1_200] },
  { stepMs: 1_000, sizes: [500, 500, 200] },
])('serves chunks of $sizes rows if each step of the read takes $stepMs ms', async ({ stepMs, sizes }) => {
  const store = await openMemoryStore()
  const keys = Array.from({ length: 1_200 }, (_, n) => `k${n}`).sort()
  await store.write([merge(1, { entries: Object.fromEntries(keys.map((key) => [key, 'v'])) })])
  let steps = 0
  const loop = { ...EVENT_LOOP, nowMs: () => stepMs * steps++ }
  const storage = storageOf(store, { isStopping: () => false, fail: (why) => expect.fail(why) }, loop)
  const chunks: string[][] = []
  let cursor = ''
  do {
    const request = { type: 'serve', to: 'peer', nonce: 1, after: 0, upTo: 1, cursor } as const
    const read = (await new Promise<ChunkRead | null>((done) => storage.serve(request, true, done))) ?? expect.fail()
    chunks.push(decodeChunk(read.chunk).entries.map(([key]) => key))
    cursor = read.cursor
  } while (cursor !== '')
  expect(chunks.map(({ length }) => length)).toEqual(sizes)
  expect(chunks.flat()).toEqual(keys)
  await store.close()
})
