import { once } from 'node:events'
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import { connect } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'

const JSON_TYPE = { 'content-type': 'application/json' }

type KeyRequest = readonly [method: string, key: string, headers?: OutgoingHttpHeaders, body?: string | Buffer]

interface ListeningNode extends HttpNode {
  readonly port: string
}

async function startListening(): Promise<ListeningNode> {
  const node = await startHttpNode()
  const { port } = new URL(await node.app.listen({ host: '127.0.0.1', port: 0 }))
  return { ...node, port }
}

async function statusOf({ port }: ListeningNode, [method, key, headers = {}, body]: KeyRequest) {
  const sent = request({ host: '127.0.0.1', port, method, path: `/v1/kv/${key}`, headers }).end(body)
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  await buffer(response)
  return response.statusCode
}

/** The requests to send, in order, each with its expected response status. */
const REQUESTS: readonly (readonly [status: number, ...KeyRequest])[] = [
  [201, 'PUT', 'a', { 'transfer-encoding': 'chunked' }, '1'],
  [200, 'GET', 'a', { connection: 'close', 'accept-encoding': 'identity' }],
  [304, 'GET', 'a', { 'if-none-match': '*' }],
  [412, 'GET', 'a', { 'if-match': '"0"' }],
  [400, 'PUT', 'a', { 'if-match': '7' }, '1'],
  [400, 'PUT', 'a', { 'if-match': 'x'.repeat(2_000), 'accept-encoding': 'gzip' }, '1'],
  [400, 'PUT', 'a', { 'idempotency-key': '' }, '1'],
  [400, 'PUT', 'a', { 'content-length': 0 }],
  [400, 'PUT', 'a', { 'content-encoding': 'gzip' }, '1'],
  [400, 'PUT', 'a', { 'content-type': 'text/plain' }, Buffer.of(255)],
  [415, 'PUT', 'a', { 'content-type': 'nonsense' }, '1'],
  [413, 'PUT', 'a', JSON_TYPE, '['.repeat(200)],
  [401, 'GET', 'a', { authorization: 'Basic eA==' }],
  [401, 'PUT', 'a', { authorization: 'Basic eA==' }, '1'],
  [400, 'GET', '%'],
  ...['a/b', 'a%2Fb%2fc', '/a//', '..', '%25', '%2525', '%C3%A4%20%3F%23%3B', 'a+b:c@d,e=f~'].flatMap((key) => [
    [201, 'PUT', key, {}, '1'] as const,
    [200, 'GET', key] as const,
  ]),
]

describe('requests for single keys over a socket', () => {
  let node: ListeningNode

  beforeAll(async () => {
    node = await startListening()
  })

  afterAll(() => node?.stop())

  it('get the right status with unusual headers, bodies and paths', async () => {
    for (const [status, ...sent] of REQUESTS) {
      expect(await statusOf(node, sent), JSON.stringify(sent).slice(0, 100)).toBe(status)
    }
    expect(node.logged).toEqual([])
  })

  it('are answered in order if they are pipelined', async () => {
    const head = (key: string) => `GET /v1/kv/${key} HTTP/1.1\r\nHost: 127.0.0.1\r\n`
    const socket = connect(Number(node.port), '127.0.0.1')
    socket.write(`${head('p1')}\r\n${head('p2')}\r\n${head('p3')}Connection: close\r\n\r\n`)
    expect((await text(socket)).match(/p\d/g)).toEqual(['p1', 'p2', 'p3'])
  })
})

describe('a server that is closing', () => {
  it('finishes a request in progress, and rejects new ones', async () => {
    const node = await startListening()
    await statusOf(node, ['GET', 'a'])
    const headers = { 'content-length': 1, expect: '100-continue' }
    const slow = request({ host: '127.0.0.1', port: node.port, method: 'PUT', path: '/v1/kv/a', headers })
    await once(slow, 'continue')
    const stopped = node.stop()
    expect(await statusOf(node, ['GET', 'a'])).toBe(503)
    const [response] = (await once(slow.end('1'), 'response')) as [IncomingMessage]
    expect(response.statusCode).toBe(201)
    await stopped
  })
})
