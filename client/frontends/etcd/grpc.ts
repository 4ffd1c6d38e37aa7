import { status } from '@grpc/grpc-js'
import { reasonOf } from '../../../proto/util/reason.ts'
import type { Codec } from './call.ts'
import type { Http2Call } from './connection.ts'
import { encodeResponse } from './encoding.ts'
import { EtcdError, etcdError, unsupportedFeature } from './errors.ts'
import { LIMITS } from './limits.ts'
import { type Method, type Port, serveStream, unknownMethod } from './methods.ts'

/** Serves a gRPC call. `disconnected` fires when the connection closes. Never rejects. */
export async function serveGrpc(grpc: Http2Call, port: Port, disconnected: AbortSignal): Promise<void> {
  const { headers } = grpc
  const { methods, sessions, leadership, onLimit } = port
  const path = headers[':path'] ?? ''
  const token = headers.token ?? headers.authorization ?? ''
  const needsLeader = headers.hasleader === 'true'
  try {
    const method = methods.get(path)
    if (method === undefined) throw unknownMethod(path)
    if (needsLeader) leadership.check()
    const isLong = method.respond === undefined || method.waits
    // Short calls share the connection's abort signal, because creating one per call would add noticeable overhead.
    const signal = isLong ? grpc.signal : disconnected
    // Exempt long-running calls, such as lock requests, from the connection's memory limit. Otherwise a call that is
    // waiting for a lock could fail just because other calls used up the memory.
    const reserve = isLong ? undefined : grpc.reserve
    const call = { token, timeoutMs: timeoutOf(headers['grpc-timeout']), signal, sessions, reserve, onLimit }
    const send = (response: unknown) => grpc.send(encodeResponse(method.responseType, response))
    if (method.respond === undefined) {
      grpc.respond()
      await serveStream(method, call, requestsOf(grpc, method), send, port, needsLeader)
    } else {
      const request = await grpc.receive()
      if (request === null) throw unsupportedFeature('calls without a complete request', 'Send one message.')
      void send(await method.respond(call, decode(method.requestType, request)))
    }
    grpc.end()
  } catch (error) {
    const failure = etcdError(error, token)
    if (failure.limit !== undefined) onLimit(failure.limit)
    grpc.end(failure)
  }
}

async function* requestsOf(grpc: Http2Call, { requestType }: Method): AsyncGenerator<unknown, void> {
  for (let bytes = await grpc.receive(); bytes !== null; bytes = await grpc.receive()) yield decode(requestType, bytes)
}

function decode(type: Codec<unknown>, bytes: Buffer): unknown {
  try {
    return type.decode(bytes)
  } catch (error) {
    throw new EtcdError(status.INTERNAL, `error unmarshalling request: ${reasonOf(error)}`, 'grpc: ')
  }
}

const UNITS: { readonly [unit: string]: number } = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 }

/** Parses a `grpc-timeout` header, such as `5S`, into milliseconds. */
function timeoutOf(header = ''): number {
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(header) ?? []
  const timeoutMs = digits === undefined ? LIMITS.timeoutMs : Number(digits) * (UNITS[unit] ?? 1)
  return Math.min(LIMITS.timeoutMsMax, Math.max(1, Math.round(timeoutMs)))
}
