import { once } from 'node:events'
import { connect, performServerHandshake } from 'node:http2'
import { type AddressInfo, createServer } from 'node:net'
import { status } from '@grpc/grpc-js'
import { expect, it, onTestFinished, vi } from 'vitest'
import { IncomingCall } from './incoming-call.ts'
import { SESSION_OPTIONS, STREAM_WINDOW_BYTES } from './limits.ts'
import { frameMessage } from './messages.ts'

/** Opens a call, and returns both of its ends. `events` records what the server's end emits. */
async function open() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const client = session.request({ ':method': 'POST', ':path': '/test/Call' })
  const [socket] = await once(server, 'connection')
  const served = performServerHandshake(socket, SESSION_OPTIONS)
  onTestFinished(() => {
    for (const end of [session, served]) end.destroy()
    server.close()
  })
  const [stream, headers] = await once(served, 'stream')
  const call = new IncomingCall(stream, headers, socket)
  const events: unknown[] = []
  call.on('data', (message: Buffer) => events.push(message.length))
  for (const event of ['end', 'cancelled']) call.on(event, () => events.push(event))
  /** Resolves when the server has received what the client can send. */
  const roundTrip = () => new Promise((resolve) => session.ping(resolve))
  return { session, client, call, events, roundTrip }
}

it('emits nothing while it is paused, and the end after the messages', async () => {
  const { client, call, events, roundTrip } = await open()
  call.once('data', () => call.pause()).resume()
  client.end(Buffer.concat([1, 2].map((length) => frameMessage(Buffer.alloc(length)))))
  await once(client, 'finish')
  await roundTrip()
  expect(events).toEqual([1])
  call.resume()
  await vi.waitFor(() => expect(events).toEqual([1, 2, 'end']))
})

it('makes the client wait while it is paused', async () => {
  const { session, client, call, events, roundTrip } = await open()
  const written = vi.fn()
  client.write(frameMessage(Buffer.alloc(2 * STREAM_WINDOW_BYTES - 5)), written)
  while (session.socket.bytesWritten < STREAM_WINDOW_BYTES) await roundTrip()
  for (let count = 0; count < 200; count += 1) await roundTrip()
  expect(written).not.toHaveBeenCalled()
  call.resume()
  await vi.waitFor(() => expect(events).toHaveLength(1), { timeout: 10_000 })
})

it('lets other work run between many small messages', async () => {
  const { client, call, events } = await open()
  const inFirstTurn = new Promise((resolve) => call.once('data', () => setImmediate(() => resolve(events.length))))
  call.resume()
  client.write(Buffer.alloc(5 * 1_000))
  expect(await inFirstTurn).toBe(256)
  await vi.waitFor(() => expect(events).toHaveLength(1_000))
})

it('ends at an invalid message, and reads nothing after it', async () => {
  const { client, call, events } = await open()
  call.resume()
  client.resume().end(Buffer.concat([Buffer.of(1, 0, 0, 0, 0), frameMessage(Buffer.alloc(1))]))
  const [headers] = await once(client, 'response')
  expect(headers['grpc-status']).toBe(String(status.INTERNAL))
  await vi.waitFor(() => expect(events).toEqual(['cancelled']))
})
