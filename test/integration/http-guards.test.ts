import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { Agent, get } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { listenAt } from '../../client/frontends/http/listen.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { TestAuthority } from '../support/certificates.ts'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'
import { waitFor } from '../support/wait.ts'

const PAGE = 'https://ops.example.org'

let node: HttpNode
let port: number

beforeAll(async () => {
  node = await startHttpNode({ origins: [PAGE] }, { headersMs: 1_000, requestMs: 1_500, checkMs: 50 })
  await node.app.listen({ host: '127.0.0.1', port: 0 })
  port = (node.app.server.address() as AddressInfo).port
})

afterAll(() => node?.stop())

async function ask(headers: Readonly<Record<string, string>>, method: 'GET' | 'PUT' | 'OPTIONS' = 'GET') {
  const payload = method === 'PUT' ? { payload: '1' } : {}
  const type = method === 'PUT' ? { 'content-type': 'application/json' } : {}
  const url = method === 'GET' ? '/v1/kv' : '/v1/kv/a'
  return node.app.inject({ method, url, headers: { host: '127.0.0.1:8080', ...type, ...headers }, ...payload })
}

const statusOf = async (...given: Parameters<typeof ask>) => (await ask(...given)).statusCode

describe('web pages', () => {
  it('may read and write if the node itself served them', async () => {
    const own = { origin: 'http://127.0.0.1:8080', 'sec-fetch-site': 'same-origin' }
    expect(await statusOf(own)).toBe(200)
    expect(await statusOf(own, 'PUT')).toBeLessThan(300)
  })

  it('may neither read nor write from another origin', async () => {
    for (const origin of ['https://evil.example', 'http://127.0.0.1:3000', 'https://127.0.0.1:8080', 'null']) {
      expect(await statusOf({ origin })).toBe(403)
      expect(await statusOf({ origin }, 'PUT')).toBe(403)
      const preflight = await ask({ origin, 'access-control-request-method': 'PUT' }, 'OPTIONS')
      expect(preflight.statusCode).toBe(403)
      expect(preflight.headers).not.toHaveProperty('access-control-allow-origin')
    }
    const { detail } = (await ask({ origin: 'https://evil.example' })).json() as { readonly detail: string }
    expect(detail).toBe('pages from https://evil.example may not use this node; --http-origin allows an origin.')
  })

  it('may link to the node from another site, but not embed its responses', async () => {
    const site = (more: Readonly<Record<string, string>>) => statusOf({ 'sec-fetch-site': 'cross-site', ...more })
    expect(await site({ 'sec-fetch-mode': 'no-cors', 'sec-fetch-dest': 'image' })).toBe(403)
    expect(await site({ 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'iframe' })).toBe(403)
    expect(await site({ 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' })).toBe(200)
  })

  it('may read and write from an allowed origin, after a preflight', async () => {
    const asked = {
      'access-control-request-method': 'PUT',
      'access-control-request-headers': 'authorization, if-match',
    }
    const preflight = await ask({ origin: PAGE, ...asked }, 'OPTIONS')
    expect(preflight.statusCode).toBe(204)
    expect(preflight.headers).toMatchObject({
      'access-control-allow-origin': PAGE,
      'access-control-allow-methods': expect.stringContaining('PUT'),
      'access-control-allow-headers': 'authorization, if-match',
    })
    const written = await ask({ origin: PAGE }, 'PUT')
    expect(written.statusCode).toBeLessThan(300)
    expect(written.headers).toMatchObject({
      'access-control-allow-origin': PAGE,
      'access-control-expose-headers': expect.stringContaining('etag'),
    })
    // Error responses have CORS headers too, so a web page can read why its request was rejected.
    const refused = await ask({ origin: PAGE, authorization: 'Basic eA==' })
    expect([refused.statusCode, refused.headers['www-authenticate']]).toEqual([401, 'Bearer'])
    expect(refused.headers['access-control-allow-origin']).toBe(PAGE)
  })

  it('cannot reach the node through DNS rebinding', async () => {
    for (const host of ['evil.example', 'evil.example:8080', '127.0.0.1.evil.example', 'localhost.evil.example']) {
      const refused = await ask({ host, origin: `http://${host}` })
      expect([refused.statusCode, refused.json()]).toMatchObject([
        421,
        { detail: expect.stringContaining('--http-origin') },
      ])
    }
    for (const host of ['localhost:8080', '10.0.0.1', '[::1]:8080', hostname(), 'ops.example.org'])
      expect(await statusOf({ host })).toBe(200)
  })
})

/** Writes `text` to a raw socket, and returns everything received until the server closes the connection. */
async function send(text: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  let received = ''
  socket.on('data', (data) => (received += String(data)))
  socket.write(text)
  await once(socket, 'close')
  return received
}

const HEAD = 'Host: 127.0.0.1\r\nContent-Type: application/json\r\n'

describe('connections', () => {
  it('are closed if a request arrives too slowly', async () => {
    const late = expect.stringMatching(/^HTTP\/1\.1 408 Request Timeout\r\n.*"the request took too long to arrive\."/s)
    expect(await send(`PUT /v1/kv/a HTTP/1.1\r\n${HEAD}`)).toEqual(late)
    expect(await send(`PUT /v1/kv/a HTTP/1.1\r\n${HEAD}Content-Length: 9\r\n\r\n1`)).toEqual(late)
  })

  it('receive an explanation if a request is malformed or too large', async () => {
    expect(await send('nonsense\r\n\r\n')).toContain('this is not a valid HTTP request.')
    expect(await send(`GET /v1/kv/a HTTP/1.1\r\n${HEAD}X: ${'x'.repeat(20_000)}\r\n\r\n`)).toMatch(
      /^HTTP\/1\.1 431 .*"the headers are too large\."/s,
    )
    expect(await send(`GET /v1/kv/${'a'.repeat(20_000)} HTTP/1.1\r\n${HEAD}\r\n`)).toMatch(/^HTTP\/1\.1 431 /)
  })

  it('receive a 404 for an unknown path before the body arrives', async () => {
    const socket = connect(port, '127.0.0.1')
    socket.write(`POST /v2 HTTP/1.1\r\n${HEAD}Content-Length: 9\r\n\r\n`)
    const [response] = (await once(socket, 'data')) as [Buffer]
    expect(String(response)).toMatch(/^HTTP\/1\.1 404 /)
    socket.destroy()
  })

  it('can access keys with dot segments, which most clients normalize away', async () => {
    for (const key of ['..', '.', 'a/../b']) {
      const got = await send(`PUT /v1/kv/${key} HTTP/1.1\r\n${HEAD}Connection: close\r\nContent-Length: 1\r\n\r\n1`)
      expect(got).toMatch(/^HTTP\/1\.1 201 /)
      expect(await send(`GET /v1/kv/${key} HTTP/1.1\r\n${HEAD}Connection: close\r\n\r\n`)).toContain(`{"key":"${key}"`)
    }
  })

  it('are closed if the client does not read its responses', async () => {
    const { app, stop } = await startHttpNode({}, { unreadMs: 1_000 })
    try {
      const { port: own } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
      for (const key of ['x', 'y', 'z']) {
        const headers = { 'content-type': 'application/json' }
        const payload = JSON.stringify('x'.repeat(1_000_000))
        await app.inject({ method: 'PUT', url: `/v1/kv/${key}`, headers, payload })
      }
      const accepted = once(app.server, 'connection') as Promise<[Socket]>
      const socket = connect(Number(own), '127.0.0.1')
      socket.on('error', () => undefined)
      // Request more response data than the kernel's socket buffers can hold.
      socket.write(`GET /v1/kv HTTP/1.1\r\n${HEAD}\r\n`.repeat(10))
      const [served] = await accepted
      await waitFor('unread data', () => served.writableLength > 0)
      await waitFor('the connection to close', () => served.destroyed)
      socket.destroy()
    } finally {
      await stop()
    }
  })
})

describe('a server that listens on several addresses, as is common for localhost', () => {
  let directory: string
  let served: HttpNode
  let hosts: readonly string[]
  let port: number

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-http-listen-'))
    const authority = await TestAuthority.create(directory, 'ca')
    const files = await authority.certify('node', { type: 'node', hosts: ['localhost'] })
    served = await startHttpNode({ tls: { files, isOptional: false, certifiesClients: true }, connectionsMax: 3 })
    const addresses = await freeAddresses(2)
    hosts = addresses.map(hostOf)
    port = portOf(addresses[0] ?? '')
    const warn = (fields: object) => expect(fields).toEqual({})
    await listenAt(served.app, hosts, port, { info: warn, warn, error: warn })
  })

  afterAll(async () => {
    await served?.stop()
    rmSync(directory, { recursive: true })
  })

  it('requires a client certificate on every address', async () => {
    for (const host of hosts) {
      const request = get({ host, port, path: '/v1/kv/a', agent: new Agent(), rejectUnauthorized: false })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      expect([host, response.statusCode, await text(response)]).toEqual([
        host,
        403,
        expect.stringContaining('no certificate'),
      ])
      response.destroy()
    }
  })

  it('shares one connection limit across all addresses', async () => {
    const hasRoom = () => served.app.server.maxConnections === 3
    for (const order of [hosts, hosts.toReversed()]) {
      await waitFor('capacity for three connections', hasRoom)
      let refused = 0
      const sockets: Socket[] = []
      for (const host of order.flatMap((each) => [each, each, each])) {
        const socket = connect(port, host).on('close', () => (refused += 1))
        sockets.push(socket)
        await once(socket, 'connect')
      }
      await waitFor('three refusals', () => refused === 3)
      for (const socket of sockets) socket.destroy()
      await waitFor('the remaining connections to close', () => refused === 6)
    }
    await waitFor('capacity for three connections', hasRoom)
  })
})
