import { expect, test } from 'vitest'
import { WatchBatch, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { withoutHiddenOwners } from './hidden-owners.ts'

const guard = { mayRead: (key: string) => key.startsWith('seat/') }

function responseWith(owners: readonly string[]): Uint8Array {
  const entry = { revision: 3, version: 0, value: undefined, expiresMs: 5, created: 0 }
  const changes = owners.map((owner, index) => ({ ...entry, key: `seat/${index}`, owner }))
  const batch = { ...WatchBatch.decode(new Uint8Array()), watch: 1 }
  return WatchResponse.encode({ batches: [batch, { ...batch, changes }], revision: 3 }).finish()
}

test('a watcher does not receive owners that its token may not read', () => {
  const sent = withoutHiddenOwners(responseWith(['seat/row', '', 'session/7f3a']), guard)
  expect(Buffer.from(sent)).toEqual(Buffer.from(responseWith(['seat/row', '', '\0'])))
})

test('a response with no owners to hide is not copied', () => {
  const response = responseWith(['seat/row', ''])
  expect(withoutHiddenOwners(response, guard)).toBe(response)
})
