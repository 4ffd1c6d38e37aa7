import { once } from 'node:events'
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import { connect } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'

const PAGE = 'https://ops.example.org'
const JSON_TYPE = { 'content-type': 'application/json' }
const GZIP = { 'accept-encoding': 'gzip' }
const LARGE = JSON.stringify('x'.repeat(2_000))

type Asked = readonly [method: string, key: string, headers?: OutgoingHttpHeaders, body?: string | Buffer]

/** A node that counts the requests for which fastify runs the hooks of a route. */
interface Counting extends HttpNode {
  readonly port: string
  readonly routed: () => number
}

async function startCounting(origins: readonly string[]): Promise<Counting> {
  const node = await startHttpNode({ origins })
  let routed = 0
  node.app.addHook('preParsing', async () => {
    routed += 1
  })
  const { port } = new URL(await node.app.listen({ host: '127.0.0.1', port: 0 }))
  return { ...node, port, routed: () => routed }
}

/** The whole response, with its headers in their order, but without what differs between nodes: date, revisions, and so the length. */
async function ask({ port }: Counting, [method, key, headers = {}, body]: Asked, query = '') {
  const sent = request({ host: '127.0.0.1', port, method, path: `/v1/kv/${key}${query}`, headers }).end(body)
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  const bytes = await buffer(response)
  const content = response.headers['content-encoding'] === 'gzip' ? gunzipSync(bytes) : bytes
  return {
    status: `${response.statusCode} ${response.statusMessage}`,
    headers: response.rawHeaders.join('\n').replace(/(?<=^Date\n).+|(?<=^(?:content-length\n|etag\n"))\d+/gm, ''),
    body: content.toString('latin1').replace(/(?<=revision(?:":| ))\d+/g, ''),
  }
}

/** With the status of each response. */
const PLAIN: readonly (readonly [number, ...Asked])[] = [
  [404, 'GET', 'a'],
  [201, 'PUT', 'a', JSON_TYPE, '{"ä":[1,2.0]}'],
  [200, 'GET', 'a'],
  [200, 'GET', 'a', { connection: 'close', ...GZIP }],
  [200, 'GET', 'a', { accept: 'text/plain' }],
  [304, 'GET', 'a', { 'if-none-match': '*' }],
  [412, 'GET', 'a', { 'if-match': '"0"' }],
  [412, 'PUT', 'a', { 'if-none-match': '*' }, '1'],
  [400, 'PUT', 'a', { 'if-match': '7' }, '1'],
  [200, 'PUT', 'a', { 'content-type': 'text/plain; charset=utf-8' }, 'ä'],
  [200, 'GET', 'a', { accept: 'text/plain' }],
  [200, 'PUT', 'a', { 'content-type': 'application/octet-stream' }, Buffer.of(0, 255)],
  [200, 'GET', 'a', { accept: 'application/octet-stream' }],
  [400, 'PUT', 'a', JSON_TYPE, '{'],
  [400, 'PUT', 'a', JSON_TYPE, 'null'],
  [400, 'PUT', 'a', { 'content-type': 'text/plain' }, Buffer.of(255)],
  [413, 'PUT', 'a', JSON_TYPE, '['.repeat(200)],
  [401, 'GET', 'a', { authorization: 'Basic eA==' }],
  [200, 'PUT', 'a', {}, LARGE],
  [200, 'GET', 'a'],
  [200, 'GET', 'a', GZIP],
  [200, 'GET', 'a', { 'accept-encoding': 'identity' }],
  [400, 'PUT', 'a', { 'if-match': LARGE.slice(1), ...GZIP }, '1'],
  [400, 'GET', '%00'],
  [400, 'GET', 'k'.repeat(2_000)],
  ...['a/b', 'a%2Fb%2fc', '/a//', '..', '%25', '%2525', '%C3%A4%20%3F%23%3B', 'a+b:c@d,e=f~'].flatMap((key) => [
    [201, 'PUT', key, {}, '1'] as const,
    [200, 'GET', key] as const,
  ]),
]

/** Requests for which a hook, the router or the parser has something to do. */
const UNUSUAL: readonly (readonly [number, ...Asked])[] = [
  [421, 'GET', 'b', { host: 'evil.example' }],
  [403, 'GET', 'b', { origin: 'https://evil.example' }],
  [403, 'PUT', 'b', { origin: 'https://evil.example' }, '1'],
  [403, 'GET', 'b', { 'sec-fetch-site': 'cross-site' }],
  [400, 'PUT', 'b', { 'content-length': 0 }],
  [400, 'PUT', 'b', { 'content-encoding': 'gzip' }, '1'],
  [415, 'PUT', 'b', { 'content-type': 'nonsense' }, '1'],
  [400, 'PUT', 'b', { 'idempotency-key': '' }, '1'],
  [401, 'PUT', 'b', { authorization: 'Basic eA==' }, '1'],
  [400, 'GET', '%ff'],
  [400, 'GET', '%'],
  [201, 'PUT', 'b', { 'transfer-encoding': 'chunked' }, '1'],
  [200, 'HEAD', 'b'],
  [405, 'POST', 'b', {}, '1'],
  [200, 'DELETE', 'b'],
]

describe.each([[[]], [[PAGE]]])('requests for single keys, with the origins %j', (origins) => {
  let direct: Counting
  let routed: Counting

  beforeAll(async () => {
    ;[direct, routed] = await Promise.all([startCounting(origins), startCounting(origins)])
  })

  afterAll(() => Promise.all([direct?.stop(), routed?.stop()]))

  async function compare([status, ...asked]: readonly [number, ...Asked]): Promise<void> {
    const response = await ask(direct, asked)
    const name = JSON.stringify(asked).slice(0, 100)
    expect(response.status, name).toMatch(String(status))
    // The routes ignore this parameter, and every request with a query takes them.
    expect(response, name).toEqual(await ask(routed, asked, '?_'))
  }

  it('go around the routes if they are plain, and get the same responses', async () => {
    for (const each of PLAIN) await compare(each)
    expect([direct.routed(), routed.routed()]).toEqual([0, PLAIN.length])
    expect([direct.logged, routed.logged]).toEqual([[], []])
  })

  it('are answered in their order if they are pipelined', async () => {
    const head = (key: string) => `GET /v1/kv/${key} HTTP/1.1\r\nHost: 127.0.0.1\r\n`
    const socket = connect(Number(direct.port), '127.0.0.1')
    socket.write(`${head('p1')}\r\n${head('p2?_')}\r\n${head('p3')}Connection: close\r\n\r\n`)
    expect((await text(socket)).match(/p\d/g)).toEqual(['p1', 'p2', 'p3'])
  })

  it('pass all guards and checks otherwise', async () => {
    for (const each of UNUSUAL) await compare(each)
  })
})

describe('a server that closes', () => {
  it('ends a plain request in progress, and refuses new ones', async () => {
    const node = await startCounting([])
    await ask(node, ['GET', 'a'])
    const headers = { 'content-length': 1, expect: '100-continue' }
    const slow = request({ host: '127.0.0.1', port: node.port, method: 'PUT', path: '/v1/kv/a', headers })
    await once(slow, 'continue')
    const stopped = node.stop()
    expect((await ask(node, ['GET', 'a'])).status).toBe('503 Service Unavailable')
    const [response] = (await once(slow.end('1'), 'response')) as [IncomingMessage]
    expect([response.statusCode, node.routed()]).toEqual([201, 0])
    await stopped
  })
})
