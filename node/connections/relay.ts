import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2'
import { Duplex } from 'node:stream'
import { type ConnectionInjector, status } from '@grpc/grpc-js'
import { SESSION_OPTIONS } from '../../proto/grpc/limits.ts'
import { isOpen, sendStatus } from '../../proto/grpc/status.ts'
import { reasonOf } from '../shared/reason.ts'

/**
 * Passes calls of one connection to grpc-js, over an HTTP/2 session in memory. grpc-js accepts only whole connections, and does not
 * expose their sessions. The node needs the session of a network connection to set its flow-control windows and to enforce its limits.
 */
export class Relay {
  readonly #session: ClientHttp2Session
  readonly #ends = connectedPair()

  constructor(injector: ConnectionInjector) {
    const [client, server] = this.#ends
    injector.injectConnection(server)
    this.#session = connect('http://localhost', { ...SESSION_OPTIONS, createConnection: () => client })
    // An error also closes the session's streams, which resets the calls that they carry.
    this.#session.on('error', () => undefined)
  }

  get isUsable(): boolean {
    return isOpen(this.#session)
  }

  pass(outer: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    let inner: ClientHttp2Stream
    try {
      inner = this.#session.request(headers, { endStream: false })
    } catch (error) {
      // Node accepts some headers that it does not send.
      return sendStatus(outer, { code: status.INTERNAL, details: `The call has invalid headers: ${reasonOf(error)}` })
    }
    let trailers: IncomingHttpHeaders | undefined
    inner.on('trailers', (received) => {
      trailers = received
    })
    inner.on('response', (response, flags) => {
      if (!isOpen(outer)) return
      const isLast = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0
      outer.respond(response, { endStream: isLast, waitForTrailers: !isLast })
      if (isLast) inner.resume()
      else inner.pipe(outer)
    })
    inner.on('error', () => undefined)
    inner.on('close', () => {
      if (trailers === undefined && !outer.writableEnded) outer.close(constants.NGHTTP2_INTERNAL_ERROR)
      outer.unpipe(inner).resume()
    })
    outer.on('wantTrailers', () => outer.sendTrailers(trailers ?? {}))
    outer.on('close', () => inner.unpipe(outer).resume().close(constants.NGHTTP2_CANCEL))
    outer.pipe(inner)
  }

  close(): void {
    for (const end of this.#ends) end.destroy()
  }
}

/**
 * Two streams, each of which reads what is written to the other. Unlike `stream.duplexPair` they have no backpressure: Node's HTTP/2
 * does not read while it waits for a write, so both ends could wait forever. HTTP/2's flow control bounds the buffered data.
 */
function connectedPair(): readonly [Duplex, Duplex] {
  const writingTo = (other: () => Duplex) =>
    new Duplex({
      read: () => {},
      write: (chunk: Buffer, _, done) => {
        process.nextTick(() => other().push(chunk))
        done()
      },
    })
  const first: Duplex = writingTo(() => second)
  const second: Duplex = writingTo(() => first)
  return [first, second]
}
