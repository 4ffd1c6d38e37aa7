import { expect, test } from 'vitest'
import { waitFor } from '../../../test/support/wait.ts'
import type { WriteAheadLog } from '../wal/log.ts'
import type { Pair } from './backend.ts'
import { createStorage, keyOfRecord } from './backend-storage.ts'

test('each backend write has a bounded number of pairs, and log records are deleted oldest first', async () => {
  const writes: (readonly Pair[])[] = []
  const keys = new Set<string>()
  const write = async (pairs: readonly Pair[]) => {
    writes.push(pairs)
    for (const { key, value } of pairs) {
      if (value === null) keys.delete(key)
      else keys.add(key)
    }
  }
  const backend = { pairs: [], write, close: async () => undefined }
  const storage = createStorage({ name: 'the map', open: async () => backend })
  const opened = await storage.open((failure) => expect.fail(String(failure)))
  const log = await new Promise<WriteAheadLog>((resolve) => opened.log.begin(new Uint8Array(16), resolve))
  const durable: number[] = []
  const append = (number: number) => log.append(new Uint8Array(10), () => durable.push(number))
  for (let number = 1; number <= 1_000; number += 1) append(number)
  await waitFor('all records', () => durable.length === 1_000)
  expect(durable).toEqual(Array.from({ length: 1_000 }, (_, index) => index + 1))

  log.truncate({ segment: 1, offset: 0, sequence: 1_000 })
  for (let number = 1_001; number <= 1_006; number += 1) {
    append(number)
    await waitFor('the record', () => durable.length === number)
    const kept = Math.min(1_001, 200 * (number - 1_000) + 1)
    expect([...keys]).toEqual(Array.from({ length: number + 1 - kept }, (_, index) => keyOfRecord(kept + index)))
  }
  expect(Math.max(...writes.map(({ length }) => length))).toBe(201)
  await opened.close(false)
})
