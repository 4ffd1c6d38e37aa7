import { EventEmitter } from 'node:events'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type PeerCertificate, TLSSocket } from 'node:tls'
import { Metadata } from '@grpc/grpc-js'
import { nextTick, setImmediate } from '../timers.ts'
import { frameMessage, InvalidMessage, MessageReader } from './messages.ts'
import { isOpen, OK, type Status, sendHeaders, sendStatus } from './status.ts'

/** After this many messages, a call waits for the next turn of the event loop, so that tiny messages cannot delay other work. */
const MESSAGES_PER_TURN_MAX = 256

/**
 * The server's end of a call with encoded messages in both directions. It behaves like the `ServerDuplexStream` of grpc-js, so that one
 * handler serves both: it emits `data`, `end` and finally `cancelled`, and emitting `error` ends it with a status. It also emits
 * `accepted` when it sends the response headers. It is paused at first.
 */
export class IncomingCall extends EventEmitter {
  readonly path: string
  readonly metadata: Metadata
  /** Whether a status has been sent, or can no longer be sent. */
  hasEnded = false
  readonly #stream: ServerHttp2Stream
  readonly #socket: Socket
  readonly #reader = new MessageReader()
  #isPaused = true
  #messagesLeft = MESSAGES_PER_TURN_MAX
  /** The client has finished sending, but `end` has not been emitted yet. */
  #isEndDue = false

  /** `socket` carries the stream's session. */
  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket) {
    super()
    this.path = headers[':path'] ?? ''
    this.metadata = Metadata.fromHttp2Headers({ authorization: headers.authorization })
    this.#stream = stream
    this.#socket = socket
    stream.pause()
    stream.on('data', (chunk: Buffer) => {
      if (this.hasEnded) return
      this.#reader.push(chunk)
      this.#deliver()
    })
    stream.on('end', () => {
      this.#isEndDue = true
      this.#deliver()
    })
    stream.on('close', () => {
      this.hasEnded = true
      this.emit('cancelled')
    })
    this.on('error', (why: Status) => this.#end(why))
  }

  sendMetadata(metadata: Metadata): void {
    if (this.hasEnded || this.#stream.headersSent) return
    this.emit('accepted')
    sendHeaders(this.#stream, metadata.toHttp2Headers())
  }

  /** Calls `written` when the message has been passed to the socket; with an error, or never, if the call ends before that. */
  write(message: Uint8Array, written: (error?: Error | null) => void): void {
    if (this.hasEnded || !isOpen(this.#stream)) return
    if (!this.#stream.headersSent) this.sendMetadata(new Metadata())
    this.#stream.write(frameMessage(message), written)
  }

  end(): void {
    this.#end(OK)
  }

  /** Ends the call with a status, and notifies its handler. */
  refuse(why: Status): void {
    this.emit('error', why)
  }

  /** Stops emitting messages. The client stops sending when it has filled the flow-control window. */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    nextTick(() => this.#deliver())
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  getPeer(): string {
    return `${this.#socket.remoteAddress}:${this.#socket.remotePort}`
  }

  getAuthContext(): { readonly sslPeerCertificate?: PeerCertificate } {
    const socket = this.#socket
    const certificate = socket instanceof TLSSocket && socket.authorized ? socket.getPeerCertificate() : null
    return certificate?.raw === undefined ? {} : { sslPeerCertificate: certificate }
  }

  /** Emits the complete messages. The stream flows only while none of them has to wait. */
  #deliver(): void {
    while (!this.hasEnded) {
      if (this.#isPaused || this.#messagesLeft === 0) return void this.#stream.pause()
      const message = this.#reader.next()
      if (message === null) return this.#drained()
      if (message instanceof InvalidMessage) return this.refuse(message)
      this.#messagesLeft -= 1
      if (this.#messagesLeft === 0) setImmediate(() => this.#nextTurn())
      this.emit('data', message)
    }
  }

  #nextTurn(): void {
    this.#messagesLeft = MESSAGES_PER_TURN_MAX
    this.#deliver()
  }

  #drained(): void {
    if (!this.#isEndDue) return void this.#stream.resume()
    this.#isEndDue = false
    this.emit('end')
  }

  #end(how: Status): void {
    if (this.hasEnded) return
    this.hasEnded = true
    sendStatus(this.#stream, how)
  }
}
