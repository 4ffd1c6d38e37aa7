import { STATUS_CODES } from 'node:http'
import { status } from '@grpc/grpc-js'
import { DecreeError } from '../../errors.ts'
import { headerNow } from './call.ts'
import { VERSION } from './cluster.ts'
import { encodeLine } from './encoding.ts'
import { etcdError, tooManyRequests } from './errors.ts'
import type { Exchange } from './exchange.ts'
import { parseRequests } from './json-requests.ts'
import { LIMITS } from './limits.ts'
import { type Port, serveStream, unknownMethod } from './methods.ts'

/** Maps the paths under `/v3` to gRPC methods. Some clients expect the lease methods under `/kv`. */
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
  '/auth/status': '/etcdserverpb.Auth/AuthStatus',
  '/auth/authenticate': '/etcdserverpb.Auth/Authenticate',
}

/** Maps gRPC status codes to the HTTP statuses that clients of the JSON API expect. */
const HTTP_STATUS: { readonly [code: number]: number } = {
  [status.CANCELLED]: 408,
  [status.INVALID_ARGUMENT]: 400,
  [status.NOT_FOUND]: 404,
  [status.ALREADY_EXISTS]: 409,
  [status.PERMISSION_DENIED]: 403,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.FAILED_PRECONDITION]: 400,
  [status.OUT_OF_RANGE]: 400,
  [status.UNIMPLEMENTED]: 501,
  [status.UNAVAILABLE]: 503,
  [status.UNAUTHENTICATED]: 401,
}

/**
 * Serves a JSON API request. Ignores the `Content-Type` header, because some clients omit it or label their JSON as
 * form data.
 */
export async function serveJson(exchange: Exchange, port: Port): Promise<void> {
  const { methods, sessions, leadership, onLimit } = port
  const { url, headers, signal } = exchange
  const token = String(headers['grpc-metadata-token'] ?? headers.authorization ?? '')
  const needsLeader = headers['grpc-metadata-hasleader'] === 'true'
  const call = { token, timeoutMs: LIMITS.timeoutMs, signal, sessions, onLimit, readMbMax: LIMITS.jsonMbMax }
  const finish = (status: number, text: string, type = JSON_TYPE) => {
    exchange.respond(status, type)
    exchange.end(text)
  }
  const reply = (status: number, body: unknown) => finish(status, JSON.stringify(body))
  let isStream = false
  try {
    const path = url.replace(/\?.*/, '').replace(/^\/v3(alpha|beta)?\//, '/')
    if (path === '/version') return reply(200, { etcdserver: VERSION, etcdcluster: `${VERSION.slice(0, 4)}0` })
    if (path === '/health' || path === '/livez' || path === '/readyz') {
      const isLocal = path === '/livez' || /^\/health\?(.*&)?serializable=true\b/.test(url)
      const isHealthy = isLocal
        ? await responds(sessions.admission.status(token))
        : (await leadership.hasLeader()) && (await responds(headerNow(call)))
      if (path === '/health') return reply(isHealthy ? 200 : 503, { health: String(isHealthy) })
      return finish(isHealthy ? 200 : 503, isHealthy ? 'ok\n' : 'failed\n', 'text/plain')
    }
    const method = methods.get(PATHS[path] ?? '')
    if (method === undefined) throw unknownMethod(path)
    const requests = parseRequests(exchange.body, method.requestType)
    const { value: first = method.requestType.fromJSON({}) } = await requests.next()
    isStream = method.respond === undefined
    if (needsLeader) leadership.check()
    // A lease must be renewable however many clients are waiting.
    const isLong = method.waits || (isStream && path !== '/lease/keepalive')
    if (isLong && exchange.occupy?.() === false) throw tooManyRequests('streams over HTTP/1.1')
    if (method.respond !== undefined) {
      await requests.return()
      const reserve = method.waits ? undefined : exchange.reserve
      return reply(200, method.responseType.toJSON(await method.respond({ ...call, reserve }, first)))
    }
    exchange.respond(200, JSON_TYPE)
    await exchange.write(Buffer.alloc(0))
    const send = (result: unknown) => exchange.write(encodeLine(method.responseType, result))
    const all = async function* () {
      yield first
      yield* requests
    }
    await serveStream(method, call, all(), send, port, needsLeader)
    exchange.end('')
  } catch (error) {
    const { code, message, limit } = etcdError(error, token)
    if (limit !== undefined) onLimit(limit)
    const httpCode = HTTP_STATUS[code] ?? 500
    if (!isStream) return reply(httpCode, { error: message, message, code })
    const failure = { grpc_code: code, http_code: httpCode, message, http_status: STATUS_CODES[httpCode] }
    finish(httpCode, `${JSON.stringify({ error: failure })}\n`)
  }
}

const JSON_TYPE = 'application/json'

/**
 * Whether a health check's request succeeds. Load balancers send no access token, so the cluster may respond with
 * `not_allowed`. That response still counts as healthy.
 */
function responds(request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => true,
    (error) => error instanceof DecreeError && error.code === 'not_allowed',
  )
}
