import { expect, test } from 'vitest'
import { Event, WatchResponse } from '../../../proto/gen/etcd.ts'
import { headerAt } from './call.ts'
import { encodeLine, encodeResponse } from './encoding.ts'
import { watchResponse } from './watch-responses.ts'

test.each([encodeLine, encodeResponse])('only equal watch responses share their encoding (%#)', (encode) => {
  const put = Event.fromJSON({})
  const deletion = Event.fromJSON({ type: 'DELETE' })
  const encoded = (fields = {}) => encode(WatchResponse, { ...watchResponse(1n, 1), events: [put, put], ...fields })
  expect(encoded()).toBe(encoded())
  const events = [{ events: [put, put, put] }, { events: [put, deletion] }]
  for (const fields of [{ watchId: 2n }, { header: headerAt(2) }, { fragment: true }, ...events])
    expect(encoded()).not.toEqual(encoded(fields))
})
