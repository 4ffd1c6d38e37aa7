import type { Metadata, status } from '@grpc/grpc-js'
import { nextTick } from '../../proto/util/timers.ts'
import { RETRY_RESPONSE, type Respond, type Response } from '../exec/requests.ts'
import { FrameQueue } from '../shared/frames.ts'
import { LIMITS } from '../shared/limits.ts'

/** The status with which the server ends a call. */
export interface Rejection {
  readonly code: status
  readonly details: string
  /** Trailing metadata. It is sent only if the call is served by grpc-js. */
  readonly metadata?: Metadata
}

/**
 * The server side of a bidirectional stream of encoded frames. The interface contains only the parts of a gRPC call
 * that the server uses, so that in-process calls can implement it too.
 */
export interface StreamCall {
  /** The request headers. Absent for in-process calls without an access token. */
  readonly metadata?: Metadata
  getPeer?(): string
  on(event: 'data', listener: (frame: Buffer) => void): unknown
  /** `end` means that the client will send no more requests. `cancelled` and `error` mean that it has disconnected. */
  on(event: 'end' | 'cancelled' | 'error', listener: () => void): unknown
  /** Ends the call with a status. */
  emit(event: 'error', rejection: Rejection): unknown
  /** Tells the client that the server has accepted the call. */
  sendMetadata(metadata: Metadata): unknown
  write(frame: Buffer, written: () => void): unknown
  end(): unknown
  pause(): unknown
  resume(): unknown
  isPaused(): boolean
}

/** The receiving half of the stream, which reads the requests. */
export interface ResponseStreamOwner {
  /** Encodes a frame with one response. `result` is the encoded result, if it is already available. */
  encode(number: number, response: Response, result?: Uint8Array): Uint8Array
  /** Called when the client has read some of its responses. */
  drained(): void
  /** Whether any received requests are still waiting to be read. */
  hasUnread(): boolean
  /** Called once, when the stream has closed and there is nothing more to read or answer. */
  ended(): void
}

/**
 * The half of a client stream that sends responses. Responses are sent in the order in which they become ready.
 * Responses that become ready together share a frame.
 */
export class ResponseStream {
  readonly #call: StreamCall
  readonly #owner: ResponseStreamOwner
  readonly #queue: FrameQueue
  #inFlight = 0
  #isFlushScheduled = false
  #isClosing = false
  #isOver = false

  constructor(call: StreamCall, frameBytesMax: number, owner: ResponseStreamOwner) {
    this.#call = call
    this.#owner = owner
    this.#queue = new FrameQueue(frameBytesMax, (frame, written) => {
      call.write(frame, () => {
        if (this.#isOver) return
        written()
        owner.drained()
        this.endIfDone()
      })
    })
    call.on('end', () => this.close())
    call.on('cancelled', () => this.#end())
    call.on('error', () => this.#end())
  }

  /** Total size of the responses that the client has not yet read. */
  get bytes(): number {
    return this.#queue.bytes
  }

  /** Number of requests that are not yet answered. */
  get inFlight(): number {
    return this.#inFlight
  }

  /** Whether the stream is draining: new requests are rejected, but pending ones are still answered. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Registers a pending request, and returns a callback that must be called exactly once with the response. */
  expect(number: number): Respond {
    this.#inFlight += 1
    let hasResponse = false
    return (response, result) => {
      if (hasResponse) throw new Error(`request ${number} of a stream was answered twice.`)
      hasResponse = true
      this.#inFlight -= 1
      this.send(number, response, result)
    }
  }

  send(number: number, response: Response, result?: Uint8Array): void {
    if (this.#isOver) return
    const part = this.#owner.encode(number, response, result)
    const hasRoom = this.#queue.bytes + part.length <= LIMITS.clientBacklogBytesMax
    // If the client has too many unread responses, drop this one and ask the client to retry. A write is not executed
    // twice, because the retry returns the result that is recorded in the session.
    this.#queue.add(hasRoom ? part : this.#owner.encode(number, RETRY_RESPONSE))
    if (this.#isFlushScheduled) return
    // Defer the flush with `nextTick`, so that any other responses produced before then can share the frame.
    this.#isFlushScheduled = true
    nextTick(() => {
      this.#isFlushScheduled = false
      if (this.#isOver) return
      this.#queue.flush()
      this.endIfDone()
    })
  }

  /** Rejects new requests, and closes the call once all pending ones are answered. Idempotent. */
  close(): void {
    this.#isClosing = true
    this.endIfDone()
  }

  /**
   * Ends the stream if `close` has been called and no requests or responses remain. The `ResponseStreamOwner` must call
   * this method after reading the last request.
   */
  endIfDone(): void {
    if (!this.#isClosing || this.#isOver || this.#inFlight > 0 || this.bytes > 0 || this.#owner.hasUnread()) return
    this.#end()
    this.#call.end()
  }

  /** Closes the call immediately with a status. Responses to pending requests are dropped. */
  reject(code: status, details: string): void {
    this.#end()
    // In grpc-js, emitting `error` ends a server's stream with a status.
    this.#call.emit('error', { code, details })
  }

  #end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#owner.ended()
  }
}
