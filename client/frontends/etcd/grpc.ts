import { on } from 'node:events'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { status } from '@grpc/grpc-js'
import { frameMessage, InvalidMessage, MessageReader, PREFIX_BYTES } from '../../../proto/transport/messages.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import type { Call } from './call.ts'
import { EtcdError, etcdError, tooLarge, unserved } from './errors.ts'
import { LIMITS } from './limits.ts'
import { type Method, unknownMethod } from './methods.ts'

// This port serves gRPC on `node:http2`. grpc-js takes twice as long for a unary call, which is what etcd's clients mostly make,
// and it cannot serve JSON on the same port.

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
    stream.end(frameMessage(method.responseType.encode(response).finish()))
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
  const send = (response: unknown) => written(stream, frameMessage(method.responseType.encode(response).finish()))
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

/** The only message of a client. Rejects with an `EtcdError`. An iterator would take longer than the whole call. */
function messageOf(stream: ServerHttp2Stream): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const reader = new MessageReader(LIMITS.requestBytesMax)
    let bytes = 0
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes > PREFIX_BYTES + LIMITS.requestBytesMax) reject(tooLarge())
      else reader.add(chunk)
    })
    stream.on('end', () => {
      const message = reader.next()
      if (message === null) reject(unserved('call without a whole request', 'Send one message.'))
      else if (message instanceof InvalidMessage) reject(toEtcdError(message))
      else resolve(message)
    })
    stream.on('close', () => {
      if (!stream.readableEnded) reject(new EtcdError(status.CANCELLED, 'the client has gone'))
    })
  })
}

/** The messages that arrive. Throws an `EtcdError`. */
async function* messagesOf(stream: ServerHttp2Stream): AsyncGenerator<Buffer, void> {
  const reader = new MessageReader(LIMITS.requestBytesMax)
  // The iterator of the stream would reset it at the end, before the client has the response.
  for await (const [chunk] of on(stream, 'data', { close: ['end', 'close'] }) as AsyncIterable<[Buffer]>) {
    reader.add(chunk)
    for (let message = reader.next(); message !== null; message = reader.next()) {
      if (message instanceof InvalidMessage) throw toEtcdError(message)
      yield message
    }
  }
}

function toEtcdError({ code }: InvalidMessage): EtcdError {
  return code === status.RESOURCE_EXHAUSTED ? tooLarge() : unserved('compression', 'Send messages as they are.')
}

const UNITS: { readonly [unit: string]: number } = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 }

/** The header `grpc-timeout`, such as `5S`, in ms. */
function timeoutOf(header: string | readonly string[] | undefined): number {
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(String(header)) ?? []
  const timeoutMs = digits === undefined ? LIMITS.timeoutMs : Number(digits) * (UNITS[unit] ?? 1)
  return Math.min(LIMITS.timeoutMsMax, Math.max(1, Math.round(timeoutMs)))
}
