import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { get } from 'node:https'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { HttpLimits } from '../../client/frontends/http/limits.ts'
import { TestAuthority } from '../support/certificates.ts'
import { base64, startWithFrontends } from '../support/frontends.ts'
import { startHttpNode } from '../support/http-node.ts'
import { waitFor } from '../support/wait.ts'

async function open(url: string, body?: object, token?: string) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) }
  const sent = request(url, { method: body ? 'POST' : 'GET', headers, agent: false }).end(JSON.stringify(body))
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  onTestFinished(() => void response.destroy())
  const receives = (part: string) => waitFor(part, () => client.text.includes(part))
  const client = { response, status: response.statusCode, text: '', receives }
  response.on('data', (chunk) => (client.text += chunk)).on('error', () => {})
  return client
}

async function start(limits: Partial<HttpLimits> = {}, connectionsMax = 1_000) {
  const { app, logged, stop } = await startHttpNode({ connectionsMax }, limits)
  onTestFinished(stop)
  const base = `${await app.listen({ host: '127.0.0.1', port: 0 })}/v1`
  const put = async (k: string, v: string) =>
    expect((await open(`${base}/run`, { program: 'put $k $v;', parameters: { k, v } })).status).toBe(200)
  const live = (program = 'return get "k";') => open(`${base}/live`, { program })
  return { app, logged, base, put, live }
}

const times = <T>(length: number, make: (n: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, n) => make(n)))
const LARGE = 'x'.repeat(1_000_000)

it('reserves connections for ordinary requests, and frees the place of a closed stream', async () => {
  const { base, put, live } = await start({}, 30)
  const streams = await times(27, (n) => (n % 2 ? live() : open(`${base}/watch`)))
  expect((await live()).status).toBe(503)
  await put('k', 'new')
  for (const stream of streams) await stream.receives('new')
  for (const stream of streams.slice(0, 2)) {
    stream.response.destroy()
    await waitFor('a free place', async () => (await live()).status === 200)
  }
})

it('reserves connections on the etcd port too', async () => {
  const { etcdAddress, etcd, stop } = await startWithFrontends()
  onTestFinished(stop)
  const watch = () => open(`http://${etcdAddress}/v3/watch`, { create_request: { key: base64('k') } })
  const [first] = await times(89, watch)
  expect((await watch()).status).toBe(429)
  expect(await etcd('kv/put', { key: base64('k') })).toHaveProperty('header')
  first!.response.destroy()
  await waitFor('a free place', async () => (await watch()).status === 200)
})

it('counts tokens with streams separately, keeps their results apart, and ends a revoked stream', async () => {
  const { http: app, stop } = await startWithFrontends({}, 1_000)
  onTestFinished(stop)
  const base = `${await app.listen({ host: '127.0.0.1', port: 0 })}/v1`
  const add = async (payload: object, token?: string) => {
    const headers = token ? { authorization: `Bearer ${token}` } : {}
    return (await app.inject({ method: 'POST', url: '/v1/tokens', payload, headers })).json().secret as string
  }
  const ops = await add({ name: 'ops', admin: true })
  const body = { program: 'return [caller(), get "k"];' }
  const streams = []
  for (let n = 0; n < 110; n += 1)
    streams.push(await open(`${base}/live`, body, await add({ name: `t${n}`, read: ['k'] }, ops)))
  const write = { program: 'put "k" $v;', parameters: { v: 'v'.repeat(1_000) } }
  expect((await open(`${base}/run`, write, ops)).status).toBe(200)
  for (const [n, stream] of streams.entries()) await stream.receives(`["t${n}","vvv`)
  expect((await open(`${base}/live`, body, await add({ name: 'other', read: ['l'] }, ops))).status).toBe(403)
  const watch = await open(`${base}/watch?prefix=k`, undefined, await add({ name: 'watcher', read: ['k'] }, ops))
  for (const name of ['t0', 'watcher'])
    await app.inject({ method: 'DELETE', url: `/v1/tokens/${name}`, headers: { authorization: `Bearer ${ops}` } })
  for (const revoked of [streams[0]!, watch]) await revoked.receives('event: problem\ndata: {"status":401')
})

it('lets slow readers skip results, and counts their shared memory once', async () => {
  const { logged, put, live } = await start({ streamBytesMax: 8_000_000 })
  const [prompt, ...slow] = await times(11, () => live())
  for (const { response } of slow) response.pause()
  for (let n = 1; n <= 20; n += 1) {
    await put('k', LARGE + n)
    await prompt!.receives(`x${n}"`)
    prompt!.text = ''
  }
  for (const client of slow) {
    client.response.resume()
    await client.receives('x20"')
    expect(client.text).not.toContain('x18"')
  }
  expect(logged).toEqual([])
})

it.each(['live', 'watch'])(
  'disconnects a stalled %s stream at the memory limit, and keeps the others',
  async (kind) => {
    const { app, base, put, live } = await start({ streamBytesMax: 1_500_000 })
    const accepted = once(app.server, 'connection') as Promise<[Socket]>
    const stalled = await (kind === 'live' ? live() : open(`${base}/watch`))
    stalled.response.pause()
    const [socket] = await accepted
    const other = await live('return get "other";')
    for (let n = 0; n < 100 && !socket.destroyed; n += 1) await put('k', LARGE + n)
    expect(socket.destroyed).toBe(true)
    await put('other', 'new')
    await other.receives('new')
  },
)

it('counts the arguments of a stream, but not the data that it has sent', async () => {
  const { base, put, live } = await start({ streamBytesMax: 2_500_000 })
  await put('k', LARGE)
  const idle = [await open(`${base}/watch?after=0`)]
  await idle[0]!.receives('"reset":true')
  idle.push(await live())
  await idle[1]!.receives('x"}')
  const heavy = () =>
    open(`${base}/live`, { program: 'return [$s == "", (get "k") == "new"];', parameters: { s: LARGE } })
  const kept = [await heavy(), await heavy()]
  await (await heavy()).receives('"code":"overloaded"')
  await put('k', 'new')
  for (const client of idle) await client.receives('new')
  for (const client of kept) await client.receives('[false,true]')
})

it('sends a large event over TLS, with the headers for other origins and for proxies', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-streams-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const authority = await TestAuthority.create(directory, 'ca')
  const files = await authority.certify('node', { type: 'node', hosts: ['localhost'] })
  const origin = 'https://localhost:3000'
  const { app, stop } = await startHttpNode({
    tls: { files, isOptional: false, certifiesClients: false },
    origins: [origin],
  })
  onTestFinished(stop)
  const base = await app.listen({ host: '127.0.0.1', port: 0 })
  await app.inject({ method: 'POST', url: '/v1/run', payload: { program: 'put "k" $v;', parameters: { v: LARGE } } })
  const sent = get(`${base}/v1/watch?after=0`, { rejectUnauthorized: false, headers: { origin } })
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  expect(response.headers).toMatchObject({ 'access-control-allow-origin': origin, 'x-accel-buffering': 'no' })
  let text = ''
  for await (const chunk of response) {
    text += chunk
    if (text.includes('"reset":true')) break
  }
  expect(text.includes(`"${LARGE}"`)).toBe(true)
})
