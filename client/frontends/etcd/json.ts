import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http'
import { status } from '@grpc/grpc-js'
import { DecreeError } from '../../errors.ts'
import { type EtcdCall, headerNow } from './call.ts'
import { VERSION } from './cluster.ts'
import { etcdError } from './errors.ts'
import { parseRequests } from './json-requests.ts'
import { LIMITS } from './limits.ts'
import { converse, type Port, unknownMethod } from './methods.ts'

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
  '/auth/authenticate': '/etcdserverpb.Auth/Authenticate',
}

/** Maps gRPC status codes to the HTTP statuses that clients of the JSON API expect. */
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

/**
 * Serves a JSON API request. Ignores the `Content-Type` header, because some clients omit it or label their JSON as
 * form data.
 */
export async function serveJson(request: IncomingMessage, response: ServerResponse, port: Port): Promise<void> {
  const { methods, sessions, leadership } = port
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const { url = '', headers } = request
  const token = String(headers['grpc-metadata-token'] ?? headers.authorization ?? '')
  const needsLeader = headers['grpc-metadata-hasleader'] === 'true'
  const call = { token, timeoutMs: LIMITS.timeoutMs, signal: gone.signal, sessions }
  const reply = (status: number, body: unknown) => response.writeHead(status, JSON_HEADERS).end(JSON.stringify(body))
  let isStream = false
  try {
    const path = url.replace(/\?.*/, '').replace(/^\/v3(alpha|beta)?\//, '/')
    if (path === '/version') return void reply(200, { etcdserver: VERSION, etcdcluster: `${VERSION.slice(0, 4)}0` })
    if (path === '/health') {
      const isHealthy = (await leadership.hasLeader()) && (await responds(call))
      return void reply(isHealthy ? 200 : 503, { health: String(isHealthy) })
    }
    const method = methods.get(PATHS[path] ?? '')
    if (method === undefined) throw unknownMethod(path)
    // By default, Node.js destroys the request stream if we stop reading it early, for example on malformed JSON.
    // Disable that behaviour, because the connection must stay open for the error response.
    const requests = parseRequests(request.iterator({ destroyOnReturn: false }), method.requestType)
    const { value: first = method.requestType.fromJSON({}) } = await requests.next()
    isStream = method.answer === undefined
    if (needsLeader) leadership.check()
    if (method.answer !== undefined) {
      await requests.return()
      return void reply(200, method.responseType.toJSON(await method.answer(call, first)))
    }
    response.writeHead(200, JSON_HEADERS).flushHeaders()
    // End each streamed response with a newline, because clients read the stream line by line.
    const send = (result: unknown) =>
      writeWithBackpressure(response, `${JSON.stringify({ result: method.responseType.toJSON(result) })}\n`)
    const all = async function* () {
      yield first
      yield* requests
    }
    await converse(method, call, all(), send, needsLeader ? leadership : null)
    response.end()
  } catch (error) {
    const { code, message } = etcdError(error, token)
    const httpCode = HTTP_STATUS[code] ?? 500
    if (!isStream) return void reply(httpCode, { error: message, message, code })
    if (!response.headersSent) response.writeHead(httpCode, JSON_HEADERS)
    const failure = { grpc_code: code, http_code: httpCode, message, http_status: STATUS_CODES[httpCode] }
    response.end(`${JSON.stringify({ error: failure })}\n`)
  } finally {
    // Drain the rest of the body, so that the connection can carry the next request.
    request.resume()
  }
}

const JSON_HEADERS = { 'content-type': 'application/json' } as const

/**
 * Checks the cluster's health by running an empty program. Load balancers send no access token, so the cluster may
 * respond with `not_allowed`. That response still counts as healthy.
 */
function responds(call: EtcdCall): Promise<boolean> {
  return headerNow(call).then(
    () => true,
    (error) => error instanceof DecreeError && error.code === 'not_allowed',
  )
}

/** Writes `text`. Resolves when the client is ready for more data or the response has closed. */
function writeWithBackpressure(response: ServerResponse, text: string): Promise<void> {
  if (response.destroyed || response.writableEnded || response.write(text)) return Promise.resolve()
  return new Promise((resolve) => {
    const done = () => {
      response.off('drain', done).off('close', done)
      resolve()
    }
    response.on('drain', done).on('close', done)
  })
}
