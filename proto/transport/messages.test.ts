import { status } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import { frameMessage, MessageReader } from './messages.ts'

it('a message is framed after the reserved bytes', () => {
  expect([...frameMessage(Buffer.of(7, 8), 3).subarray(3)]).toEqual([0, 0, 0, 0, 2, 7, 8])
})

it.each([1, 4, 7, 1_000])('messages are read from chunks of %i bytes', (chunkBytes) => {
  const sent = ['', 'a', 'b'.repeat(300), '', 'cd']
  const data = Buffer.concat(sent.map((text) => frameMessage(Buffer.from(text))))
  const reader = new MessageReader(300)
  const received: unknown[] = []
  for (let at = 0; at < data.length; at += chunkBytes) {
    reader.add(data, at, Math.min(at + chunkBytes, data.length))
    for (let message = reader.next(); message instanceof Buffer; message = reader.next()) received.push(message)
  }
  expect(received.map(String)).toEqual(sent)
})

it.each([
  ['compressed', [1, 0, 0, 0, 1], status.INTERNAL],
  ['too large', [0, 0, 0, 0, 11], status.RESOURCE_EXHAUSTED],
])('a message that is %s is rejected as soon as its prefix arrives', (_, prefix, code) => {
  const reader = new MessageReader(10)
  reader.add(Buffer.from(prefix))
  expect(reader.next()).toMatchObject({ code })
})
