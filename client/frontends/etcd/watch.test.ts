import { expect, test } from 'vitest'
import { KeyChange, WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import { WatchCreateRequest, type WatchResponse } from '../../../proto/gen/etcd.ts'
import { RESTORE_REVISIONS } from '../../../proto/util/revisions.ts'
import { encodeValue } from '../../value.ts'
import type { Feed } from '../../watch/feed.ts'
import { EtcdWatch } from './watch.ts'
import { Outbox } from './watch-responses.ts'

test.each([
  ['an unchanged key', {}, []],
  ['a key that changed at the start revision', { changed: 10 }, [10n]],
  ['a key that changed later', { changed: 11 }, ['cancelled']],
  ['a missing key', { key: 'ab' }, ['cancelled']],
  ['a range', { end: 'b' }, ['cancelled']],
  ['a restored key', { revision: RESTORE_REVISIONS + 20 }, ['cancelled']],
])('a watch that resumes after the tombstones were dropped: %s', async (_, given, expected) => {
  const { key, end, changed, revision } = { key: 'a', end: '', changed: 5, revision: 20, ...given }
  const responses: WatchResponse[] = []
  const outbox = new Outbox(async (response) => void responses.push(response))
  const feed = { add: () => 1, remove: () => {} } as unknown as Feed
  const request = WatchCreateRequest.fromJSON({ key: btoa('a'), range_end: btoa(end), start_revision: 10 })
  const context = { feed, outbox, token: '', hasHistory: true, onLimit: () => {} }
  let isClosed = false
  const watch = new EtcdWatch(0n, request, revision, context, () => {
    isClosed = true
  })
  void watch.begin()
  const entry = { ...KeyChange.decode(Buffer.of()), key, revision: changed, value: encodeValue('', 'the value') }
  const part = { ...WatchBatch.decode(Buffer.of()), revision, reset: true }
  watch.received({ ...part, changes: [entry], more: true })
  if (!isClosed) watch.received(part)
  await outbox.whenSent()
  const summaries = responses
    .slice(1)
    .map(({ canceled, events }) => (canceled ? 'cancelled' : events[0]?.kv?.modRevision))
  expect(summaries).toEqual(expected)
})
