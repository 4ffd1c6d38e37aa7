import { expect, test } from 'vitest'
import { encodeValue } from '../../value.ts'
import { BulkDriver } from '../background.ts'
import { createWriteBatcher } from './writes.ts'

/** Sends `count` writes in no time, checks that each arrives once and in order, and returns the sizes of the batches. */
async function batchSizes(count: number, text: string): Promise<readonly number[]> {
  const batches: string[][] = []
  const batcher = createWriteBatcher(
    new BulkDriver(),
    async (writes) => void batches.push(writes.map(({ key }) => key)),
  )
  const keys = Array.from({ length: count }, (_, n) => `k${n}`)
  const value = encodeValue(text, 'value')
  for (const key of keys) await batcher.add({ key, value, revision: 0n, expiresMs: 0, owner: '' })
  await batcher.flush()
  expect(batches.flat()).toEqual(keys)
  return batches.map((batch) => batch.length)
}

test('the driver sizes the batches of writes, up to 200 entries', async () => {
  const sizes = await batchSizes(3_000, '')
  expect([sizes[0], Math.max(...sizes)]).toEqual([64, 200])
})

test('a batch of writes is sent once it has 64 KiB', async () => {
  expect(await batchSizes(10, 'x'.repeat(20_000))).toEqual([4, 4, 2])
})
