import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { Http2Call } from './connection.ts'

/** A plain HTTP request and its response, over either version of HTTP. */
export interface Exchange {
  readonly url: string
  readonly headers: IncomingHttpHeaders
  readonly body: AsyncIterable<Buffer>
  /** Fires when the client goes away. */
  readonly signal: AbortSignal
  /** See `EtcdCall.reserve`. Only HTTP/2 needs a budget, because its requests share a connection. */
  readonly reserve?: (bytes: number) => void
  /** Claims an HTTP/1.1 connection for a request that can stay open indefinitely. Returns false if none is left. */
  readonly occupy?: () => boolean
  /** Sets the status and the content type, unless they are already set. */
  respond(status: number, type: string): void
  /** Sends the headers and some of the body. Resolves when the client is ready for more, or has gone away. */
  write(bytes: Buffer): Promise<void>
  /** Sends the rest of the response, and discards the rest of the request. */
  end(text: string): void
}

/**
 * If `isLast` returns true when the response begins, the client is asked not to reuse the connection. `places` counts
 * the connections that can still be occupied.
 */
export function http1Exchange(
  request: IncomingMessage,
  response: ServerResponse,
  isLast: () => boolean,
  places: { left: number },
): Exchange {
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  return {
    url: request.url ?? '',
    headers: request.headers,
    // By default, Node.js destroys the request stream if we stop reading it early, for example on malformed JSON.
    // Disable that behaviour, because the connection must stay open for the error response.
    body: request.iterator({ destroyOnReturn: false }),
    signal: gone.signal,
    occupy() {
      // Neither a closed response nor a pipelined one, which has no socket yet, is sure to emit `close`.
      if (response.closed || response.socket === null) return true
      if (places.left === 0) {
        response.setHeader('connection', 'close')
        return false
      }
      places.left -= 1
      response.once('close', () => {
        places.left += 1
      })
      return true
    },
    respond(status, type) {
      if (!response.headersSent)
        response.writeHead(status, { 'content-type': type, ...(isLast() && { connection: 'close' }) })
    },
    write: (bytes) => writeWithBackpressure(response, bytes),
    end(text) {
      response.end(text)
      request.resume()
    },
  }
}

export function http2Exchange(call: Http2Call): Exchange {
  const { headers, signal } = call
  const chunks = async function* () {
    for (let chunk = await call.receive(); chunk !== null; chunk = await call.receive()) yield chunk
  }
  const write = async (bytes: Buffer) => {
    if (bytes.length > 0 && headers[':method'] !== 'HEAD') await call.send([bytes])
  }
  return {
    url: headers[':path'] ?? '',
    headers,
    body: chunks(),
    reserve: call.reserve,
    signal,
    respond: (status, type) => call.respond({ ':status': String(status), 'content-type': type }),
    write,
    end(text) {
      void write(Buffer.from(text))
      call.end()
    },
  }
}

/** Writes `bytes`. Resolves when the client is ready for more data or the response has closed. */
function writeWithBackpressure(response: ServerResponse, bytes: Buffer): Promise<void> {
  if (response.destroyed || response.writableEnded || response.write(bytes)) return Promise.resolve()
  return new Promise((resolve) => {
    const done = () => {
      response.off('drain', done).off('close', done)
      resolve()
    }
    response.on('drain', done).on('close', done)
  })
}
