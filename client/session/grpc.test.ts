import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect, it } from 'vitest'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import type { Ending } from './channel.ts'
import { dialGrpc } from './grpc.ts'

it('times out on a server that accepts the connection but stays silent, and reports that nothing was sent', async () => {
  const sockets: Socket[] = []
  const server = createServer((socket) => sockets.push(socket.on('error', () => undefined))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const channel = dialGrpc(PLAIN_CREDENTIALS)(`127.0.0.1:${port}`)
  const ending = await new Promise<Ending>((resolve) => {
    const line = channel.open({ onAccepted: () => undefined, received: () => undefined, ended: resolve })
    line.write({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests: [] })
  })
  expect(ending).toMatchObject({ fatal: false, arrived: false })
  expect(ending.error.message).toBe(`127.0.0.1:${port} cannot be reached: connection timed out`)
  channel.close()
  server.close()
  for (const socket of sockets) socket.destroy()
})
