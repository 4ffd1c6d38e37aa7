import type { IncomingMessage, ServerResponse } from 'node:http'
import { status } from '@grpc/grpc-js'
import type { SessionPool } from '../shared/session-pool.ts'
import { run } from './call.ts'
import { VERSION } from './cluster.ts'
import { etcdError, tooLarge, unserved } from './errors.ts'
import { written } from './grpc.ts'
import { LIMITS } from './limits.ts'
import { type Method, unknownMethod } from './methods.ts'

/** The paths below `/v3`, with those of the methods that they stand for. Some clients look for leases among the keys. */
const PATHS: { readonly [path: string]: string } = {
  '/kv/range': '/etcdserverpb.KV/Range',
  '/kv/put': '/etcdserverpb.KV/Put',
  '/kv/deleterange': '/etcdserverpb.KV/DeleteRange',
  '/kv/txn': '/etcdserverpb.KV/Txn',
  '/kv/compaction': '/etcdserverpb.KV/Compact',
  '/watch': '/etcdserverpb.Watch/Watch',
  '/lease/grant': '/etcdserverpb.Lease/LeaseGrant',
  '/lease/revoke': '/etcdserverpb.Lease/LeaseRevoke',
  '/kv/lease/revoke': '/etcdserverpb.Lease/LeaseRevoke',
  '/lease/keepalive': '/etcdserverpb.Lease/LeaseKeepAlive',
  '/lease/timetolive': '/etcdserverpb.Lease/LeaseTimeToLive',
  '/kv/lease/timetolive': '/etcdserverpb.Lease/LeaseTimeToLive',
  '/lease/leases': '/etcdserverpb.Lease/LeaseLeases',
  '/kv/lease/leases': '/etcdserverpb.Lease/LeaseLeases',
  '/cluster/member/list': '/etcdserverpb.Cluster/MemberList',
  '/maintenance/alarm': '/etcdserverpb.Maintenance/Alarm',
  '/maintenance/status': '/etcdserverpb.Maintenance/Status',
  '/maintenance/defragment': '/etcdserverpb.Maintenance/Defragment',
  '/lock/lock': '/v3lockpb.Lock/Lock',
  '/lock/unlock': '/v3lockpb.Lock/Unlock',
  '/election/campaign': '/v3electionpb.Election/Campaign',
  '/election/proclaim': '/v3electionpb.Election/Proclaim',
  '/election/leader': '/v3electionpb.Election/Leader',
  '/election/observe': '/v3electionpb.Election/Observe',
  '/election/resign': '/v3electionpb.Election/Resign',
  '/auth/authenticate': '/etcdserverpb.Auth/Authenticate',
}

/** How HTTP says what gRPC says, as clients of the JSON API expect it. */
const HTTP_STATUS: { readonly [code: number]: number } = {
  [status.CANCELLED]: 408,
  [status.INVALID_ARGUMENT]: 400,
  [status.NOT_FOUND]: 404,
  [status.PERMISSION_DENIED]: 403,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.FAILED_PRECONDITION]: 400,
  [status.OUT_OF_RANGE]: 400,
  [status.UNIMPLEMENTED]: 501,
  [status.UNAVAILABLE]: 503,
  [status.UNAUTHENTICATED]: 401,
}

/** Serves a request of the JSON API. The content type does not matter: some clients send none, and others that of a form. */
export async function serveJson(
  request: IncomingMessage,
  response: ServerResponse,
  { methods, sessions }: { readonly methods: ReadonlyMap<string, Method>; readonly sessions: SessionPool },
): Promise<void> {
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const { url = '', headers } = request
  const { authorization: token = '' } = headers
  const call = { token, timeoutMs: LIMITS.timeoutMs, signal: gone.signal, sessions }
  const reply = (status: number, body: unknown) =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  try {
    const path = url.replace(/\?.*/, '').replace(/^\/v3(alpha|beta)?\//, '/')
    if (path === '/version') return void reply(200, { etcdserver: VERSION, etcdcluster: `${VERSION.slice(0, 4)}0` })
    if (path === '/health') {
      const isHealthy = await run(call, '').then(
        () => true,
        () => false,
      )
      return void reply(isHealthy ? 200 : 503, { health: String(isHealthy) })
    }
    const method = methods.get(PATHS[path] ?? '')
    if (method === undefined) throw unknownMethod(path)
    const message = method.requestType.fromJSON(parsed(await bodyOf(request)))
    if (method.answer !== undefined) {
      return void reply(200, method.responseType.toJSON(await method.answer(call, message)))
    }
    response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders()
    // Clients read a line at a time.
    const send = (result: unknown) =>
      written(response, `${JSON.stringify({ result: method.responseType.toJSON(result) })}\n`)
    await method.converse?.(call, requestsOf(message, path === '/watch' ? gone.signal : null), send)
    response.end()
  } catch (error) {
    if (response.headersSent) return void response.end()
    const { code, message } = etcdError(error, token)
    reply(HTTP_STATUS[code] ?? 500, { error: message, message, code })
  }
}

/** The only request of a stream, which stays open until the signal fires; null: which ends. */
async function* requestsOf(message: unknown, signal: AbortSignal | null): AsyncGenerator<unknown, void> {
  yield message
  if (signal === null || signal.aborted) return
  await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }))
}

async function bodyOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length
    // Bytes take a third more in JSON.
    if (bytes > (LIMITS.requestBytesMax * 4) / 3) throw tooLarge()
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

function parsed(text: string): unknown {
  try {
    return withNames(JSON.parse(text === '' ? '{}' : text.replace(LARGE_NUMBERS, '$1"$2"')))
  } catch {
    throw unserved('request that is no JSON', 'Send an object.')
  }
}

/** Ids have up to 64 bits, which numbers of JavaScript do not. Strings in these requests have no colons: they are base64. */
const LARGE_NUMBERS = /(:\s*)(-?\d{16,})(?=\s*[,}])/g

/** Some clients write `rangeEnd` where others write `range_end`. */
function withNames(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withNames)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [
      name.replace(/(?<=[a-z])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      withNames(part),
    ]),
  )
}
