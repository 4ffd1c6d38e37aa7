import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { TestAuthority } from '../support/certificates.ts'
import { base64, startWithFrontends } from '../support/frontends.ts'
import { startHttpNode } from '../support/http-node.ts'
import { waitFor } from '../support/wait.ts'
import { LARGE, open, start, times } from './stream-clients.ts'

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
    // The write has just committed, so it can follow the first batch.
    if (text.includes('"changes":[{') && text.endsWith('\n\n')) break
  }
  expect(text.includes(`"${LARGE}"`)).toBe(true)
})
