import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  Server,
  type ServerDuplexStream,
  status,
} from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { PeerFrame, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { LIMITS, SERVER_OPTIONS } from '../shared/limits.ts'
import { decodePeerMessage, encodePeerMessage } from './codec.ts'
import { grpcPeers } from './grpc.ts'
import type { PeerEvents, PeerMessage, PeerTransport } from './transport.ts'

const A = '000000000000000a'
const B = '000000000000000b'
const STRANGER = '127.9.9.9:1'

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 5 })

function checkpointer() {
  const inbox: PeerMessage[] = []
  const unreachable: string[] = []
  const misbehaved: (readonly [address: string, why: string])[] = []
  const events: PeerEvents = {
    received: (message) => inbox.push(message),
    unreachable: (address) => unreachable.push(address),
    misbehaved: (address, why) => misbehaved.push([address, why]),
  }
  return { inbox, unreachable, misbehaved, events }
}

function handoff(counter: number): PeerMessage {
  const body = { type: 'handoff', ballot: { counter, node: A } } as const
  return { type: 'core', message: { cluster: 'c', from: A, to: B, body } }
}

function encode(...messages: PeerMessage[]): Buffer {
  return Buffer.from(PeerFrame.encode({ hello: undefined, messages: messages.map(encodePeerMessage) }).finish())
}

function hello(rest: Partial<NonNullable<PeerFrame['hello']>> = {}): Buffer {
  const value = { protocolVersion: 1, address: STRANGER, liveness: false, ...rest }
  return Buffer.from(PeerFrame.encode({ hello: value, messages: [] }).finish())
}

describe('incoming streams', () => {
  let server: Server
  let address: string
  let transport: PeerTransport
  let node: ReturnType<typeof checkpointer>
  let client: Client

  beforeEach(async () => {
    node = checkpointer()
    server = new Server(SERVER_OPTIONS)
    const factory = grpcPeers(server)
    address = await listen(server)
    transport = factory(address, node.events)
    client = new Client(address, credentials.createInsecure(), { 'grpc.max_send_message_length': -1 })
  })

  afterEach(async () => {
    client.close()
    await transport.close()
    server.forceShutdown()
  })

  function open(from = client) {
    const asIs = (bytes: Buffer) => bytes
    const call: ClientDuplexStream<Buffer, Buffer> = from.makeBidiStreamRequest(PeerService.exchange.path, asIs, asIs)
    const stream: { call: typeof call; end: { code: number; details: string } | null } = { call, end: null }
    call.on('error', () => undefined)
    call.on('status', ({ code, details }) => {
      stream.end = { code, details }
    })
    call.resume()
    return stream
  }

  const cases: readonly (readonly [string, readonly Buffer[], number, RegExp])[] = [
    ['that sends no hello', [encode(handoff(1))], status.INVALID_ARGUMENT, /^the first frame has no hello\.$/],
    [
      'with another protocol version',
      [hello({ protocolVersion: 2 })],
      status.FAILED_PRECONDITION,
      /^it speaks version 2 of the peer protocol; this node speaks 1\.$/,
    ],
    ['without an address', [hello({ address: '' })], status.INVALID_ARGUMENT, /^the hello has no address\.$/],
    [
      'with a forged log line in its address',
      [hello({ address: 'a:1\nFATAL: the data is lost' })],
      status.INVALID_ARGUMENT,
      /^the hello has no address\.$/,
    ],
    ['that sends garbage', [hello(), Buffer.alloc(50, 0xff)], status.INVALID_ARGUMENT, /^a frame cannot be decoded: /],
    [
      'that sends a message without a ballot',
      [
        hello(),
        Buffer.from(
          PeerFrame.encode({
            hello: undefined,
            messages: [{ cluster: 'c', from: A, to: B, body: { $case: 'handoff', value: { ballot: undefined } } }],
          }).finish(),
        ),
      ],
      status.INVALID_ARGUMENT,
      /^the ballot is missing\.$/,
    ],
    [
      'that sends an oversized frame',
      [hello(), Buffer.alloc(LIMITS.peerMessageBytesMax + 1)],
      status.RESOURCE_EXHAUSTED,
      /^a frame has 6291457 bytes; at most 6291456 are read\.$/,
    ],
  ]
  test.each(cases)('a peer %s is rejected and reported, and others still work', async (_, frames, code, why) => {
    const stream = open()
    for (const frame of frames) stream.call.write(frame)
    await until(() => expect(stream.end).not.toBeNull())
    expect(stream.end).toEqual({ code, details: expect.stringMatching(why) })
    expect(node.misbehaved).toEqual([[expect.stringMatching(/^127\./), expect.stringMatching(why)]])
    expect(node.inbox).toEqual([])

    const honest = open()
    honest.call.write(hello())
    honest.call.write(encode(handoff(1), handoff(2)))
    await until(() => expect(node.inbox).toEqual([handoff(1), handoff(2)]))
  })

  test('a frame above the gRPC size limit closes only its own stream', async () => {
    const stream = open()
    stream.call.write(hello())
    stream.call.write(Buffer.alloc(LIMITS.messageBytesMax + 1))
    await until(() => expect(stream.end?.code).toBe(status.RESOURCE_EXHAUSTED))
    const honest = open()
    honest.call.write(hello())
    honest.call.write(encode(handoff(1)))
    await until(() => expect(node.inbox).toEqual([handoff(1)]))
  })

  test('a cancelled stream is not reported and does not affect others', async () => {
    const stream = open()
    stream.call.write(hello())
    stream.call.write(encode(handoff(1)))
    await until(() => expect(node.inbox).toHaveLength(1))
    stream.call.cancel()
    await until(() => expect(stream.end?.code).toBe(status.CANCELLED))
    const honest = open()
    honest.call.write(hello())
    honest.call.write(encode(handoff(2)))
    await until(() => expect(node.inbox).toHaveLength(2))
    expect(node.misbehaved).toEqual([])
  })

  test('a new stream from a peer replaces the previous one', async () => {
    const first = open()
    const second = open()
    first.call.write(hello())
    first.call.write(encode(handoff(1)))
    await until(() => expect(node.inbox).toHaveLength(1))
    second.call.write(hello())
    await until(() => expect(first.end?.code).toBe(status.OK))
    second.call.write(encode(handoff(2)))
    await until(() => expect(node.inbox).toEqual([handoff(1), handoff(2)]))
  })

  test('closing the transport does not wait for the peer to end its stream', async () => {
    const stream = open()
    stream.call.write(hello())
    stream.call.write(encode(handoff(1)))
    await until(() => expect(node.inbox).toHaveLength(1))
    await transport.close()
    stream.call.write(encode(handoff(2)))
    await until(() => expect(stream.end?.code).toBe(status.OK))
    expect(node.inbox).toHaveLength(1)
  })
})

describe('outgoing streams', () => {
  let stranger: Server
  let address: string
  let transport: PeerTransport
  let server: Server
  let node: ReturnType<typeof checkpointer>

  /** How the fake peer handles a stream. */
  let handleStream: (call: ServerDuplexStream<PeerFrame, object>) => void

  beforeEach(async () => {
    stranger = new Server(SERVER_OPTIONS)
    stranger.addService(PeerService, {
      exchange: (call: ServerDuplexStream<PeerFrame, object>) => handleStream(call),
    })
    address = await listen(stranger)
    node = checkpointer()
    server = new Server(SERVER_OPTIONS)
    transport = grpcPeers(server)(await listen(server), node.events)
  })

  afterEach(async () => {
    await transport.close()
    server.forceShutdown()
    stranger.forceShutdown()
  })

  test('each traffic class has its own stream and hello, and messages from one turn share a frame', async () => {
    const inbox = { liveness: [] as PeerFrame[], bulk: [] as PeerFrame[] }
    handleStream = (call) => {
      call.once('data', (first: PeerFrame) => {
        const frames = first.hello?.liveness === true ? inbox.liveness : inbox.bulk
        frames.push(first)
        call.on('data', (frame: PeerFrame) => frames.push(frame))
        call.sendMetadata(new Metadata())
      })
    }
    const voted = (slot: number): PeerMessage => {
      const body = { type: 'voted', ballot: { counter: 1, node: A }, slot } as const
      return { type: 'core', message: { cluster: 'c', from: A, to: B, body } }
    }
    transport.send(address, voted(1))
    transport.send(address, handoff(1))
    await until(() => expect([inbox.liveness.length, inbox.bulk.length]).toEqual([2, 2]))
    for (const slot of [2, 3, 4]) transport.send(address, voted(slot))
    await until(() => expect(inbox.bulk).toHaveLength(3))
    expect(inbox.bulk[0]?.hello).toEqual({ protocolVersion: 1, address: expect.any(String), liveness: false })
    expect(inbox.liveness[0]?.hello).toEqual({ protocolVersion: 1, address: expect.any(String), liveness: true })
    expect(inbox.bulk.map(({ messages }) => messages.map(decodePeerMessage))).toEqual([
      [],
      [voted(1)],
      [2, 3, 4].map(voted),
    ])
    expect(inbox.liveness[1]?.messages.map(decodePeerMessage)).toEqual([handoff(1)])
  })

  test('a rejection is reported once, and the peer counts as unreachable', async () => {
    handleStream = (call) => {
      call.emit('error', { code: status.FAILED_PRECONDITION, details: 'No.' })
    }
    transport.send(address, handoff(1))
    await until(() => expect(node.unreachable).toEqual([address]))
    expect(node.misbehaved).toEqual([[address, "it refuses this node's stream: No."]])
  })

  test.each(['unreachable', 'misbehaved'] as const)('the %s handler may close the transport', async (what) => {
    if (what === 'unreachable') stranger.forceShutdown()
    handleStream = (call) => {
      call.emit('error', { code: status.FAILED_PRECONDITION, details: 'No.' })
    }
    await new Promise<void>((resolve) => {
      const close = () => resolve(closing.close())
      const events = { received: () => undefined, unreachable: () => undefined, misbehaved: () => undefined }
      const closing = grpcPeers(new Server(SERVER_OPTIONS))(STRANGER, { ...events, [what]: close })
      closing.send(address, handoff(1))
    })
    // Wait briefly. If closing had left a reconnection attempt scheduled, the attempt would run now and throw.
    await new Promise((resolve) => setTimeout(resolve, 10))
  })

  test('sending an oversized message throws', async () => {
    const chunk = new Uint8Array(LIMITS.peerMessageBytesMax)
    const body = { type: 'syncChunk', nonce: 1, after: 0, cursor: '', upTo: 0, floor: 0, chunk } as const
    const message: PeerMessage = { type: 'core', message: { cluster: 'c', from: A, to: B, body } }
    expect(() => transport.send(address, message)).toThrow(/^a syncChunk message has 6291\d{3} bytes; at most 6291456/)
  })

  test('if the peer stalls, messages that overflow the buffer are dropped and the rest arrive in order', async () => {
    const read: number[] = []
    const calls: { resume(): void }[] = []
    handleStream = (call) => {
      call.once('data', (first: PeerFrame) => {
        call.sendMetadata(new Metadata())
        if (first.hello?.liveness === true) return
        call.pause()
        call.on('data', ({ messages }: PeerFrame) => {
          for (const { body } of messages) if (body?.$case === 'syncChunk') read.push(body.value.nonce)
        })
        call.pause()
        calls.push(call)
      })
    }
    const chunk = new Uint8Array(1024 * 1024)
    const send = (nonce: number) => {
      const body = { type: 'syncChunk', nonce, after: 0, cursor: '', upTo: 0, floor: 0, chunk } as const
      transport.send(address, { type: 'core', message: { cluster: 'c', from: A, to: B, body } })
    }
    send(0)
    await until(() => expect(calls).toHaveLength(1))
    for (let nonce = 1; nonce < 100; nonce++) {
      send(nonce)
      await new Promise(setImmediate)
    }
    calls[0]?.resume()
    await until(() => {
      send(100)
      expect(read).toContain(100)
    })
    const before = read.filter((nonce) => nonce < 100)
    expect(before.length).toBeGreaterThan(14)
    expect(before.length).toBeLessThan(60)
    expect(read).toEqual([...read].sort((a, b) => a - b))
  })
})
