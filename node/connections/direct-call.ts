import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { type PeerCertificate, TLSSocket } from 'node:tls'
import { Metadata, status } from '@grpc/grpc-js'
import type { Headers } from '../../proto/transport/http2/hpack.ts'
import type { Status, Stream, StreamEvents, WriteCallback } from '../../proto/transport/http2/stream.ts'

const RESPONSE = { ':status': '200', 'content-type': 'application/grpc+proto' } as const

/**
 * The server side of a call that bypasses grpc-js. This class mimics a grpc-js call, so that the same handlers work
 * with both.
 *
 * A call starts out paused. It emits `data`, `end` and finally `cancelled`. To fail the call, a handler emits an
 * `error` event with a gRPC status.
 */
export class DirectCall extends EventEmitter {
  readonly path: string
  readonly metadata: Metadata
  /** True once the final status has been sent or can no longer be sent. */
  hasEnded = false
  /**
   * Called when the handler accepts the call by sending response headers. For node-to-node calls, the server uses this
   * hook to mark the connection as a peer connection.
   */
  onAccepted: () => void = () => {}
  readonly #socket: Socket
  readonly #stream: Stream
  #hasResponded = false

  constructor(socket: Socket, headers: Headers, accept: (events: StreamEvents) => Stream) {
    super()
    this.path = headers[':path'] ?? ''
    this.metadata = Metadata.fromHttp2Headers({ authorization: headers.authorization })
    this.#socket = socket
    this.#stream = accept({
      message: (bytes) => this.emit('data', bytes),
      finished: () => this.emit('end'),
      misread: (why) => this.reject(why),
      closed: () => {
        this.hasEnded = true
        this.emit('cancelled')
      },
    })
    this.#stream.pause()
    this.on('error', (why: Status) => this.#end(why))
  }

  sendMetadata(metadata: Metadata): void {
    if (this.#hasResponded || this.hasEnded) return
    this.#hasResponded = true
    this.onAccepted()
    const given = Object.entries(metadata.getMap()).map(([name, value]) => [name, String(value)])
    this.#stream.sendHeaders({ ...RESPONSE, ...Object.fromEntries(given) })
  }

  write(message: Uint8Array, written: WriteCallback): void {
    if (!this.#hasResponded) this.sendMetadata(new Metadata())
    this.#stream.write(message, written)
  }

  end(): void {
    this.#end({ code: status.OK, details: '' })
  }

  /** Closes the call with a status, and notifies its handler. */
  reject(why: Status): void {
    this.emit('error', why)
  }

  pause(): void {
    this.#stream.pause()
  }

  resume(): void {
    this.#stream.resume()
  }

  isPaused(): boolean {
    return this.#stream.isPaused
  }

  getPeer(): string {
    return `${this.#socket.remoteAddress}:${this.#socket.remotePort}`
  }

  getAuthContext(): { readonly sslPeerCertificate?: PeerCertificate } {
    const socket = this.#socket
    const certificate = socket instanceof TLSSocket && socket.authorized ? socket.getPeerCertificate() : null
    return certificate?.raw === undefined ? {} : { sslPeerCertificate: certificate }
  }

  #end({ code, details }: Status): void {
    if (this.hasEnded) return
    this.hasEnded = true
    // The round trip through a Buffer replaces lone surrogates, which would make `encodeURI` throw.
    const trailers = { 'grpc-status': String(code), 'grpc-message': encodeURI(Buffer.from(details).toString()) }
    this.#stream.end(this.#hasResponded ? trailers : { ...RESPONSE, ...trailers })
  }
}
