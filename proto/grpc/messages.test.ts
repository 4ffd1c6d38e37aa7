import { status } from '@grpc/grpc-js'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { frameMessage, MessageReader } from './messages.ts'

it('returns the same messages wherever the data is cut, and does not overwrite them', () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)))
  fc.assert(
    fc.property(messages, fc.integer({ min: 1, max: 100 }), (sent, chunkBytes) => {
      const data = Buffer.concat(sent.map(frameMessage))
      const reader = new MessageReader()
      const received: unknown[] = []
      for (let at = 0; at < data.length; at += chunkBytes) {
        reader.push(data.subarray(at, at + chunkBytes))
        for (let next = reader.next(); next !== null; next = reader.next()) received.push(next)
      }
      expect(received).toEqual(sent)
    }),
  )
})

it.each([
  ['compressed', Buffer.of(1, 0, 0, 0, 0), status.INTERNAL],
  ['too large', Buffer.of(0, 0, 0, 0, 11), status.RESOURCE_EXHAUSTED],
])('rejects a message that is %s as soon as its prefix has arrived', (_, prefix, code) => {
  const reader = new MessageReader(10)
  reader.push(prefix)
  expect(reader.next()).toMatchObject({ code })
})
