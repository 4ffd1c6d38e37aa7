import { on } from 'node:events'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { status } from '@grpc/grpc-js'
import { frameMessage, InvalidMessage, MessageReader } from '../../proto/grpc/messages.ts'
import { isOpen, OK, sendHeaders, sendStatus } from '../../proto/grpc/status.ts'
import type { SessionPool } from '../serving/session-pool.ts'
import type { Call } from './call.ts'
import { EtcdError, etcdError, tooLarge, unserved } from './errors.ts'
import { LIMITS } from './limits.ts'
import { type Method, unknownMethod } from './methods.ts'

// This port does not use grpc-js, which takes twice as long for a unary call and cannot share its port with JSON.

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
    await (method.converse === undefined ? answer(stream, method, call) : converse(stream, method, call))
    sendStatus(stream, OK)
  } catch (error) {
    const { code, message } = etcdError(error, call.token)
    sendStatus(stream, { code, details: message })
  }
}

/** Serves a call with one message each way. */
async function answer(stream: ServerHttp2Stream, method: Method, call: Call): Promise<void> {
  const request = method.requestType.decode(await messageOf(stream))
  const response = await method.answer?.(method.waits ? { ...call, signal: endOf(stream) } : call, request)
  const framed = frameMessage(method.responseType.encode(response).finish())
  sendHeaders(stream)
  if (isOpen(stream)) stream.write(framed)
}

/** Serves a call with any number of messages each way. */
async function converse(stream: ServerHttp2Stream, method: Method, call: Call): Promise<void> {
  sendHeaders(stream)
  const requests = async function* () {
    for await (const bytes of messagesOf(stream)) yield method.requestType.decode(bytes)
  }
  const send = (response: unknown) => written(stream, frameMessage(method.responseType.encode(response).finish()))
  await method.converse?.({ ...call, signal: endOf(stream) }, requests(), send)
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

/** The only message of a client. Rejects with an `EtcdError`. An iterator would take longer than the whole call. */
function messageOf(stream: ServerHttp2Stream): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const reader = new MessageReader(LIMITS.requestBytesMax)
    let message: ReturnType<MessageReader['next']> = null
    stream.on('data', (chunk: Buffer) => {
      if (message !== null) return
      reader.push(chunk)
      message = reader.next()
      if (message instanceof InvalidMessage) reject(errorFor(message))
    })
    stream.on('end', () => {
      if (message instanceof Buffer) resolve(message)
      else reject(unserved('call without a whole request', 'Send one message.'))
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
    reader.push(chunk)
    for (let message = reader.next(); message !== null; message = reader.next()) {
      if (message instanceof InvalidMessage) throw errorFor(message)
      yield message
    }
  }
}

function errorFor({ code }: InvalidMessage): EtcdError {
  return code === status.RESOURCE_EXHAUSTED ? tooLarge() : unserved('compression', 'Send messages as they are.')
}

const UNITS: { readonly [unit: string]: number } = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 }

/** The header `grpc-timeout`, such as `5S`, in ms. */
function timeoutOf(header: string | readonly string[] | undefined): number {
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(String(header)) ?? []
  const timeoutMs = digits === undefined ? LIMITS.timeoutMs : Number(digits) * (UNITS[unit] ?? 1)
  return Math.min(LIMITS.timeoutMsMax, Math.max(1, Math.round(timeoutMs)))
}
