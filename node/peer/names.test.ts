import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { promisify } from 'node:util'
import { Server, ServerCredentials } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { FakeDns, randomHosts } from '../../proto/testing/names.ts'
import { SERVER_OPTIONS } from '../shared/limits.ts'
import { grpcPeers } from './grpc.ts'
import type { PeerMessage, PeerTransport } from './transport.ts'

const NODE = '000000000000000a'
const MESSAGE: PeerMessage = {
  type: 'core',
  message: { cluster: 'c', from: NODE, to: NODE, body: { type: 'handoff', ballot: { counter: 1, node: NODE } } },
}
/** Time limit for resolving the name and connecting. */
const CONNECT_TIMEOUT_MS = 5_000

describe('a peer addressed by host name', () => {
  let names: FakeDns
  let forget: () => void
  let ends: (() => unknown)[]

  beforeEach(() => {
    names = new FakeDns()
    forget = names.install()
    ends = []
  })

  afterEach(async () => {
    for (const end of ends.reverse()) await end()
    forget()
    names.close()
  })

  /** Starts a node that listens at this address. */
  async function start(host: string, atPort = 0) {
    const server = new Server(SERVER_OPTIONS)
    const peers = grpcPeers(server)
    const bind = promisify(server.bindAsync.bind(server))
    const port = await bind(`${host}:${atPort}`, ServerCredentials.createInsecure())
    let messageCount = 0
    const lost: string[] = []
    const events = {
      received: () => (messageCount += 1),
      unreachable: (peer: string) => lost.push(peer),
      misbehaved: () => {},
    }
    const transport: PeerTransport = peers(`${host}:${port}`, events)
    const end = async () => {
      await transport.close()
      server.forceShutdown()
    }
    ends.push(end)
    return { port, transport, end, lost, messageCount: () => messageCount }
  }

  async function expectDelivery(from: PeerTransport, by: { messageCount(): number }, address: string) {
    const before = by.messageCount()
    await vi.waitFor(
      () => {
        from.send(address, MESSAGE)
        expect(by.messageCount()).toBeGreaterThan(before)
      },
      { timeout: CONNECT_TIMEOUT_MS, interval: 20 },
    )
  }

  it('is reached once its name resolves, after an earlier lookup failed', async () => {
    const [own = '', host = ''] = randomHosts(2)
    const { port, transport, lost } = await start(own)
    transport.send(`late:${port}`, MESSAGE)
    await vi.waitFor(() => expect(lost).toEqual([`late:${port}`]), 50_000)
    const peer = await start(host, port)
    names.set('late', host)
    await expectDelivery(transport, peer, `late:${port}`)
  })

  it.each([
    ['refuses connections', false],
    ['accepts connections but never responds', true],
  ])('is reached at its new IP address while the old one %s', async (_, isTaken) => {
    const [own = '', host = '', newHost = ''] = randomHosts(3)
    const { port, transport, lost } = await start(own)
    names.set('moving', host)
    const before = await start(host, port)
    await expectDelivery(transport, before, `moving:${port}`)
    await before.end()
    if (isTaken) {
      const silent = createServer().listen(port, host)
      const [connection] = (await once(silent, 'connection')) as [Socket]
      ends.push(
        () => silent.close(),
        () => connection.destroy(),
      )
    } else await vi.waitFor(() => expect(lost).toHaveLength(1), 50_000)
    const after = await start(newHost, port)
    names.set('moving', newHost)
    await expectDelivery(transport, after, `moving:${port}`)
  })
})
