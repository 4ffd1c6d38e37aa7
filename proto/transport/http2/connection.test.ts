import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { status } from '@grpc/grpc-js'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { rounds } from '../../../test/support/rounds.ts'
import { nextTurn } from '../../util/timers.ts'
import { Http2Connection, type ServerProfile } from './connection.ts'
import {
  ACK,
  COMPRESSION_ERROR,
  CONTINUATION,
  DATA,
  END_STREAM,
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  frame,
  GOAWAY,
  HEADERS,
  headersFrames,
  numbersFrame,
  OPENINGS,
  PADDED,
  PAYLOAD_BYTES_MAX,
  PING,
  PRIORITY_FRAME,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
  RST_STREAM,
  SETTINGS,
  STREAM_CLOSED,
  STREAM_WINDOW_BYTES,
  UINT31_MAX,
  WINDOW_UPDATE,
} from './frames.ts'
import { encodeHeaders } from './hpack.ts'
import type { Stream } from './stream.ts'

const REQUEST = { ':method': 'POST', ':scheme': 'http', ':path': '/test' }
const opening = (id: number, more = {}) => headersFrames(id, encodeHeaders({ ...REQUEST, ...more }), 0)
const message = (text: string) => Buffer.concat([Buffer.of(0, 0, 0, 0, text.length), Buffer.from(text)])
const times = (count: number, make: (index: number) => Buffer) =>
  Buffer.concat(Array.from({ length: count }, (_, index) => make(index)))
/** A DATA frame of the maximum size that contains exactly one gRPC message. */
const FULL = frame(DATA, 0, 1, Buffer.concat([Buffer.of(0, 0, 0, 0x3f, 0xfb), Buffer.alloc(PAYLOAD_BYTES_MAX - 5)]))
const WINDOW_FRAMES = STREAM_WINDOW_BYTES / PAYLOAD_BYTES_MAX

/** Creates a server connection with the test as its client. If `isRead` is false, the client never reads the output. */
function serve(isRead = true, profile?: ServerProfile) {
  const sent: Buffer[] = []
  const socket = new Duplex({
    read: () => {},
    writev: (chunks, done) => {
      server.writes += 1
      for (let rest = Buffer.concat(chunks.map(({ chunk }) => chunk)); rest.length > 0; ) {
        const size = 9 + rest.readUIntBE(0, 3)
        sent.push(rest.subarray(0, size))
        rest = rest.subarray(size)
      }
      if (isRead) done()
    },
  })
  const streams: Stream[] = []
  const events: unknown[] = []
  const server = { sent, streams, events, socket, why: '', writes: 0 }
  const connection = new Http2Connection(
    {
      called: (_, accept) => {
        const stream = accept({
          message: (bytes) => events.push(bytes.length > 100 ? bytes.length : String(bytes)),
          finished: () => events.push('finished'),
          misread: ({ code }) => events.push({ code }),
          closed: () => events.push('closed'),
        })
        streams.push(stream)
      },
      closed: (why) => Object.assign(server, { why }),
    },
    profile,
  )
  socket.push(OPENINGS.client)
  connection.attach(Object.assign(socket, { setNoDelay: () => {} }) as unknown as Socket)
  const receive = async (...chunks: readonly Buffer[]) => {
    for (const chunk of chunks) socket.push(chunk)
    do await nextTurn()
    while (socket.readableLength > 0 && !socket.destroyed)
  }
  return Object.assign(server, { receive })
}

describe('the server side of a connection', () => {
  it('reads the same messages regardless of frame and packet boundaries', async () => {
    const texts = ['', 'a', 'second', '', 'the last one']
    const data = Buffer.concat(texts.map(message))
    const cut = (bytes: Buffer, size: number) =>
      Array.from({ length: Math.ceil(bytes.length / size) }, (_, n) => bytes.subarray(n * size, (n + 1) * size))
    const size = fc.integer({ min: 1, max: 50 })
    await fc.assert(
      fc.asyncProperty(size, size, async (frameBytes, packetBytes) => {
        const frames = cut(data, frameBytes).map((chunk) => frame(DATA, 0, 1, chunk))
        const { receive, events } = serve()
        await receive(...cut(Buffer.concat([opening(1), ...frames, frame(DATA, END_STREAM, 1)]), packetBytes))
        expect(events).toEqual([...texts, 'finished'])
      }),
    )
  })

  it('buffers the messages of a paused stream, and replenishes the window only once they are read', async () => {
    const { receive, events, streams, sent } = serve()
    await receive(opening(1))
    streams[0]?.pause()
    sent.length = 0
    await receive(times(WINDOW_FRAMES, () => FULL))
    expect([events, sent]).toEqual([[], []])
    streams[0]?.resume()
    await receive()
    expect(events).toHaveLength(WINDOW_FRAMES)
    expect(sent).toEqual([numbersFrame(WINDOW_UPDATE, 1, STREAM_WINDOW_BYTES)])
  })

  it('reports the end of a paused stream after its messages', async () => {
    const { receive, events, streams } = serve()
    await receive(opening(1))
    streams[0]?.pause()
    await receive(frame(DATA, END_STREAM, 1, message('a')))
    expect(events).toEqual([])
    streams[0]?.resume()
    await receive()
    expect(events).toEqual(['a', 'finished'])
  })

  it('respects the connection window, and sends the status after all the data', async () => {
    const { receive, streams, sent } = serve()
    await receive(opening(1))
    sent.length = 0
    streams[0]?.write(Buffer.alloc(100_000))
    streams[0]?.end({ 'grpc-status': '0' })
    const dataBytes = () => sent.reduce((sum, bytes) => sum + (bytes[3] === DATA ? bytes.length - 9 : 0), 0)
    expect([dataBytes(), sent.at(-1)?.[3]]).toEqual([65_535, DATA])
    await receive(numbersFrame(WINDOW_UPDATE, 0, 50_000))
    expect([dataBytes(), ...sent.slice(-2).map((bytes) => bytes[3])]).toEqual([100_005, HEADERS, RST_STREAM])
  })

  it('sends the frames of a large message in one write', async () => {
    const server = serve()
    await server.receive(opening(1), numbersFrame(WINDOW_UPDATE, 0, 2 ** 20))
    const before = server.writes
    const large = Buffer.alloc(650_000, 'pattern')
    server.streams[0]?.write(large)
    const data = server.sent.filter((bytes) => bytes[3] === DATA).map((bytes) => bytes.subarray(9))
    expect([server.writes - before, Buffer.concat(data).subarray(5).equals(large)]).toEqual([1, true])
  })

  it.each([
    ['compressed', Buffer.of(1, 0, 0, 0, 0), status.INTERNAL],
    ['too large', Buffer.of(0, 0, 0x80, 0, 1), status.RESOURCE_EXHAUSTED],
  ])('stops reading a stream after a message that is %s', async (_, prefix, code) => {
    const { receive, events } = serve()
    await receive(opening(1), frame(DATA, 0, 1, prefix), frame(DATA, 0, 1, message('a')))
    expect(events).toEqual([{ code }])
  })

  it('rejects more than 16 concurrent calls', async () => {
    const { receive, streams, sent } = serve()
    await receive(times(17, (index) => opening(2 * index + 1)))
    expect([streams.length, sent.at(-1)]).toEqual([16, numbersFrame(RST_STREAM, 33, REFUSED_STREAM)])
    await receive(numbersFrame(RST_STREAM, 1, 0), opening(35))
    expect(streams).toHaveLength(17)
  })

  it('sends GOAWAY after 1,000 calls, even if each is reset immediately', async () => {
    const { receive, streams, sent } = serve()
    await receive(
      times(1_100, (index) => Buffer.concat([opening(2 * index + 1), numbersFrame(RST_STREAM, 2 * index + 1, 0)])),
    )
    expect(streams).toHaveLength(1_000)
    expect(sent).toContainEqual(numbersFrame(GOAWAY, 0, 1_999, 0))
  })

  it('stops writing to the socket while the client is not reading, even if the windows are open', async () => {
    const { receive, streams, socket } = serve(false)
    await receive(opening(1), numbersFrame(WINDOW_UPDATE, 0, 2 ** 30))
    streams[0]?.write(Buffer.alloc(STREAM_WINDOW_BYTES))
    expect(Math.round(socket.writableLength / 2 ** 20)).toBe(1)
  })

  it('answers any number of pings as long as the client reads the replies', async () => {
    const server = serve()
    for (let round = 0; round < 5; round += 1)
      await server.receive(times(500, () => frame(PING, 0, 0, Buffer.alloc(8))))
    expect([server.why, server.sent.filter((bytes) => bytes[3] === PING).length]).toEqual(['', 2_500])
  })

  it('yields to the event loop after a read that contains many frames', async () => {
    const { receive, events, socket } = serve()
    await receive(opening(1))
    const many = times(500, () => frame(DATA, 0, 1, message('')))
    socket.push(many)
    socket.push(many)
    expect(events).toHaveLength(500)
    await receive()
    expect(events).toHaveLength(1_000)
  })

  it.each([
    ['more data than the window allows', times(WINDOW_FRAMES + 1, () => FULL)],
    ['a frame that is too large', frame(DATA, 0, 1, Buffer.alloc(PAYLOAD_BYTES_MAX + 1))],
    ['more padding than payload', frame(DATA, PADDED, 1, Buffer.of(1))],
    ['a frame of the wrong size', frame(WINDOW_UPDATE, 0, 0, Buffer.of(1))],
    ['an interrupted header block', Buffer.concat([frame(HEADERS, 0, 3), frame(DATA, 0, 1)])],
    ['headers of a stream that was never opened', opening(4)],
    [
      'headers that are too large',
      times(5, (index) => frame(index === 0 ? HEADERS : CONTINUATION, 0, 3, Buffer.alloc(PAYLOAD_BYTES_MAX))),
    ],
    ['frames whose replies are not read', times(10_000, () => frame(PING, 0, 0, Buffer.alloc(8)))],
  ])('closes the connection and its streams after %s', async (why, bytes) => {
    const server = serve(false)
    await server.receive(opening(1))
    server.streams[0]?.pause()
    await server.receive(bytes)
    expect(server.why).toContain(why)
    expect([server.socket.destroyed, server.events]).toEqual([true, ['closed']])
  })

  it('survives arbitrary frames, and closes every stream exactly once', async () => {
    const any = fc.oneof(
      fc.nat(4).map((index) => opening(2 * index + 1)),
      fc
        .tuple(fc.nat(10), fc.constantFrom(0, 1, 4, 5, 8, 0x24, 0xff), fc.nat(5), fc.uint8Array({ maxLength: 12 }))
        .map((parts) => frame(...parts)),
    )
    await fc.assert(
      fc.asyncProperty(fc.array(any, { maxLength: 12 }), async (frames) => {
        const { receive, socket, events, streams } = serve()
        await receive(...frames)
        socket.destroy()
        await receive()
        expect(events.filter((event) => event === 'closed')).toHaveLength(streams.length)
      }),
      { numRuns: rounds(1_000, 200) },
    )
  })
})

describe('the errors that RFC 9113 requires', () => {
  const setting = (hex: string) => frame(SETTINGS, 0, 0, Buffer.from(hex, 'hex'))
  const block = (...parts: Record<string, string>[]) => headersFrames(5, Buffer.concat(parts.map(encodeHeaders)), 0)
  const END = frame(DATA, END_STREAM, 5)

  it.each([
    ['DATA on stream 0', frame(DATA, 0, 0), PROTOCOL_ERROR],
    ['HEADERS on stream 0', opening(0), PROTOCOL_ERROR],
    ['PRIORITY on stream 0', frame(PRIORITY_FRAME, 0, 0, Buffer.alloc(5)), PROTOCOL_ERROR],
    ['RST_STREAM on stream 0', numbersFrame(RST_STREAM, 0, 0), PROTOCOL_ERROR],
    ['SETTINGS on a stream', frame(SETTINGS, 0, 3), PROTOCOL_ERROR],
    ['PING on a stream', numbersFrame(PING, 3, 0, 0), PROTOCOL_ERROR],
    ['GOAWAY on a stream', numbersFrame(GOAWAY, 3, 0, 0), PROTOCOL_ERROR],
    ['DATA on an idle stream', END, PROTOCOL_ERROR],
    ['RST_STREAM on an idle stream', numbersFrame(RST_STREAM, 5, 0), PROTOCOL_ERROR],
    ['WINDOW_UPDATE on an idle stream', numbersFrame(WINDOW_UPDATE, 5, 1), PROTOCOL_ERROR],
    ['a decreasing stream id', opening(1), PROTOCOL_ERROR],
    ['a reused stream id', Buffer.concat([numbersFrame(RST_STREAM, 3, 0), opening(3)]), STREAM_CLOSED],
    ['a long RST_STREAM', numbersFrame(RST_STREAM, 3, 0, 0), FRAME_SIZE_ERROR],
    ['a short PRIORITY', numbersFrame(PRIORITY_FRAME, 3, 0), FRAME_SIZE_ERROR],
    ['a short GOAWAY', numbersFrame(GOAWAY, 0, 0), FRAME_SIZE_ERROR],
    ['an acknowledgement with settings', frame(SETTINGS, ACK, 0, Buffer.alloc(6)), FRAME_SIZE_ERROR],
    ['an invalid push setting', setting('000200000002'), PROTOCOL_ERROR],
    ['a small frame size setting', setting('000500003fff'), PROTOCOL_ERROR],
    ['a large frame size setting', setting('000501000000'), PROTOCOL_ERROR],
    ['a large window setting', setting('000480000000'), FLOW_CONTROL_ERROR],
    ['an empty window update', numbersFrame(WINDOW_UPDATE, 0, 0), PROTOCOL_ERROR],
    ['a window overflow', numbersFrame(WINDOW_UPDATE, 0, UINT31_MAX), FLOW_CONTROL_ERROR],
    ['an invalid header block', headersFrames(5, Buffer.of(0x80), 0), COMPRESSION_ERROR],
  ])('%s is a connection error', async (_, bytes, code) => {
    const { receive, sent, socket } = serve()
    await receive(opening(3), bytes)
    expect([sent.at(-1), socket.destroyed]).toEqual([numbersFrame(GOAWAY, 0, 3, code), true])
  })

  it.each([
    ['an uppercase name', [opening(5, { Name: '' })], PROTOCOL_ERROR],
    ['a line break in a value', [opening(5, { name: 'a\nb' })], PROTOCOL_ERROR],
    ['a connection header', [opening(5, { connection: 'close' })], PROTOCOL_ERROR],
    ['an invalid te header', [opening(5, { te: 'gzip' })], PROTOCOL_ERROR],
    ['an unknown pseudo-header', [opening(5, { ':status': '200' })], PROTOCOL_ERROR],
    ['a late pseudo-header', [opening(5, { name: '', ':authority': 'a' })], PROTOCOL_ERROR],
    ['a repeated pseudo-header', [block(REQUEST, { ':path': '/' })], PROTOCOL_ERROR],
    ['a missing pseudo-header', [block({ ':path': '/' })], PROTOCOL_ERROR],
    ['an empty path', [opening(5, { ':path': '' })], PROTOCOL_ERROR],
    ['a short body', [opening(5, { 'content-length': '1' }), END], PROTOCOL_ERROR],
    ['a long body', [opening(5, { 'content-length': '1' }), frame(DATA, 0, 5, message(''))], PROTOCOL_ERROR],
    ['a trailer without END_STREAM', [opening(5), block({ name: '' })], PROTOCOL_ERROR],
    ['DATA after END_STREAM', [opening(5), END, END], STREAM_CLOSED],
    ['HEADERS after END_STREAM', [opening(5), END, opening(5)], STREAM_CLOSED],
    ['DATA after RST_STREAM', [opening(5), numbersFrame(RST_STREAM, 5, 0), END], STREAM_CLOSED],
    ['an empty window update', [opening(5), numbersFrame(WINDOW_UPDATE, 5, 0)], PROTOCOL_ERROR],
    ['a window overflow', [opening(5), numbersFrame(WINDOW_UPDATE, 5, UINT31_MAX)], FLOW_CONTROL_ERROR],
    ['an oversized header list', [headersFrames(5, Buffer.alloc(10_000, 0x90), 0)], ENHANCE_YOUR_CALM],
  ])('%s is a stream error, after which frames in flight are ignored', async (_, frames, code) => {
    const { receive, sent, events, socket } = serve()
    await receive(opening(3), ...frames)
    expect(sent.at(-1)).toEqual(numbersFrame(RST_STREAM, 5, code))
    sent.length = 0
    await receive(END, block({ name: '' }), frame(DATA, 0, 3, message('alive')))
    expect([sent, events.at(-1), socket.destroyed]).toEqual([[], 'alive', false])
  })

  it('a corrupted conversation never closes the connection without a GOAWAY', async () => {
    const valid = Buffer.concat([
      setting('00040000ffff'),
      opening(3),
      opening(5, { 'content-length': '6' }),
      frame(DATA, 0, 5, message('a')),
      numbersFrame(WINDOW_UPDATE, 3, 1),
      END,
      numbersFrame(PING, 0, 0, 0),
      numbersFrame(RST_STREAM, 3, 0),
    ])
    const offset = fc.noBias(fc.nat(valid.length - 1))
    await fc.assert(
      fc.asyncProperty(fc.array(fc.tuple(offset, fc.nat(7)), { maxLength: 4 }), offset, async (flips, cut) => {
        const bytes = Buffer.from(valid)
        for (const [at, bit] of flips) bytes[at]! ^= 1 << bit
        const { receive, socket, sent, events, streams } = serve()
        await receive(bytes.subarray(0, cut), bytes.subarray(cut))
        if (socket.destroyed) expect(sent.map((each) => each[3])).toContain(GOAWAY)
        socket.destroy()
        await receive()
        expect(events.filter((event) => event === 'closed')).toHaveLength(streams.length)
      }),
      { numRuns: rounds(10_000, 500) },
    )
  })
})

describe('a server with many calls on one connection', () => {
  const MANY = { opening: OPENINGS.server, tableBytes: 0, callsMax: 1_000, lifetimeCallsMax: Number.POSITIVE_INFINITY }

  it('closes the connection when incomplete messages take too much memory', async () => {
    const server = serve(true, MANY)
    const mibs = 7
    for (let id = 1; id < 100 && server.why === ''; id += 2) {
      const part = frame(DATA, 0, id, Buffer.alloc(PAYLOAD_BYTES_MAX))
      const start = frame(DATA, 0, id, Buffer.of(0, 0, 0x80, 0, 0))
      await server.receive(opening(id), start, ...Array<Buffer>(mibs * 64).fill(part))
    }
    expect(server.why).toBe('HTTP/2 protocol error: too much data in incomplete messages')
    // Incomplete messages are limited to 256 MiB in total. The server accepts slightly more, because it checks the
    // total only once per 4 MiB received.
    expect(server.streams.length).toBe(Math.ceil((256 + 4) / mibs))
  })

  it('closes the connection when the client does not read response headers', async () => {
    const server = serve(false, MANY)
    for (let id = 1; id < 2_000 && server.why === ''; id += 2) {
      await server.receive(opening(id))
      server.streams.at(-1)?.end({ 'grpc-message': 'x'.repeat(16_000) })
    }
    expect(server.why).toBe('HTTP/2 protocol error: calls whose responses are not read')
  })
})
