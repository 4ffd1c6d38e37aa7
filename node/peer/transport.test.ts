import { Server } from '@grpc/grpc-js'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { PeerFrame } from '../../proto/gen/decree/v1/peer.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { SERVER_OPTIONS } from '../shared/limits.ts'
import { DividedNetwork } from './divided-network.ts'
import { grpcPeers } from './grpc.ts'
import { createMemoryNetwork } from './memory-network.ts'
import { connectPeers } from './network-peers.ts'
import type { PeerEvents, PeerMessage, PeerTransport } from './transport.ts'

const A = '000000000000000a'
const B = '000000000000000b'

/** A node that records what it receives. */
interface TestNode {
  readonly address: string
  readonly transport: PeerTransport
  readonly inbox: PeerMessage[]
  readonly unreachable: string[]
  readonly misbehaved: string[]
  /** Takes the node off the network, as a crash would. */
  stop(): Promise<void>
}

function checkpointer() {
  const inbox: PeerMessage[] = []
  const unreachable: string[] = []
  const misbehaved: string[] = []
  const events: PeerEvents = {
    received: (message) => inbox.push(message),
    unreachable: (address) => unreachable.push(address),
    misbehaved: (address, why) => misbehaved.push(`${address} ${why}`),
  }
  return { inbox, unreachable, misbehaved, events }
}

interface Network {
  /** Starts a node. Pass `address` to reuse the address of a stopped node. By default, the node gets a new address. */
  start(address?: string): Promise<TestNode>
}

function overMemory(): Network {
  const network = createMemoryNetwork()
  let next = 0
  return {
    start: async (address = `memory:${++next}`) => {
      const { events, ...recorded } = checkpointer()
      const transport = (await connectPeers(network, address)).peers(address, events)
      return { address, transport, ...recorded, stop: () => transport.close() }
    },
  }
}

function overGrpc(): Network {
  return {
    start: async (address) => {
      const { events, ...recorded } = checkpointer()
      const server = new Server(SERVER_OPTIONS)
      const factory = grpcPeers(server)
      const own = await listen(server, address)
      const transport = factory(own, events)
      const stop = async () => {
        server.forceShutdown()
        await transport.close()
      }
      return { address: own, transport, ...recorded, stop }
    },
  }
}

const nodes: TestNode[] = []
afterEach(async () => {
  for (const node of nodes.splice(0)) await node.stop()
})

function heartbeat(round: number): PeerMessage {
  const body = { type: 'heartbeat', ballot: { counter: 1, node: A }, chosen: 0, round, collectable: 0 } as const
  return { type: 'core', message: { cluster: 'c', from: A, to: B, body } }
}

function chunk(nonce: number, bytes = 1): PeerMessage {
  const body = {
    type: 'syncChunk',
    nonce,
    after: 0,
    cursor: '',
    upTo: 0,
    floor: 0,
    chunk: new Uint8Array(bytes),
  } as const
  return { type: 'core', message: { cluster: 'c', from: A, to: B, body } }
}

function numbers(node: TestNode, kind: 'heartbeat' | 'syncChunk'): number[] {
  return node.inbox.flatMap((message) => {
    if (message.type !== 'core' || message.message.body.type !== kind) return []
    const { body } = message.message
    return [body.type === 'heartbeat' ? body.round : body.type === 'syncChunk' ? body.nonce : -1]
  })
}

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

/**
 * Sends heartbeats until one arrives. A single heartbeat is not enough, because a transport may drop messages while it
 * is still connecting.
 */
async function connected(from: TestNode, to: TestNode): Promise<void> {
  const before = to.inbox.length
  await until(() => {
    from.transport.send(to.address, heartbeat(0))
    expect(to.inbox.length).toBeGreaterThan(before)
  })
}

describe.each([
  ['memory', overMemory],
  ['gRPC', overGrpc],
])('a transport over %s', (_, network) => {
  async function start(count: number) {
    const { start: startOne } = network()
    const started: TestNode[] = []
    for (let index = 0; index < count; index++) started.push(await startOne())
    nodes.push(...started)
    const restart = async (address: string) => {
      const node = await startOne(address)
      nodes.push(node)
      return node
    }
    return { nodes: started as [TestNode, TestNode, TestNode], restart }
  }

  test('delivers messages sent before the connection is established, if the peer is up', async () => {
    const {
      nodes: [a, b],
    } = await start(2)
    a.transport.send(b.address, heartbeat(1))
    a.transport.send(b.address, chunk(2))
    await until(() => expect(b.inbox).toHaveLength(2))
    expect(b.inbox).toEqual(expect.arrayContaining([heartbeat(1), chunk(2)]))
  })

  test('never delivers synchronously', async () => {
    const {
      nodes: [a, b],
    } = await start(2)
    await connected(a, b)
    const before = b.inbox.length
    a.transport.send(b.address, heartbeat(1))
    expect(b.inbox.length).toBe(before)
  })

  test('preserves order within each traffic class', async () => {
    const {
      nodes: [a, b],
    } = await start(2)
    const order = Array.from({ length: 300 }, (_, index) => index)
    for (const index of order) {
      a.transport.send(b.address, chunk(index, index % 7 === 0 ? 20_000 : 10))
      a.transport.send(b.address, heartbeat(index))
      if (index % 50 === 0) await new Promise(setImmediate)
    }
    await until(() => expect(b.inbox).toHaveLength(600))
    expect(numbers(b, 'heartbeat')).toEqual(order)
    expect(numbers(b, 'syncChunk')).toEqual(order)
  })

  test('carries a message as large as the largest decree', async () => {
    const {
      nodes: [a, b],
    } = await start(2)
    a.transport.send(b.address, chunk(1, 4 * 1024 * 1024))
    await until(() => expect(numbers(b, 'syncChunk')).toEqual([1]))
  })

  test('delivers only to the addressee, in both directions', async () => {
    const {
      nodes: [a, b, c],
    } = await start(3)
    a.transport.send(b.address, heartbeat(1))
    b.transport.send(a.address, heartbeat(2))
    c.transport.send(a.address, heartbeat(3))
    await until(() => expect(a.inbox).toHaveLength(2))
    await until(() => expect(b.inbox).toHaveLength(1))
    expect(numbers(b, 'heartbeat')).toEqual([1])
    expect(numbers(a, 'heartbeat').sort()).toEqual([2, 3])
    expect(c.inbox).toEqual([])
  })

  test('reports a peer that was never reachable only once', async () => {
    const {
      nodes: [a, b],
    } = await start(2)
    await b.stop()
    for (let round = 0; round < 100; round++) {
      a.transport.send(b.address, heartbeat(round))
      await new Promise(setImmediate)
    }
    await until(() => expect(a.unreachable).toEqual([b.address]))
    // Keep sending for 300 ms, to check that the peer is not reported as unreachable a second time.
    const end = performance.now() + 300
    await until(() => {
      a.transport.send(b.address, heartbeat(0))
      expect(performance.now()).toBeGreaterThan(end)
    })
    expect(a.unreachable).toEqual([b.address])
    expect(a.misbehaved).toEqual([])
  })

  test('reports each outage of a peer once, and reconnects when the peer returns', async () => {
    const {
      nodes: [a, b],
      restart,
    } = await start(2)
    await connected(a, b)
    await b.stop()
    await until(() => expect(a.unreachable).toEqual([b.address]))

    const again = await restart(b.address)
    await connected(a, again)
    expect(a.unreachable).toEqual([b.address])

    await again.stop()
    await until(() => expect(a.unreachable).toEqual([b.address, b.address]))
    expect(a.misbehaved).toEqual([])
  })

  test("does not deliver a stopped peer's messages to a new node at the same address", async () => {
    const {
      nodes: [a, b],
      restart,
    } = await start(2)
    await connected(a, b)
    await b.stop()
    await until(() => expect(a.unreachable).toEqual([b.address]))
    a.transport.send(b.address, heartbeat(7))
    a.transport.send(b.address, chunk(7))
    const again = await restart(b.address)
    await connected(a, again)
    expect(numbers(again, 'syncChunk')).toEqual([])
    expect(numbers(again, 'heartbeat')).not.toContain(7)
  })

  test('sends, receives and reports nothing after it is closed', async () => {
    const {
      nodes: [a, b, c],
    } = await start(3)
    await connected(a, b)
    await connected(b, a)
    await connected(b, c)
    await Promise.all([a.transport.close(), a.transport.close()])
    const countsBefore = [a.inbox.length, b.inbox.length]
    a.transport.send(b.address, heartbeat(9))
    for (let round = 0; round < 20; round++) {
      b.transport.send(a.address, heartbeat(round))
      await connected(b, c)
    }
    expect([a.inbox.length, b.inbox.length]).toEqual(countsBefore)
    expect(a.unreachable).toEqual([])
  })
})

test('an isolated node and its peers see each other as unreachable until the partition heals', async () => {
  const network = new DividedNetwork(createMemoryNetwork())
  const a = checkpointer()
  const b = checkpointer()
  const atA = (await connectPeers(network, 'a')).peers('a', a.events)
  const atB = (await connectPeers(network, 'b')).peers('b', b.events)
  atA.send('b', heartbeat(1))
  atB.send('a', heartbeat(2))
  await until(() => expect(b.inbox).toEqual([heartbeat(1)]))
  network.isolate('b')
  await until(() => expect([a.unreachable, b.unreachable]).toEqual([['b'], ['a']]))
  atA.send('b', heartbeat(3))
  network.heal('b')
  atA.send('b', heartbeat(4))
  await until(() => expect(b.inbox).toEqual([heartbeat(1), heartbeat(4)]))
  expect([a.unreachable, b.unreachable]).toEqual([['b'], ['a']])
})

test('unreadable messages are reported once per sender and otherwise ignored', async () => {
  const network = createMemoryNetwork()
  const a = checkpointer()
  ;(await connectPeers(network, 'a')).peers('a', a.events)
  const stranger = await network.connect('stranger', { received: () => undefined, unreachable: () => undefined })
  const hello = { protocolVersion: 99, address: 'stranger', liveness: false }
  const frame = PeerFrame.encode({ hello, messages: [] }).finish()
  for (const bytes of [frame, new Uint8Array([1, 2, 3]), frame, new Uint8Array()]) stranger.send('a', bytes, 'bulk')
  await until(() => expect(a.misbehaved).toHaveLength(3))
  expect(a.misbehaved[0]).toBe('stranger it speaks version 99 of the peer protocol; this node speaks 1.')
  expect(a.misbehaved[1]).toMatch(/^a node a frame cannot be decoded: /)
  expect(a.misbehaved[2]).toBe('a node a message does not name its sender.')
  expect(a.inbox).toEqual([])
})
