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
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  FRAME_HEADER_BYTES,
  FRAME_SIZE_ERROR,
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
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  REFUSED_STREAM,
  RST_STREAM,
  SETTINGS,
  STREAM_CLOSED,
  UINT31_MAX,
  Violation,
  WINDOW_UPDATE,
} from './frames.ts'
import { type Field, HeaderTable } from './header-table.ts'
import { decodeHeaders, encodeHeaders, type Headers } from './hpack.ts'
import { Stream, type StreamConnection, type StreamEvents, type WriteCallback } from './stream.ts'
import { Unread } from './unread.ts'
import { checkFrame, checkSetting, checkWindow, isRegularField, isValidRequest } from './validation.ts'

export interface ConnectionEvents {
  /** Called when the HTTP/2 handshake has completed. */
  ready?(): void
  /** Called on the server when the client starts a call. The handler must call `accept` synchronously. */
  called?(headers: Headers, accept: (events: StreamEvents) => Stream): void
  /** Called when a call or the whole connection is rejected because of the peer's input. `why` is a fixed text. */
  rejected?(why: string): void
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
  /**
   * The maximum size of an encoded header block. A larger block closes the connection, because skipping the block would
   * corrupt the header table. Default: `HEADERS_BYTES_MAX`.
   */
  readonly headerBlockBytesMax?: number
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
   * HPACK still requires the announcement if the peer lowers the table's size limit. Direct connections omit it.
   */
  #sendsTableSizeUpdate = false
  #socket: Socket | null = null
  readonly #streams = new Map<number, Stream>()
  /** The id of the latest stream. Client-initiated streams have odd ids. */
  #lastId = -1
  /** The highest id of a stream that we have reset. Frames for closed streams up to this id may still be in flight. */
  #lastResetId = 0
  /** The last stream id in our GOAWAY frame. A second GOAWAY must not raise it. */
  #goAwayId: number | undefined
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
    this.#sendGoAway(NO_ERROR)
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

  forget({ id }: Stream, wasReset: boolean): void {
    if (wasReset) this.#lastResetId = Math.max(this.#lastResetId, id)
    this.#streams.delete(id)
    this.#endIfDone()
  }

  #sendGoAway(code: number): void {
    this.#goAwayId ??= this.#isServer ? Math.max(0, this.#lastId) : 0
    this.write(numbersFrame(GOAWAY, 0, this.#goAwayId, code))
  }

  /** Reports a stream error, which leaves the connection open. */
  #reset(id: number, code: number, why: string): void {
    this.#lastResetId = Math.max(this.#lastResetId, id)
    this.#reply(numbersFrame(RST_STREAM, id, code))
    this.#streams.get(id)?.abort(`Received ${why}`)
    if (!this.#isRetired) this.#events.rejected?.(why)
  }

  /** Returns a stream, or undefined if it is closed. Throws a `Violation` if it was never opened. */
  #streamOf(id: number): Stream | undefined {
    if (id > this.#lastId || id % 2 === 0) throw new Violation('a frame of a stream that was never opened')
    return this.#streams.get(id)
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
        if (size > PAYLOAD_BYTES_MAX) throw new Violation('a frame that is too large', FRAME_SIZE_ERROR)
        if (unread.length < FRAME_HEADER_BYTES + size) break
        unread.skip(FRAME_HEADER_BYTES + size)
        count += 1 + this.#handleFrame(bytes, start, size)
      }
    } catch (error) {
      if (!(error instanceof Violation)) throw error
      this.#sendGoAway(error.code)
      // Closing the socket would discard corked output.
      socket.uncork()
      this.#events.rejected?.(error.message)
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
    checkFrame(type, flags, id, size)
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
    const stream = this.#streamOf(id)
    if (stream === undefined || stream.hasPeerEnded) {
      if (stream !== undefined || id > this.#lastResetId) this.#reset(id, STREAM_CLOSED, 'data on a closed stream')
      return 0
    }
    const isLast = (flags & END_STREAM) !== 0
    if (!stream.isKnown || !this.#checkLength(stream, end - start, isLast)) return 0
    const count = stream.receiveData(bytes, start, end, size)
    if (isLast) stream.receiveEnd()
    return count
  }

  /** Resets the stream and returns false if `bytes` more bytes of data contradict its `content-length` header. */
  #checkLength({ id, contentLength, bytesRead }: Stream, bytes: number, isLast: boolean): boolean {
    const total = bytesRead + bytes
    if (contentLength === undefined || (isLast ? total === contentLength : total <= contentLength)) return true
    this.#reset(id, PROTOCOL_ERROR, 'a body that does not match its content-length')
    return false
  }

  #checkUnread(): void {
    this.#uncheckedBytes = 0
    let bytes = 0
    for (const stream of this.#streams.values()) bytes += stream.unreadBytes
    if (bytes > UNREAD_BYTES_MAX) throw new Violation('too much data in incomplete messages', ENHANCE_YOUR_CALM)
  }

  #handleControlFrame(type: number, flags: number, id: number, payload: Buffer): void {
    switch (type) {
      case HEADERS:
      case CONTINUATION:
        return this.#handleHeaders(flags, id, payload)
      case RST_STREAM:
        return this.#streamOf(id)?.abort(`Received RST_STREAM with code ${readUint31(payload)}`)
      case SETTINGS:
        return flags & ACK ? undefined : this.#handleSettings(payload)
      case PING:
        return flags & ACK ? undefined : this.#reply(frame(PING, ACK, 0, payload))
      case GOAWAY: {
        const lastId = readUint31(payload)
        for (const stream of this.#streams.values()) if (!this.#isServer && stream.id > lastId) stream.abort(DROPPED)
        // Reply with our own GOAWAY. Otherwise a Node.js server would keep the connection open.
        return this.goAway()
      }
      case WINDOW_UPDATE:
        return this.#handleWindowUpdate(id, readUint31(payload))
      case PUSH_PROMISE:
        throw new Violation('a push, which is disabled')
      // Ignore any frame type that is not listed above. HTTP/2 requires this for unknown types.
    }
  }

  #handleWindowUpdate(id: number, bytes: number): void {
    if (id === 0) {
      if (bytes === 0) throw new Violation('an empty window update')
      this.#window += bytes
      checkWindow(this.#window)
      return this.#adjustWindows(0)
    }
    const stream = this.#streamOf(id)
    if (stream === undefined) return
    if (bytes === 0) this.#reset(id, PROTOCOL_ERROR, 'an empty window update')
    else if (stream.window + bytes > UINT31_MAX) this.#reset(id, FLOW_CONTROL_ERROR, 'a window that is too large')
    else stream.adjustWindow(bytes)
  }

  #handleSettings(payload: Buffer): void {
    const before = this.#streamWindow
    const wasReady = this.isReady
    if (!wasReady) this.isDirect = payload.equals(OPENINGS.server.subarray(FRAME_HEADER_BYTES))
    for (let at = 0; at < payload.length; at += 6) {
      const id = payload.readUInt16BE(at)
      const value = payload.readUInt32BE(at + 2)
      checkSetting(id, value)
      if (id === INITIAL_WINDOW_SIZE) this.#streamWindow = value
      if (id === HEADER_TABLE_SIZE && value < DEFAULT_TABLE_BYTES)
        this.#sendsTableSizeUpdate = this.#isServer ? this.#profile !== DIRECT_PROFILE : !this.isDirect
    }
    for (const { window } of this.#streams.values()) checkWindow(window + this.#streamWindow - before)
    this.#reply(frame(SETTINGS, ACK, 0))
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
    if (block.length > (this.#profile.headerBlockBytesMax ?? HEADERS_BYTES_MAX))
      throw new Violation('headers that are too large', ENHANCE_YOUR_CALM)
    this.#partialHeaders = flags & END_HEADERS ? null : begun
    if (this.#partialHeaders !== null) return
    const fields = decodeHeaders(block.bytes.subarray(block.start, block.end), this.#table)
    if (id > this.#lastId) this.#handleCall(id, fields)
    else this.#handleLaterHeaders(id, fields, isLast)
    const stream = this.#streams.get(id)
    if (isLast && stream !== undefined && this.#checkLength(stream, 0, true)) stream.receiveEnd()
  }

  /** Handles response headers or trailers. `fields` is null if they are too large. */
  #handleLaterHeaders(id: number, fields: readonly Field[] | null, isLast: boolean): void {
    const stream = this.#streamOf(id)
    if (stream === undefined) {
      if (!this.#isServer || id <= this.#lastResetId) return
      throw new Violation('headers on a closed stream', id === this.#lastId ? STREAM_CLOSED : PROTOCOL_ERROR)
    }
    if (stream.hasPeerEnded) this.#reset(id, STREAM_CLOSED, 'headers on a closed stream')
    else if (fields === null) this.#reset(id, ENHANCE_YOUR_CALM, 'headers that are too large')
    else if (this.#isServer && !(isLast && fields.every(isRegularField)))
      this.#reset(id, PROTOCOL_ERROR, 'malformed trailers')
    else stream.receiveHeaders(Object.fromEntries(fields), isLast)
  }

  #handleCall(id: number, fields: readonly Field[] | null): void {
    if (this.#events.called === undefined || id % 2 === 0)
      throw new Violation('headers of a stream that was never opened')
    if ((this.#socket?.writableLength ?? 0) > UNWRITTEN_HEADERS_BYTES_MAX)
      throw new Violation('calls whose responses are not read', ENHANCE_YOUR_CALM)
    this.#lastId = id
    const { callsMax, lifetimeCallsMax } = this.#profile
    if (this.#isRetired || this.#streams.size >= callsMax) this.#reset(id, REFUSED_STREAM, 'too many calls')
    else if (fields === null) this.#reset(id, ENHANCE_YOUR_CALM, 'headers that are too large')
    else if (!isValidRequest(fields)) this.#reset(id, PROTOCOL_ERROR, 'malformed headers')
    else {
      const headers: Headers = Object.fromEntries(fields)
      this.#events.called(headers, (events) => {
        const stream = this.#add(id, true, events)
        if ('content-length' in headers) stream.contentLength = Number(headers['content-length'])
        return stream
      })
    }
    if (id >= 2 * lifetimeCallsMax - 1) this.goAway()
  }

  /**
   * Sends a reply frame. Throws instead if `REPLIES_MAX` replies are already queued. Replies are not flow-controlled,
   * so without this limit, a peer that never reads could exhaust our memory.
   */
  #reply(bytes: Buffer): void {
    this.#queuedReplies += 1
    if (this.#queuedReplies > REPLIES_MAX) throw new Violation('frames whose replies are not read', ENHANCE_YOUR_CALM)
    this.write(bytes, () => {
      this.#queuedReplies -= 1
    })
  }
}

/** Reads the 31-bit integer at the start of a frame payload: a stream id, window increment or error code. */
function readUint31(payload: Buffer): number {
  return payload.readUInt32BE(0) & UINT31_MAX
}
