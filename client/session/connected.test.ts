import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { afterEach, expect, test, vi } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { closeAll, join, serve } from '../testing/connections.ts'

afterEach(closeAll)

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

/** Accepts connections but never sends anything. */
async function listen(address: string): Promise<{ readonly server: Server; readonly sockets: Socket[] }> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    socket.on('error', () => undefined).resume()
    sockets.push(socket)
  })
  server.listen(portOf(address), hostOf(address))
  await once(server, 'listening')
  return { server, sockets }
}

test('a client connects eagerly to servers it has not used yet, and reconnects when they restart', async () => {
  const address = await freeAddress()
  const { server, sockets } = await listen(address)
  const asked = await serve()
  const db = await join(asked, address)
  await until(() => expect(sockets).toHaveLength(1))

  server.close()
  sockets[0]?.destroy()
  await once(server, 'close')
  const again = await listen(address)
  await until(() => expect(again.sockets.length).toBeGreaterThan(0))

  await db.put('a', 1)
  await db.close()
  again.server.close()
  for (const socket of again.sockets) socket.destroy()
})
