import { on } from 'node:events'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { status } from '@grpc/grpc-js'
import type { SessionPool } from '../shared/session-pool.ts'
import type { Call } from './call.ts'
import { EtcdError, etcdError, tooLarge, unserved } from './errors.ts'
import { LIMITS } from './limits.ts'
import { type Method, unknownMethod } from './methods.ts'

// gRPC on Node's own HTTP/2: a message is a byte, 1 if it is compressed, its length in four bytes, and its content. The
// library for gRPC takes twice as long for a call with one message each way, of which these clients make most, and refuses
// JSON on its port.

const HEAD_BYTES = 5
const CONTENT = { ':status': 200, 'content-type': 'application/grpc' } as const

/** Serves a call of gRPC. `gone` fires when the connection ends. */
export async function serveGrpc(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  { methods, sessions, gone }: { methods: ReadonlyMap<string, Method>; sessions: SessionPool; gone: AbortSignal },
): Promise<void> {
  const path = headers[':path'] ?? ''
  const method = methods.get(path)
  const token = headers.token ?? headers.authorization ?? ''
  const call = { token: String(token), timeoutMs: timeoutOf(headers['grpc-timeout']), signal: gone, sessions }
  try {
    if (method === undefined) throw unknownMethod(path)
    if (method.converse !== undefined) return await converse(stream, method, call)
    const request = method.requestType.decode(await messageOf(stream))
    const response = await method.answer?.(method.waits ? { ...call, signal: endOf(stream) } : call, request)
    begin(stream)
    stream.end(frameOf(method.responseType.encode(response).finish()))
  } catch (error) {
    end(stream, etcdError(error, call.token))
  } finally {
    // What else the client sends is not read, but its end must be.
    stream.resume()
  }
}

/** Serves a call with any number of messages each way. */
async function converse(stream: ServerHttp2Stream, method: Method, call: Call): Promise<void> {
  begin(stream)
  const requests = async function* () {
    for await (const bytes of messagesOf(stream)) yield method.requestType.decode(bytes)
  }
  const send = (response: unknown) => written(stream, frameOf(method.responseType.encode(response).finish()))
  await method.converse?.({ ...call, signal: endOf(stream) }, requests(), send)
  stream.end()
}

/** Fires when the client has ended the call. */
function endOf(stream: ServerHttp2Stream): AbortSignal {
  const gone = new AbortController()
  stream.once('close', () => gone.abort())
  return gone.signal
}

/** Resolves when the client can take more, or has gone. */
export function written(
  to: NodeJS.WritableStream & { readonly destroyed?: boolean },
  bytes: Uint8Array | string,
): Promise<void> {
  if (to.destroyed === true || to.write(bytes)) return Promise.resolve()
  return new Promise((resolve) => {
    const done = () => {
      to.off('drain', done)
      to.off('close', done)
      resolve()
    }
    to.on('drain', done)
    to.on('close', done)
  })
}

function begin(stream: ServerHttp2Stream): void {
  if (stream.closed || stream.destroyed) return
  stream.respond(CONTENT, { waitForTrailers: true })
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
}

function end(stream: ServerHttp2Stream, { code, message }: EtcdError): void {
  if (stream.closed || stream.destroyed) return
  const trailers = { 'grpc-status': String(code), 'grpc-message': encodeURIComponent(message).replaceAll('%20', ' ') }
  if (!stream.headersSent) {
    stream.respond({ ...CONTENT, ...trailers }, { endStream: true })
    return
  }
  stream.removeAllListeners('wantTrailers')
  stream.on('wantTrailers', () => stream.sendTrailers(trailers))
  stream.end()
}

function frameOf(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + message.length)
  frame[0] = 0
  frame.writeUInt32BE(message.length, 1)
  frame.set(message, HEAD_BYTES)
  return frame
}

/** The only message of a client. Rejects with an `EtcdError`. An iterator would take longer than the whole call. */
function messageOf(stream: ServerHttp2Stream): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let bytes = 0
    stream.on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes > HEAD_BYTES + LIMITS.requestBytesMax) reject(tooLarge())
    })
    stream.on('end', () => {
      try {
        const message = firstIn(chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks))
        if (message === null) throw unserved('call without a whole request', 'Send one message.')
        resolve(message)
      } catch (error) {
        reject(error)
      }
    })
    stream.on('close', () => {
      if (!stream.readableEnded) reject(new EtcdError(status.CANCELLED, 'the client has gone'))
    })
  })
}

/** The messages that arrive. Throws an `EtcdError`. */
async function* messagesOf(stream: ServerHttp2Stream): AsyncGenerator<Buffer, void> {
  let left: Buffer = Buffer.alloc(0)
  // The iterator of the stream would reset it at the end, before the client has the response.
  for await (const [chunk] of on(stream, 'data', { close: ['end', 'close'] }) as AsyncIterable<[Buffer]>) {
    left = left.length === 0 ? chunk : Buffer.concat([left, chunk])
    for (let message = firstIn(left); message !== null; message = firstIn(left)) {
      yield message
      left = left.subarray(HEAD_BYTES + message.length)
    }
  }
}

/**
 * The first message in what has arrived; null: it is not whole yet. Throws an `EtcdError` for one that is too large or
 * compressed.
 */
function firstIn(bytes: Buffer): Buffer | null {
  if (bytes.length < HEAD_BYTES) return null
  if (bytes[0] !== 0) throw unserved('compression', 'Send messages as they are.')
  const length = bytes.readUInt32BE(1)
  if (length > LIMITS.requestBytesMax) throw tooLarge()
  return bytes.length < HEAD_BYTES + length ? null : bytes.subarray(HEAD_BYTES, HEAD_BYTES + length)
}

const UNITS: { readonly [unit: string]: number } = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 }

/** The header `grpc-timeout`, such as `5S`, in ms. */
function timeoutOf(header: string | readonly string[] | undefined): number {
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(String(header)) ?? []
  const timeoutMs = digits === undefined ? LIMITS.timeoutMs : Number(digits) * (UNITS[unit] ?? 1)
  return Math.min(LIMITS.timeoutMsMax, Math.max(1, Math.round(timeoutMs)))
}
