import { expect, test, vi } from 'vitest'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { ChangeReader } from './change-reader.ts'
import { allFrom, Horizons } from './horizons.ts'
import { postgresWatch } from './watch.ts'

test('a watch reloads if tombstones are dropped between two pages of changes', async () => {
  const horizon = { ended: 9_215, next: 9_216, unassigned: 9_216, unseen: [allFrom(9_216)] }
  const rows = Array.from({ length: 1_000 }, (_, n) => ({ key: Buffer.from(`k${n}`), value: null, revision: 2_000 }))
  const read = vi
    .fn<ChangeReader['read']>()
    .mockResolvedValueOnce({ horizon, forgotten: 0, rows })
    .mockResolvedValue({ horizon, forgotten: 3_000, rows: [] })
  const reader = { horizons: new Horizons(), read, close: async () => {} }
  const batches: WatchResponse['batches'] = []
  const take = (): void => {
    const progress = watch.read()
    if (typeof progress !== 'string') batches.push(...WatchResponse.decode(progress.encodeFor([1])).batches)
  }
  const watch = postgresWatch('k', 1_023, reader, (error) => expect.unreachable(String(error)), take)
  take()
  await vi.waitUntil(() => batches.at(-1)?.more === false, 50_000)
  watch.close()
  expect(batches.slice(0, 2)).toMatchObject([
    { reset: false, more: true },
    { reset: true, again: true },
  ])
})
