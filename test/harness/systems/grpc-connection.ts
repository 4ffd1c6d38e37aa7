import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import {
  ACK,
  DATA,
  DEFAULT_WINDOW_BYTES,
  END_HEADERS,
  END_STREAM,
  FRAME_HEADER_BYTES,
  frame,
  GOAWAY,
  HEADERS,
  INITIAL_WINDOW_SIZE,
  numbersFrame,
  PADDED,
  PAYLOAD_BYTES_MAX,
  PING,
  PREFACE,
  RST_STREAM,
  SETTINGS,
  UINT31_MAX,
  WINDOW_UPDATE,
} from '../../../proto/transport/http2/frames.ts'
import { encodeHeaders } from '../../../proto/transport/http2/hpack.ts'
import { frameMessage, MessageReader } from '../../../proto/transport/messages.ts'

// A minimal gRPC client. It implements just enough of HTTP/2 (RFC 9113) to run many concurrent unary or streaming calls
// on one connection. It uses very little CPU time, so that the benchmark measures the server rather than the client.
//
// We do not reuse Decree's `Http2Connection`, which is designed for a few long-lived calls. Its per-call overhead would
// penalize the other systems in the benchmark.

/** A gRPC status other than OK, or a broken connection. */
export class GrpcFailure extends Error {
  override readonly name = 'GrpcFailure'
}

interface GrpcCall {
  readonly resolve: (message: Uint8Array) => void
  readonly reject: (error: Error) => void
  /** For a streaming call: invoked with each response. */
  readonly received?: (message: Uint8Array) => void
  /** Buffers the response data received so far. */
  readonly messages: MessageReader
  /** For a streaming call: the number of bytes received since its flow-control window was last replenished. */
  taken: number
}

/** The client replenishes a stream's flow-control window each time this many bytes have arrived on the stream. */
const WINDOW_UPDATE_BYTES = 2 ** 20

/** An unencrypted connection to a gRPC server. */
export class GrpcConnection {
  readonly #socket: Socket
  readonly #authority: string
  readonly #calls = new Map<number, GrpcCall>()
  readonly #headers = new Map<string, Buffer>()
  #nextStream = 1
  #received: Buffer = Buffer.alloc(0)
  #out: Buffer[] = []
  /** The flow-control send window: how many more data bytes the server will currently accept. */
  #window = DEFAULT_WINDOW_BYTES
  #waiting: { readonly request: Buffer; readonly dataBytes: number }[] = []
  #failure: Error | null = null

  /** Connects to an address of the form `host:port`. */
  static async open(address: string): Promise<GrpcConnection> {
    const socket = connect({ host: hostOf(address), port: portOf(address), noDelay: true })
    await once(socket, 'connect')
    return new GrpcConnection(socket, address)
  }

  private constructor(socket: Socket, authority: string) {
    this.#socket = socket
    this.#authority = authority
    socket.on('data', (chunk) => this.#receive(chunk))
    socket.on('error', (error) => this.#fail(error))
    socket.on('close', () => this.#fail(new GrpcFailure('The connection was closed.')))
    const settings = Buffer.alloc(6)
    settings.writeUInt16BE(INITIAL_WINDOW_SIZE)
    settings.writeUInt32BE(UINT31_MAX, 2)
    socket.write(PREFACE)
    this.#send(frame(SETTINGS, 0, 0, settings))
    this.#sendWindowUpdate(UINT31_MAX - DEFAULT_WINDOW_BYTES)
  }

  /**
   * Calls the method at `path` with an encoded message, and returns the encoded response. Throws `GrpcFailure` if the
   * call fails.
   *
   * Keep the message below 32 KiB, which is half the default flow-control window. A larger message can cause a
   * deadlock: we wait for the window to grow, while the server waits for more data before enlarging the window.
   */
  call(path: string, message: Uint8Array): Promise<Uint8Array> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    const stream = this.#nextStream
    this.#nextStream += 2
    const body = frameMessage(message)
    const frames = [frame(HEADERS, END_HEADERS, stream, this.#headersOf(path))]
    for (let at = 0; at < body.length; at += PAYLOAD_BYTES_MAX) {
      const end = at + PAYLOAD_BYTES_MAX
      frames.push(frame(DATA, end < body.length ? 0 : END_STREAM, stream, body.subarray(at, end)))
    }
    const request = Buffer.concat(frames)
    return new Promise((resolve, reject) => {
      this.#calls.set(stream, { resolve, reject, messages: new MessageReader(), taken: 0 })
      if (this.#waiting.length > 0 || this.#window < body.length)
        this.#waiting.push({ request, dataBytes: body.length })
      else this.#transmit(request, body.length)
    })
  }

  /**
   * Opens a streaming call, sends `messages`, and passes each response to `received`. Rejects with `GrpcFailure` when
   * the stream closes.
   *
   * All the messages must fit in the connection's flow-control window at once. Call this method before making other
   * calls, because they use up the same window.
   */
  stream(path: string, messages: readonly Uint8Array[], received: (message: Uint8Array) => void): Promise<Uint8Array> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    const stream = this.#nextStream
    this.#nextStream += 2
    const bodies = messages.map((message) => frameMessage(message))
    const dataBytes = bodies.reduce((bytes, body) => bytes + body.length, 0)
    if (dataBytes > this.#window) return Promise.reject(new GrpcFailure('The requests exceed the window.'))
    const frames = bodies.map((body) => frame(DATA, 0, stream, body))
    return new Promise((resolve, reject) => {
      this.#calls.set(stream, { resolve, reject, received, messages: new MessageReader(), taken: 0 })
      this.#transmit(Buffer.concat([frame(HEADERS, END_HEADERS, stream, this.#headersOf(path)), ...frames]), dataBytes)
    })
  }

  close(): void {
    this.#socket.destroy()
  }

  #transmit(request: Buffer, dataBytes: number): void {
    this.#window -= dataBytes
    this.#send(request)
  }

  /** Queues bytes for sending. A microtask then writes everything that was queued, in a single socket write. */
  #send(bytes: Buffer): void {
    if (this.#out.push(bytes) > 1) return
    queueMicrotask(() => {
      this.#socket.write(Buffer.concat(this.#out))
      this.#out = []
    })
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk])
    let at = 0
    let dataBytes = 0
    while (bytes.length - at >= FRAME_HEADER_BYTES) {
      const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3)
      if (end > bytes.length) break
      const type = bytes[at + 3] ?? 0
      const flags = bytes[at + 4] ?? 0
      const payload = bytes.subarray(at + FRAME_HEADER_BYTES, end)
      if (type === DATA) dataBytes += payload.length
      this.#handleFrame(type, flags, bytes.readUInt32BE(at + 5) & UINT31_MAX, payload)
      at = end
    }
    this.#received = bytes.subarray(at)
    if (dataBytes > 0) this.#sendWindowUpdate(dataBytes)
  }

  #handleFrame(type: number, flags: number, stream: number, payload: Buffer): void {
    switch (type) {
      case DATA:
      case HEADERS: {
        const call = this.#calls.get(stream)
        if (call === undefined) return
        if (type === DATA) {
          const data = flags & PADDED ? payload.subarray(1, payload.length - (payload[0] ?? 0)) : payload
          call.messages.add(data)
          if (call.received !== undefined) this.#deliverResponses(stream, call, call.received, payload.length)
        }
        if (flags & END_STREAM) this.#settleCall(stream, call)
        return
      }
      case RST_STREAM:
        this.#calls.get(stream)?.reject(new GrpcFailure(`The server reset the stream (${payload.readUInt32BE()}).`))
        this.#calls.delete(stream)
        return
      case SETTINGS:
        if (!(flags & ACK)) this.#send(frame(SETTINGS, ACK, 0, Buffer.alloc(0)))
        return
      case PING:
        if (!(flags & ACK)) this.#send(frame(PING, ACK, 0, Buffer.from(payload)))
        return
      case GOAWAY:
        return this.#fail(new GrpcFailure('The server is closing the connection.'))
      case WINDOW_UPDATE:
        // Track only the connection's flow-control window. Each stream sends one small message, so it cannot exhaust
        // its own window.
        if (stream === 0) this.#growSendWindow(payload.readUInt32BE())
    }
  }

  /** Passes each complete response in a streaming call's buffer to `received`. */
  #deliverResponses(stream: number, call: GrpcCall, received: (message: Uint8Array) => void, taken: number): void {
    for (let message = call.messages.next(); message instanceof Buffer; message = call.messages.next())
      received(message)
    call.taken += taken
    if (call.taken < WINDOW_UPDATE_BYTES) return
    this.#sendWindowUpdate(call.taken, stream)
    call.taken = 0
  }

  /**
   * Settles a call when its stream closes. If the server sent trailers but no response message, the call failed. The
   * server's error text is not reported, because that would require HPACK decoding.
   */
  #settleCall(stream: number, { resolve, reject, received, messages }: GrpcCall): void {
    const message = messages.next()
    this.#calls.delete(stream)
    if (received !== undefined) reject(new GrpcFailure('The server has ended the call.'))
    else if (message instanceof Buffer) resolve(message)
    else reject(new GrpcFailure('The server rejected the call.'))
  }

  #growSendWindow(bytes: number): void {
    this.#window += bytes
    while (this.#waiting[0] !== undefined) {
      const { request, dataBytes } = this.#waiting[0]
      if (this.#window < dataBytes) return
      this.#transmit(request, dataBytes)
      this.#waiting.shift()
    }
  }

  #sendWindowUpdate(bytes: number, stream = 0): void {
    this.#send(numbersFrame(WINDOW_UPDATE, stream, bytes))
  }

  #fail(error: Error): void {
    this.#failure ??= error
    for (const call of this.#calls.values()) call.reject(this.#failure)
    this.#calls.clear()
    this.#socket.destroy()
  }

  /** Encodes the request headers as HPACK literals without indexing, so that every call can reuse the same bytes. */
  #headersOf(path: string): Buffer {
    const known = this.#headers.get(path)
    if (known !== undefined) return known
    const block = encodeHeaders({
      ':method': 'POST',
      ':scheme': 'http',
      ':path': path,
      ':authority': this.#authority,
      te: 'trailers',
      'content-type': 'application/grpc',
    })
    this.#headers.set(path, block)
    return block
  }
}
