import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'

/**
 * Calls `serve` for each new stream on the session, skipping streams that are already closed. Node.js emits a stream
 * even if a reset arrived together with its headers, and responding to such a stream throws.
 */
export function onOpenStream(
  session: ServerHttp2Session,
  serve: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void,
): void {
  session.on('stream', (stream, headers) => {
    // Errors can be ignored, because an error also closes the stream and the `close` event is handled.
    stream.on('error', () => undefined)
    if (!stream.closed && !stream.destroyed) serve(stream, headers)
  })
}
