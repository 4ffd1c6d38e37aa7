import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { unescape as unescapeText } from 'node:querystring'
import { status } from '@grpc/grpc-js'

/** How a call has ended. */
export interface Status {
  readonly code: status
  readonly details: string
}

export const OK: Status = { code: status.OK, details: '' }

export const CONTENT_TYPE = 'application/grpc'

/** Whether the stream was neither completed nor reset, and its connection is not lost. */
export function isOpen(stream: Pick<ServerHttp2Stream, 'closed' | 'destroyed'>): boolean {
  return !stream.closed && !stream.destroyed
}

/** Accepts a call by sending the response headers. Does nothing if they were already sent, or if the client has gone. */
export function sendHeaders(stream: ServerHttp2Stream, headers: OutgoingHttpHeaders = {}): void {
  if (!isOpen(stream) || stream.headersSent) return
  stream.respond({ 'content-type': CONTENT_TYPE, ...headers }, { waitForTrailers: true })
}

/** Ends a call after the messages that were written, and discards what the client still sends. Call it at most once. */
export function sendStatus(stream: ServerHttp2Stream, { code, details }: Status): void {
  stream.resume()
  if (!isOpen(stream)) return
  const trailers: OutgoingHttpHeaders = { 'grpc-status': code }
  // The conversion to bytes replaces lone surrogates, which cannot be escaped.
  if (details !== '') trailers['grpc-message'] = encodeURI(Buffer.from(details).toString())
  if (stream.headersSent) stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end()
  else stream.respond({ 'content-type': CONTENT_TYPE, ...trailers }, { endStream: true })
}

/** How gRPC interprets the responses of proxies and other HTTP servers. Any other HTTP status means UNAVAILABLE. */
const BY_HTTP_STATUS: Readonly<Record<string, status>> = {
  400: status.INTERNAL,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.UNIMPLEMENTED,
}

/** Returns the status in the last headers of a response. */
export function readStatus(headers: IncomingHttpHeaders): Status {
  const { 'grpc-status': code, 'grpc-message': message = '', ':status': http } = headers
  if (code !== undefined) return { code: Number(code), details: unescapeText(String(message)) }
  if (http === undefined) return { code: status.INTERNAL, details: 'The call has ended without a status' }
  return { code: BY_HTTP_STATUS[String(http)] ?? status.UNAVAILABLE, details: `Received HTTP status code ${http}` }
}
