import type { Socket } from 'node:net'
import { setImmediate } from '../../util/timers.ts'
import {
  ACK,
  CONTINUATION,
  DATA,
  DEFAULT_TABLE_BYTES,
  DEFAULT_WINDOW_BYTES,
  END_HEADERS,
  END_STREAM,
  FRAME_HEADER_BYTES,
  frame,
  GOAWAY,
  HEADER_TABLE_SIZE,
  HEADERS,
  INITIAL_WINDOW_SIZE,
  NO_ERROR,
  numbersFrame,
  OPENINGS,
  PADDED,
  PAYLOAD_BYTES_MAX,
  PING,
  PREFACE,
  PRIORITY,
  PUSH_PROMISE,
  REFUSED_STREAM,
  RST_STREAM,
  SETTINGS,
  UINT31_MAX,
  Violation,
  WINDOW_UPDATE,
} from './frames.ts'
import { HeaderTable } from './header-table.ts'
import { decodeHeaders, encodeHeaders, type Headers } from './hpack.ts'
import { Stream, type StreamConnection, type StreamEvents, type WriteCallback } from './stream.ts'
import { Unread } from './unread.ts'

export interface ConnectionEvents {
  /** Called when the HTTP/2 handshake has completed. */
  ready?(): void
  /** Called on the server when the client starts a call. The handler must call `accept` synchronously. */
  called?(headers: Headers, accept: (events: StreamEvents) => Stream): void
  /** Called when the connection stops accepting new streams. */
  retired?(): void
  /** Called when the connection has closed. No further events follow. */
  closed?(why: string): void
}

/** A server's per-connection settings and limits. */
export interface ServerProfile {
  /** The server's first `SETTINGS` frame. */
  readonly opening: Buffer
  /** The size of the dynamic header table, as advertised in `opening`. */
  readonly tableBytes: number
  /** The maximum number of concurrent calls. */
  readonly callsMax: number
  /**
   * The maximum number of calls over the lifetime of a connection. `callsMax` alone does not prevent overload: a client
   * that resets each call immediately has few concurrent calls, but can start calls faster than the server handles
   * them.
   */
  readonly lifetimeCallsMax: number
}

/**
 * The profile for Decree's own clients. They need only two gRPC streams per connection: one for requests and one for
 * watches.
 */
const DIRECT_PROFILE: ServerProfile = { opening: OPENINGS.server, tableBytes: 0, callsMax: 16, lifetimeCallsMax: 1_000 }

/** An HPACK instruction that sets the size of the sender's dynamic header table to 0. */
const EMPTY_TABLE = Buffer.of(0x20)

/**
 * The connection-level flow-control window. It can be large because the per-stream windows already bound memory use.
 */
const WINDOW_BYTES = 2 ** 30
/**
 * Streams stop sending data while the socket's write buffer exceeds this size, even if flow control would allow more.
 */
const UNWRITTEN_BYTES_MAX = 2 ** 20
/**
 * We close the connection if a call arrives while the write buffer exceeds this size. Flow control does not cover
 * response headers, so a client could otherwise exhaust our memory by starting calls and never reading the responses.
 */
const UNWRITTEN_HEADERS_BYTES_MAX = 8 * 2 ** 20
/**
 * The connection is closed if its streams together buffer more unread data than this. The total is checked after every
 * `UNREAD_CHECK_BYTES` of input.
 */
const UNREAD_BYTES_MAX = 256 * 2 ** 20
const UNREAD_CHECK_BYTES = 4 * 2 ** 20
/** The maximum size of an incoming header block. If the peer sends a larger one, the connection is closed. */
const HEADERS_BYTES_MAX = 64 * 1024
/** The maximum number of queued reply frames, such as PING acknowledgements. Exceeding it closes the connection. */
const REPLIES_MAX = 1_000
/**
 * If one socket read contains more than this many frames and messages, yield to the event loop before reading again.
 */
const FRAMES_PER_TURN_MAX = 256

const DROPPED = 'Connection dropped'

/**
 * One end of an HTTP/2 connection that carries gRPC streams. This class works directly on a socket, with far less
 * overhead than `node:http2` and grpc-js.
 *
 * With `node:http2`, transaction throughput would drop by a sixth, and a leader could not send heartbeats while running
 * a long program. See "What a frame costs" in docs/internals/performance.md.
 */
export class Http2Connection implements StreamConnection {
  isReady = false
  /** Whether the peer is a Decree node rather than an HTTP/2 proxy, judging by its first SETTINGS frame. */
  isDirect = false
  readonly #events: ConnectionEvents
  readonly #isServer: boolean
  readonly #profile: ServerProfile
  readonly #table: HeaderTable
  /**
   * Whether our header blocks start by announcing the size of the HPACK dynamic table. We never use that table, but
   * HPACK still requires the announcement if the client lowers the table's size limit.
   */
  #sendsTableSizeUpdate = false
  #socket: Socket | null = null
  readonly #streams = new Map<number, Stream>()
  /** The id of the latest stream. Client-initiated streams have odd ids. */
  #lastId = -1
  /** The initial window that the peer grants to new streams. */
  #streamWindow = DEFAULT_WINDOW_BYTES
  /** The connection-level send window, in bytes. */
  #window = DEFAULT_WINDOW_BYTES
  readonly #unread = new Unread()
  /** Bytes received but not yet credited back to the peer's window. */
  #uncreditedBytes = 0
  /** A partially received header block. */
  #partialHeaders: { readonly id: number; readonly isLast: boolean; readonly block: Unread } | null = null
  #queuedReplies = 0
  /** The number of data bytes received since `#checkUnread` last ran. */
  #uncheckedBytes = 0
  #isRetired = false
  #isClosed = false

  /** Creates the server end of a connection if `events.called` is defined, and the client end otherwise. */
  constructor(events: ConnectionEvents, profile = DIRECT_PROFILE) {
    this.#profile = profile
    this.#table = new HeaderTable(profile.tableBytes)
    this.#events = events
    this.#isServer = events.called !== undefined
  }

  /** Whether further streams can be opened. */
  get isUsable(): boolean {
    return !this.#isRetired
  }

  get room(): number {
    return (this.#socket?.writableLength ?? 0) > UNWRITTEN_BYTES_MAX ? 0 : this.#window
  }

  /**
   * Attaches the connection to a socket. Before calling this method, a client must send the HTTP/2 connection preface,
   * and a server must validate the preface without consuming it.
   */
  attach(socket: Socket): void {
    this.#socket = socket
    if (this.#isServer) {
      socket.read(PREFACE.length)
      socket.write(this.#profile.opening)
    }
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#receive(chunk, socket))
    socket.on('error', (error) => this.close(this.isReady ? DROPPED : error.message))
    for (const event of ['end', 'close']) {
      socket.on(event, () => this.close(this.isReady ? DROPPED : 'Failed to connect'))
    }
    socket.on('drain', () => this.#adjustWindows(0))
    socket.resume()
    socket.write(numbersFrame(WINDOW_UPDATE, 0, WINDOW_BYTES))
  }

  /** Starts a call. Nothing is sent until the connection is ready. */
  open(headers: Headers, events: StreamEvents): Stream {
    const stream = this.#add(this.#lastId + 2, false, events)
    if (this.#isRetired) stream.abort('The connection is closed')
    stream.sendHeaders(headers)
    return stream
  }

  /** Sends a PING frame, which the peer must acknowledge. */
  ping(): void {
    this.write(frame(PING, 0, 0, Buffer.alloc(8)))
  }

  /** Sends a keepalive frame that needs no reply. */
  sendKeepalive(): void {
    this.#uncreditedBytes -= 1
    this.write(numbersFrame(WINDOW_UPDATE, 0, 1))
  }

  /** Stops accepting new calls, and closes the connection when the last call finishes. */
  goAway(): void {
    if (this.#isRetired) return
    this.write(numbersFrame(GOAWAY, 0, this.#isServer ? Math.max(0, this.#lastId) : 0, NO_ERROR))
    this.#retire()
  }

  /** Closes the connection and its streams immediately. Idempotent. */
  close(why = 'The connection is closed'): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#socket?.destroy()
    for (const stream of this.#streams.values()) stream.abort(why)
    this.#retire()
    this.#events.closed?.(why)
  }

  write(frames: Uint8Array, written?: WriteCallback): void {
    if (this.#socket?.writable === true) this.#socket.write(frames, written)
  }

  encodeHeaders(headers: Headers): Buffer {
    return this.#sendsTableSizeUpdate ? Buffer.concat([EMPTY_TABLE, encodeHeaders(headers)]) : encodeHeaders(headers)
  }

  batch(act: () => void): void {
    this.#socket?.cork()
    act()
    this.#socket?.uncork()
  }

  writeData(bytes: Uint8Array, payloadBytes: number, written?: WriteCallback): void {
    this.#window -= payloadBytes
    this.write(bytes, written)
  }

  forget({ id }: Stream): void {
    this.#streams.delete(id)
    this.#endIfDone()
  }

  #retire(): void {
    const wasRetired = this.#isRetired
    this.#isRetired = true
    if (!wasRetired) this.#events.retired?.()
    this.#endIfDone()
  }

  #endIfDone(): void {
    // Destroying the socket could lose the last responses, so close just our sending side. The peer closes the
    // connection after it has read those responses.
    if (this.#isRetired && !this.#isClosed && this.#streams.size === 0) this.#socket?.end()
  }

  #add(id: number, isKnown: boolean, events: StreamEvents): Stream {
    const stream = new Stream(this, id, this.#streamWindow, isKnown, events)
    this.#lastId = id
    this.#streams.set(id, stream)
    return stream
  }

  #receive(chunk: Buffer, socket: Socket): void {
    const unread = this.#unread
    unread.add(chunk, 0, chunk.length)
    let count = 0
    try {
      while (unread.length >= FRAME_HEADER_BYTES && !this.#isClosed) {
        const { bytes, start } = unread
        const size = bytes.readUInt32BE(start) >>> 8
        if (size > PAYLOAD_BYTES_MAX) throw new Violation('a frame that is too large')
        if (unread.length < FRAME_HEADER_BYTES + size) break
        unread.skip(FRAME_HEADER_BYTES + size)
        count += 1 + this.#handleFrame(bytes, start, size)
      }
    } catch (error) {
      if (!(error instanceof Violation)) throw error
      return this.close(error.message)
    }
    if (count <= FRAMES_PER_TURN_MAX) return
    socket.pause()
    setImmediate(() => socket.resume())
  }

  /** Handles the frame at offset `at`. Returns the number of gRPC messages that end in this frame. */
  #handleFrame(bytes: Buffer, at: number, size: number): number {
    const type = bytes[at + 3] ?? 0
    const flags = bytes[at + 4] ?? 0
    const id = bytes.readUInt32BE(at + 5) & UINT31_MAX
    let start = at + FRAME_HEADER_BYTES
    let end = start + size
    if (!this.isReady && type !== SETTINGS) throw new Violation('a frame before the settings')
    if ((type === CONTINUATION) !== (this.#partialHeaders !== null)) throw new Violation('an interrupted header block')
    if (type <= HEADERS) {
      if (flags & PADDED) end -= bytes[start++] ?? 0
      if (type === HEADERS && flags & PRIORITY) start += 5
      if (start > end) throw new Violation('a frame with more padding than payload')
    }
    if (type !== DATA) {
      this.#handleControlFrame(type, flags, id, bytes.subarray(start, end))
      return 0
    }
    this.#uncreditedBytes += size
    if (this.#uncreditedBytes >= WINDOW_BYTES / 2) {
      this.write(numbersFrame(WINDOW_UPDATE, 0, this.#uncreditedBytes))
      this.#uncreditedBytes = 0
    }
    this.#uncheckedBytes += size
    if (this.#uncheckedBytes >= UNREAD_CHECK_BYTES) this.#checkUnread()
    const stream = this.#streams.get(id)
    if (stream?.isKnown !== true) return 0
    const count = stream.receiveData(bytes, start, end, size)
    if (flags & END_STREAM) stream.receiveEnd()
    return count
  }

  #checkUnread(): void {
    this.#uncheckedBytes = 0
    let bytes = 0
    for (const stream of this.#streams.values()) bytes += stream.unreadBytes
    if (bytes > UNREAD_BYTES_MAX) throw new Violation('too much data in incomplete messages')
  }

  #handleControlFrame(type: number, flags: number, id: number, payload: Buffer): void {
    switch (type) {
      case HEADERS:
      case CONTINUATION:
        return this.#handleHeaders(flags, id, payload)
      case RST_STREAM:
        return this.#streams.get(id)?.abort(`Received RST_STREAM with code ${readUint31(payload)}`)
      case SETTINGS:
        return flags & ACK ? undefined : this.#handleSettings(payload)
      case PING:
        if (payload.length !== 8) throw new Violation('a ping of the wrong size')
        return flags & ACK ? undefined : this.#reply(frame(PING, ACK, 0, payload))
      case GOAWAY: {
        const lastId = readUint31(payload)
        for (const stream of this.#streams.values()) if (!this.#isServer && stream.id > lastId) stream.abort(DROPPED)
        // Reply with our own GOAWAY. Otherwise a Node.js server would keep the connection open.
        return this.goAway()
      }
      case WINDOW_UPDATE:
        if (id !== 0) return this.#streams.get(id)?.adjustWindow(readUint31(payload))
        this.#window += readUint31(payload)
        return this.#adjustWindows(0)
      case PUSH_PROMISE:
        throw new Violation('a push, which is disabled')
      // Ignore any frame type that is not listed above. HTTP/2 requires this for unknown types.
    }
  }

  #handleSettings(payload: Buffer): void {
    if (payload.length % 6 !== 0) throw new Violation('truncated settings')
    const before = this.#streamWindow
    for (let at = 0; at < payload.length; at += 6) {
      const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)]
      if (id === INITIAL_WINDOW_SIZE) this.#streamWindow = value
      if (id === HEADER_TABLE_SIZE && value < DEFAULT_TABLE_BYTES)
        this.#sendsTableSizeUpdate = this.#profile !== DIRECT_PROFILE
    }
    this.#reply(frame(SETTINGS, ACK, 0))
    const wasReady = this.isReady
    if (!wasReady) this.isDirect = payload.equals(OPENINGS.server.subarray(FRAME_HEADER_BYTES))
    this.isReady = true
    this.#adjustWindows(this.#streamWindow - before)
    if (!wasReady) this.#events.ready?.()
  }

  #adjustWindows(bytes: number): void {
    for (const stream of this.#streams.values()) stream.adjustWindow(bytes)
  }

  #handleHeaders(flags: number, id: number, payload: Buffer): void {
    const begun = this.#partialHeaders ?? { id, isLast: (flags & END_STREAM) !== 0, block: new Unread() }
    const { block, isLast } = begun
    block.add(payload, 0, payload.length)
    if (id !== begun.id) throw new Violation('an interrupted header block')
    if (block.length > HEADERS_BYTES_MAX) throw new Violation('headers that are too large')
    this.#partialHeaders = flags & END_HEADERS ? null : begun
    if (this.#partialHeaders !== null) return
    const headers = decodeHeaders(block.bytes.subarray(block.start, block.end), this.#table)
    if (id > this.#lastId) this.#handleCall(id, headers)
    else this.#streams.get(id)?.receiveHeaders(headers, isLast)
    if (isLast) this.#streams.get(id)?.receiveEnd()
  }

  #handleCall(id: number, headers: Headers): void {
    if (this.#events.called === undefined || id % 2 === 0)
      throw new Violation('headers of a stream that was never opened')
    if ((this.#socket?.writableLength ?? 0) > UNWRITTEN_HEADERS_BYTES_MAX)
      throw new Violation('calls whose responses are not read')
    this.#lastId = id
    const { callsMax, lifetimeCallsMax } = this.#profile
    if (this.#isRetired || this.#streams.size >= callsMax) this.#reply(numbersFrame(RST_STREAM, id, REFUSED_STREAM))
    else this.#events.called(headers, (events) => this.#add(id, true, events))
    if (id >= 2 * lifetimeCallsMax - 1) this.goAway()
  }

  /**
   * Sends a reply frame. Throws instead if `REPLIES_MAX` replies are already queued. Replies are not flow-controlled,
   * so without this limit, a peer that never reads could exhaust our memory.
   */
  #reply(bytes: Buffer): void {
    this.#queuedReplies += 1
    if (this.#queuedReplies > REPLIES_MAX) throw new Violation('frames whose replies are not read')
    this.write(bytes, () => {
      this.#queuedReplies -= 1
    })
  }
}

/** Reads the 31-bit integer at the start of a frame payload: a stream id, window increment or error code. */
function readUint31(payload: Buffer): number {
  if (payload.length < 4) throw new Violation('a truncated frame')
  return payload.readUInt32BE(0) & UINT31_MAX
}
