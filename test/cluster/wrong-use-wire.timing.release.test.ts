import { status } from '@grpc/grpc-js'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { LIMITS } from '../../node/shared/limits.ts'
import { PeerFrame, type PeerMessage, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { ClientFrame, type Request, Response, ServerFrame, StoreService } from '../../proto/gen/decree/v1/store.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { stream, tcp, unary } from '../support/raw.ts'
import { commonState, leaders } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const GARBAGE = Buffer.alloc(40, 0xff)
const random = new Random(1)
/**
 * Random bytes from a fixed seed. Unseeded bytes would occasionally look like the start of a valid frame, which would
 * make the tests flaky.
 */
const NOISE = Buffer.from(Array.from({ length: 5_000 }, () => random.below(256)))
const TOO_LARGE = Buffer.alloc(LIMITS.messageBytesMax + 1)
const A = '00000000000000aa'

const session = StoreService.session.path
const exchange = PeerService.exchange.path

const clientFrame = (frame: Partial<ClientFrame>): Buffer =>
  Buffer.from(
    ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests: [], ...frame }).finish(),
  )
const peerHello = (protocolVersion = 1, address = 'stranger:1'): Buffer =>
  Buffer.from(PeerFrame.encode({ hello: { protocolVersion, address, liveness: false }, messages: [] }).finish())
const peerMessage = (message: Partial<PeerMessage>): Buffer =>
  Buffer.from(
    PeerFrame.encode({
      hello: undefined,
      messages: [{ cluster: 'c', from: A, to: A, body: undefined, ...message }],
    }).finish(),
  )
const handoff = { $case: 'handoff', value: { ballot: { counter: 1, node: A } } } as const

describe('three nodes that receive malformed traffic', () => {
  let cluster: ProcessCluster
  let db: Database
  let load: Promise<void>
  let count = 0
  let isOver = false

  beforeAll(async () => {
    cluster = await ProcessCluster.start(3, ['--rotate', 'off'])
    db = await connect({ servers: cluster.addresses })
    await db.put('count', 0)
    load = (async () => {
      for (; !isOver; count += 1) await db.run('put "count" get "count" + $one;', { one: 1 })
    })()
    load.catch(() => undefined)
  })

  /** Checks that the test did not disrupt the well-behaved client that runs in the background. */
  afterEach(async () => {
    const goal = count + 20
    await Promise.race([load, waitFor('further calls', () => count >= goal)])
    expect(cluster.strays).toEqual([])
  })

  afterAll(async () => {
    await db.close()
    await cluster.stop()
  })

  const each = <T>(ask: (address: string) => Promise<T>): Promise<T[]> => Promise.all(cluster.addresses.map(ask))

  it.each([
    ['random bytes', NOISE],
    ['an HTTP/1 request', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['a TLS ClientHello', Buffer.from('16030100c8010000c40303', 'hex')],
    ['garbage after the HTTP/2 preface', Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), NOISE])],
  ])('close a connection that sends %s', async (_, bytes) => {
    for (const tookMs of await each((address) => tcp(address, bytes))) expect(tookMs).toBeLessThan(5_000)
  })

  it.each<readonly [string, readonly Buffer[], code: status, RegExp]>([
    ['garbage', [GARBAGE], status.INVALID_ARGUMENT, /^a frame cannot be decoded: .+\.$/],
    ['garbage after a hello', [clientFrame({}), GARBAGE], status.INVALID_ARGUMENT, /^a frame cannot be decoded: .+\.$/],
    [
      'no hello',
      [clientFrame({ hello: undefined })],
      status.INVALID_ARGUMENT,
      /^the first frame of a session has no hello\.$/,
    ],
    [
      'an unsupported version',
      [clientFrame({ hello: { protocolVersion: 9 } })],
      status.FAILED_PRECONDITION,
      /^this node speaks version 1 of the client protocol, not 9\.$/,
    ],
    ['an oversized frame', [TOO_LARGE], status.RESOURCE_EXHAUSTED, /larger than max/],
  ])('close a client stream that sends %s, and explain why', async (_, frames, code, details) => {
    for (const reply of await each((address) => stream(address, session, frames))) {
      expect(reply).toEqual({ code, details: expect.stringMatching(details), frames: [] })
    }
  })

  it('return a protocol error for a request with an unknown type or no session, and keep the stream open', async () => {
    const requests: Request[] = [
      { number: 1, timeoutMs: 0, kind: undefined },
      { number: 2, timeoutMs: 0, kind: { $case: 'outcome', value: { number: 1 } } },
    ]
    for (const { frames, code } of await each((address) => stream(address, session, [clientFrame({ requests })], 1))) {
      expect(code).toBe(status.OK)
      const responses = frames.flatMap((frame) => ServerFrame.decode(frame).responses)
      expect(responses.map(({ kind }) => kind?.$case === 'failed' && kind.value)).toMatchObject([
        { code: 'protocol_error', message: 'request 1 has an unknown type.', unknown: false },
        { code: 'protocol_error', message: 'request 2 has no session; open one first.', unknown: false },
      ])
    }
  })

  it('reject unary calls that are malformed, too large, or for an unknown method', async () => {
    const { execute, status: tell } = StoreService
    const ask = (path: string, bytes: Buffer) => each((address) => unary(address, path, bytes))
    for (const path of [execute.path, tell.path, '/client.KV/execute', '/grpc.health.v1.Health/Check']) {
      for (const { code, details } of await ask(path, GARBAGE)) {
        expect(code).toBe(status.INVALID_ARGUMENT)
        expect(details).toMatch(/cannot be decoded: .+\.$/)
      }
      for (const { code } of await ask(path, TOO_LARGE)) expect(code).toBe(status.RESOURCE_EXHAUSTED)
    }
    for (const { code, details } of await ask('/decree.v1.Store/Nothing', GARBAGE)) {
      expect(code).toBe(status.UNIMPLEMENTED)
      expect(details).toContain('does not implement the method /decree.v1.Store/Nothing')
    }
    for (const { frames } of await ask(execute.path, Buffer.alloc(0))) {
      const [answer] = frames.map((frame) => Response.decode(frame).kind)
      expect(answer).toMatchObject({
        $case: 'failed',
        value: { code: 'protocol_error', message: 'the request has no program.' },
      })
    }
  })

  it.each<readonly [string, readonly Buffer[], code: status, RegExp]>([
    ['garbage', [GARBAGE], status.INVALID_ARGUMENT, /^a frame cannot be decoded: .+\.$/],
    ['garbage after a hello', [peerHello(), GARBAGE], status.INVALID_ARGUMENT, /^a frame cannot be decoded: .+\.$/],
    ['no hello', [peerMessage({ body: handoff })], status.INVALID_ARGUMENT, /^the first frame has no hello\.$/],
    ['no address', [peerHello(1, '')], status.INVALID_ARGUMENT, /^the hello has no address\.$/],
    [
      'an unsupported version',
      [peerHello(9)],
      status.FAILED_PRECONDITION,
      /^it speaks version 9 of the peer protocol; this node speaks 1\.$/,
    ],
    [
      'an unknown message',
      [peerHello(), peerMessage({})],
      status.INVALID_ARGUMENT,
      /^a message from node 00000000000000aa has a missing or unknown body\.$/,
    ],
    [
      'an invalid sender id',
      [peerHello(), peerMessage({ from: 'me', body: handoff })],
      status.INVALID_ARGUMENT,
      /^the sender is "me", not 16 lower-case hexadecimal digits\.$/,
    ],
    [
      'an incomplete message',
      [peerHello(), peerMessage({ body: { $case: 'handoff', value: { ballot: undefined } } })],
      status.INVALID_ARGUMENT,
      /^the ballot is missing\.$/,
    ],
    [
      'an oversized frame',
      [peerHello(), Buffer.alloc(LIMITS.peerMessageBytesMax + 1)],
      status.RESOURCE_EXHAUSTED,
      /^a frame has 6291457 bytes; at most 6291456 are read\.$/,
    ],
  ])('close a peer stream that sends %s, explain why, and log it once', async (_, frames, code, details) => {
    const send = () => each((address) => stream(address, exchange, frames))
    for (const reply of [...(await send()), ...(await send())]) {
      expect(reply).toEqual({ code, details: expect.stringMatching(details), frames: [] })
    }
    const sentence = (await send())[0]?.details ?? ''
    for (const address of cluster.addresses) {
      const logLines = await waitFor('the log message', () => {
        const lines = cluster
          .output(address)
          .split('\n')
          .filter((line) => line.includes(sentence))
        return lines.length > 0 && lines
      })
      expect(logLines.length).toBeLessThanOrEqual(SENDERS)
    }
  })

  /**
   * A node logs each error once per sender. These tests use two senders: one identifies itself in a hello message, and
   * the other is anonymous.
   */
  const SENDERS = 2

  it('close a peer stream whose frame exceeds gRPC’s message size limit', async () => {
    for (const { code } of await each((address) => stream(address, exchange, [peerHello(), TOO_LARGE]))) {
      expect(code).toBe(status.RESOURCE_EXHAUSTED)
    }
  })

  it('ignore a node from another cluster, and log it once', async () => {
    const standing = { progress: 1, witnessed: 0, slot: 0, checksum: 0 }
    const strange = peerMessage({ cluster: 'another', standing, body: handoff })
    await each((address) => stream(address, exchange, [peerHello(), strange, strange], 0))
    for (const address of cluster.addresses) {
      const logLines = await waitFor(
        'the log message',
        () => cluster.output(address).match(/ignoring messages from a node of another cluster.*/g) ?? false,
      )
      expect(logLines).toEqual([expect.stringContaining(`peer=${A}`)])
    }
  })

  it('finish with no lost or duplicated writes, and still have a leader', async () => {
    isOver = true
    await load
    expect(await db.get('count')).toBe(count)
    await waitFor('equal states', () => commonState(cluster.addresses))
    expect(await leaders(cluster.addresses)).toHaveLength(1)
    for (const address of cluster.addresses) expect(cluster.output(address)).not.toMatch(/FATAL|^ +at /m)
  })
})
