import type { status } from '@grpc/grpc-js'
import { nextTick } from '../../util/timers.ts'
import { frameMessage, InvalidMessage, MessageReader, messagePrefix, PREFIX_BYTES } from '../messages.ts'
import {
  CANCEL,
  DATA,
  END_STREAM,
  FLOW_CONTROL_ERROR,
  FRAME_HEADER_BYTES,
  frame,
  headersFrames,
  MESSAGE_BYTES_MAX,
  NO_ERROR,
  numbersFrame,
  PAYLOAD_BYTES_MAX,
  RST_STREAM,
  STREAM_WINDOW_BYTES,
  Violation,
  WINDOW_UPDATE,
  writeFrameHeader,
} from './frames.ts'
import type { Headers } from './hpack.ts'

/** The final status of a call. */
export interface Status {
  readonly code: status
  readonly details: string
  /** The HTTP status. Set only if the response came from a proxy or web server instead of a node. */
  readonly httpStatus?: number
}

/** The event handlers of a stream. They are never invoked synchronously from a method such as `write` or `cancel`. */
export interface StreamEvents {
  /** Set by a server if the request is plain HTTP. `message` then receives arbitrary chunks of the body. */
  readonly isRaw?: boolean
  /** Called with the response headers, or with the trailers if `isLast` is true. */
  headers?(headers: Headers, isLast: boolean): void
  message(bytes: Buffer): void
  /** The peer has finished sending, and all its messages have been delivered. */
  finished(): void
  /** The peer sent an invalid message. Nothing more is read. */
  misread(why: Status): void
  /**
   * Called when both ends have finished, either end has reset the stream, or the connection is lost. No further events
   * follow.
   */
  closed(why: string): void
}

/**
 * A write callback, called once the OS has accepted the bytes. If the connection is lost first, the callback either
 * receives an error or is never called.
 */
export type WriteCallback = (error?: Error | null) => void

/** The interface through which a stream uses its connection. */
export interface StreamConnection {
  /** Whether frames can be written. */
  readonly isReady: boolean
  /** The number of bytes of data that can be written now. */
  readonly room: number
  write(frames: Uint8Array): void
  /** Calls `act`, and passes everything that it writes to the OS in one system call. */
  batch(act: () => void): void
  encodeHeaders(headers: Headers): Buffer
  /** Writes bytes that complete a DATA frame with a payload of `payloadBytes`, which must not exceed `room`. */
  writeData(bytes: Uint8Array, payloadBytes: number, written?: WriteCallback): void
  forget(stream: Stream, wasReset: boolean): void
}

/** Queued output. Only data is subject to flow control. Frames are encoded late, once the peer's settings are known. */
type Unsent =
  | { readonly kind: 'data'; bytes: Uint8Array; readonly written?: WriteCallback | undefined }
  | { readonly kind: 'frames' | 'last frames'; readonly encode: () => Uint8Array; readonly written?: undefined }

/** Send the peer a WINDOW_UPDATE each time this many bytes have been read. */
const CREDIT_BYTES = STREAM_WINDOW_BYTES / 8

/** One end of a gRPC call. Sends and receives messages, subject to HTTP/2 flow control. */
export class Stream {
  readonly id: number
  /**
   * Whether any frame has been sent or received on this stream. If false, the peer has not seen the call, so the call
   * has had no effect.
   */
  isKnown: boolean
  /** The number of bytes of data received, including incomplete messages. */
  bytesRead = 0
  /** The number of bytes of data that the request has announced, if any. */
  contentLength: number | undefined
  /** Whether the peer has sent END_STREAM. */
  hasPeerEnded = false
  readonly #connection: StreamConnection
  readonly #events: StreamEvents
  /** The send window, in bytes. */
  #window: number
  readonly #unsent: Unsent[] = []
  #localState: 'open' | 'ending' | 'ended' = 'open'
  readonly #messages = new MessageReader(MESSAGE_BYTES_MAX)
  /** Bytes received but not yet credited back to the peer's window. */
  #uncreditedBytes = 0
  #remoteState: 'open' | 'ending' | 'ended' | 'ignored' = 'open'
  #isPaused = false
  #isClosed = false

  /** `isKnown` is true if the peer opened the stream. */
  constructor(carrier: StreamConnection, id: number, window: number, isKnown: boolean, events: StreamEvents) {
    this.#connection = carrier
    this.id = id
    this.#window = window
    this.isKnown = isKnown
    this.#events = events
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  sendHeaders(headers: Headers): void {
    this.#enqueue({ encode: () => headersFrames(this.id, this.#connection.encodeHeaders(headers), 0), kind: 'frames' })
  }

  /**
   * Sends a message. If the flow-control window is full, the message waits in a queue. The queue is unbounded, so the
   * caller must use the `written` callback for backpressure. A large message is not copied, and must not be modified.
   */
  write(message: Uint8Array, written?: WriteCallback): void {
    const size = PREFIX_BYTES + message.length
    if (size > PAYLOAD_BYTES_MAX) return this.writeData([messagePrefix(message.length), message], written)
    if (size > this.#sendableBytes() || this.#unsent.length > 0 || this.#localState !== 'open') {
      return this.writeData([frameMessage(message)], written)
    }
    this.#sendData(writeFrameHeader(frameMessage(message, FRAME_HEADER_BYTES), DATA, 0, this.id), size, written)
  }

  /** Like `write`, but adds no gRPC prefix. The parts must not be empty, and are not copied. */
  writeData(parts: readonly Uint8Array[], written?: WriteCallback): void {
    if (this.#localState !== 'open') return
    for (const [index, bytes] of parts.entries()) {
      this.#unsent.push({ bytes, kind: 'data', written: index === parts.length - 1 ? written : undefined })
    }
    this.adjustWindow(0)
  }

  /**
   * Half-closes the stream once all queued messages have been sent. A server passes `trailers` to finish the whole
   * call.
   */
  end(trailers?: Headers): void {
    const encode = () =>
      trailers === undefined
        ? frame(DATA, END_STREAM, this.id)
        : headersFrames(this.id, this.#connection.encodeHeaders(trailers), END_STREAM)
    this.#enqueue({ encode, kind: 'last frames' })
    if (this.#localState === 'open') this.#localState = 'ending'
    if (trailers !== undefined || this.#events.isRaw) this.#stopReading()
  }

  /** Closes the stream immediately and discards unsent data. */
  cancel(why = 'Cancelled'): void {
    this.#close(why, CANCEL)
  }

  /**
   * Stops delivering incoming messages and buffers them instead. The peer stops sending once the flow-control window is
   * full.
   */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    nextTick(() => this.#deliver())
  }

  // --- Methods called by the connection ---

  get window(): number {
    return this.#window
  }

  /** Bytes received but not yet delivered as messages. */
  get unreadBytes(): number {
    return this.#messages.unreadBytes
  }

  receiveHeaders(headers: Headers, isLast: boolean): void {
    if (this.#remoteState === 'open') this.#events.headers?.(headers, isLast)
  }

  /**
   * Handles a DATA payload, and returns the number of messages that it completes. `paddedSize` is the payload's size
   * including padding.
   */
  receiveData(source: Buffer, start: number, end: number, paddedSize: number): number {
    this.bytesRead += end - start
    if (this.#remoteState !== 'open') return 0
    this.#uncreditedBytes += paddedSize
    if (this.#uncreditedBytes > STREAM_WINDOW_BYTES)
      throw new Violation('more data than the window allows', FLOW_CONTROL_ERROR)
    this.#messages.add(source, start, end)
    return this.#deliver()
  }

  receiveEnd(): void {
    this.hasPeerEnded = true
    if (this.#remoteState === 'open') this.#remoteState = 'ending'
    this.#deliver()
  }

  /**
   * Closes the stream without notifying the peer. Called when the peer has reset the stream or the connection is lost.
   */
  abort(why: string): void {
    this.#close(why, null)
  }

  /** Adjusts the send window by `bytes`, and sends any queued data that now fits. */
  adjustWindow(bytes: number): void {
    this.#window += bytes
    if (this.#unsent.length > 0) this.#connection.batch(() => this.#sendQueued())
  }

  #sendQueued(): void {
    for (let next = this.#unsent[0]; next !== undefined && this.#connection.isReady; next = this.#unsent[0]) {
      if (next.kind === 'data') {
        const size = Math.min(next.bytes.length, this.#sendableBytes())
        if (size <= 0) return
        const isWhole = size === next.bytes.length
        this.#connection.write(writeFrameHeader(Buffer.allocUnsafe(FRAME_HEADER_BYTES), DATA, 0, this.id, size))
        this.#sendData(next.bytes.subarray(0, size), size, isWhole ? next.written : undefined)
        next.bytes = next.bytes.subarray(size)
        if (!isWhole) continue
      } else {
        this.isKnown = true
        this.#connection.write(next.encode())
      }
      this.#unsent.shift()
      if (next.kind !== 'last frames') continue
      this.#localState = 'ended'
      this.#closeIfDone()
    }
  }

  /** The largest payload that can be sent now. */
  #sendableBytes(): number {
    return Math.min(PAYLOAD_BYTES_MAX, this.#window, this.#connection.room)
  }

  #sendData(bytes: Uint8Array, payloadBytes: number, written: WriteCallback | undefined): void {
    this.#window -= payloadBytes
    this.#connection.writeData(bytes, payloadBytes, written)
  }

  #enqueue(unsent: Unsent): void {
    if (this.#localState !== 'open') return
    this.#unsent.push(unsent)
    this.adjustWindow(0)
  }

  #deliver(): number {
    let count = 0
    while (!this.#isPaused) {
      const message = this.#events.isRaw ? this.#messages.rest() : this.#messages.next()
      if (message === null) break
      if (message instanceof InvalidMessage) {
        this.#stopReading()
        this.#events.misread(message)
        break
      }
      count += 1
      this.#events.message(message)
    }
    if (this.#isPaused) return count
    if (this.#remoteState === 'ending') {
      this.#remoteState = 'ended'
      this.#events.finished()
      this.#closeIfDone()
    } else if (this.#remoteState === 'open' && this.#uncreditedBytes >= CREDIT_BYTES) {
      // Replenish the peer's window even in the middle of a message. Otherwise a message larger than the window could
      // never be completed.
      this.#connection.write(numbersFrame(WINDOW_UPDATE, this.id, this.#uncreditedBytes))
      this.#uncreditedBytes = 0
    }
    return count
  }

  #stopReading(): void {
    if (this.#remoteState !== 'ended') this.#remoteState = 'ignored'
    this.#messages.clear()
    this.#closeIfDone()
  }

  #closeIfDone(): void {
    if (this.#localState === 'ended' && this.#remoteState === 'ended') this.#close('', null)
    else if (this.#localState === 'ended' && this.#remoteState === 'ignored')
      this.#close('', this.hasPeerEnded ? null : NO_ERROR)
  }

  /** Closes the stream. `reset` is the error code to send in an RST_STREAM frame, or null to send none. */
  #close(why: string, reset: number | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#localState = 'ended'
    this.#stopReading()
    this.#unsent.length = 0
    if (reset !== null && this.isKnown) this.#connection.write(numbersFrame(RST_STREAM, this.id, reset))
    this.#connection.forget(this, reset !== null)
    nextTick(() => this.#events.closed(why))
  }
}
