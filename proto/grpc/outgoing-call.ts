import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2'
import { status } from '@grpc/grpc-js'
import { nextTick } from '../timers.ts'
import { frameMessage, InvalidMessage, MessageReader } from './messages.ts'
import { CONTENT_TYPE, isOpen, readStatus, type Status } from './status.ts'

/** The events of a call. None is emitted while a method of the call is running. */
export interface CallEvents {
  /** The server has accepted the call. */
  accepted?(headers: IncomingHttpHeaders): void
  message?(bytes: Buffer): void
  /** The last event. `wasSent` is false if it is certain that the server has received nothing. */
  ended(how: Status, wasSent: boolean): void
}

/** Is called when a message has been passed to the socket; with an error, or never, if the call ends before that. */
type Written = (error?: Error | null) => void

/** The details of a call whose connection was lost. */
export const DROPPED = 'Connection dropped'

/** The client's end of a call with encoded messages in both directions. */
export class OutgoingCall {
  readonly #events: CallEvents
  #stream: ClientHttp2Stream | null = null
  /** The messages that were written before `start`. */
  readonly #unsent: { readonly framed: Buffer; readonly written: Written | undefined }[] = []
  #isHalfClosed = false
  #hasEnded = false

  constructor(events: CallEvents) {
    this.#events = events
  }

  /** Sends the call on a session that is open. `headers` must contain `:path`. */
  start(session: ClientHttp2Session, headers: OutgoingHttpHeaders): void {
    if (this.#hasEnded) return
    const stream = session.request({ ':method': 'POST', 'content-type': CONTENT_TYPE, te: 'trailers', ...headers })
    this.#stream = stream
    // An error is followed by `close`, and `rstCode` identifies it.
    stream.on('error', () => undefined)
    stream.on('close', () => this.cancel(describeReset(stream, session)))
    stream.on('response', (response, flags) => {
      if (this.#hasEnded) return
      if (flags & constants.NGHTTP2_FLAG_END_STREAM) return this.#complete(response)
      if (response[':status'] !== 200) return this.#abort(readStatus(response))
      this.#readResponse(stream)
      this.#events.accepted?.(response)
    })
    for (const { framed, written } of this.#unsent.splice(0)) stream.write(framed, written)
    if (this.#isHalfClosed) stream.end()
  }

  /** Sends a copy of the message. Messages wait for flow control without any bound, so the owner must heed `written`. */
  write(message: Uint8Array, written?: Written): void {
    if (this.#hasEnded || this.#isHalfClosed) return
    const framed = frameMessage(message)
    if (this.#stream === null) this.#unsent.push({ framed, written })
    else if (isOpen(this.#stream)) this.#stream.write(framed, written)
  }

  /** Notifies the server that no more messages follow. */
  end(): void {
    this.#isHalfClosed = true
    this.#stream?.end()
  }

  /** Ends the call immediately with UNAVAILABLE. Idempotent. */
  cancel(details = 'Cancelled'): void {
    this.#abort({ code: status.UNAVAILABLE, details })
  }

  #readResponse(stream: ClientHttp2Stream): void {
    const reader = new MessageReader()
    let trailers: IncomingHttpHeaders | undefined
    stream.on('trailers', (received) => {
      trailers = received
    })
    stream.on('data', (chunk: Buffer) => {
      if (!this.#hasEnded) reader.push(chunk)
      while (!this.#hasEnded) {
        const message = reader.next()
        if (message === null) return
        if (message instanceof InvalidMessage) this.#abort(message)
        else this.#events.message?.(message)
      }
    })
    stream.on('end', () => {
      // A reset also ends the data. It is reported by `close`.
      if (trailers !== undefined || isOpen(stream)) this.#complete(trailers ?? {})
    })
  }

  /** The server has sent its last headers. If this end has finished too, the stream closes without a reset. */
  #complete(headers: IncomingHttpHeaders): void {
    if (this.#isHalfClosed) this.#finish(readStatus(headers))
    else this.#abort(readStatus(headers))
  }

  #abort(how: Status): void {
    if (this.#hasEnded) return
    this.#finish(how)
    this.#stream?.close(constants.NGHTTP2_CANCEL)
  }

  #finish(how: Status): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#unsent.length = 0
    // Node releases a stream only when its data has been read.
    this.#stream?.resume()
    nextTick(() => this.#events.ended(how, this.#stream !== null))
  }
}

function describeReset({ rstCode }: ClientHttp2Stream, session: ClientHttp2Session): string {
  return session.destroyed ? DROPPED : `Received RST_STREAM with code ${rstCode}`
}
