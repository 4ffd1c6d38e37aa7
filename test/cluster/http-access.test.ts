import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { caller, eventsOf, type HttpCluster, startHttpCluster } from '../support/http-cluster.ts'
import { fetch } from '../support/openapi.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** One valid request per route. */
const REQUESTS: readonly (readonly [string, string, object?])[] = [
  ['GET', '/v1/kv/shop%2Fa'],
  ['PUT', '/v1/kv/shop%2Fa', { a: 1 }],
  ['DELETE', '/v1/kv/shop%2Fa'],
  ['POST', '/v1/run', { program: 'get "shop/a";' }],
  ['GET', '/v1/status'],
  ['GET', '/v1/top'],
  ['GET', '/v1/events'],
  ['GET', '/v1/tokens'],
  ['POST', '/v1/tokens', { name: 'more', admin: true }],
  ['PATCH', '/v1/tokens/shop', { suspended: true }],
  ['DELETE', '/v1/tokens/shop'],
  ['POST', '/v1/members', { address: '127.0.0.1:1' }],
  ['DELETE', '/v1/members/127.0.0.1:1'],
  ['POST', '/v1/handoff', {}],
  ['GET', '/v1/backup'],
]
const ADMINISTRATION = REQUESTS.filter(([, path]) => /tokens|members|handoff|backup/.test(path))

describe('access control over HTTP', () => {
  let served: HttpCluster
  let address = ''
  let admin = ''

  const addToken = async (name: string, rights: object): Promise<string> => {
    const { status, body } = await caller(address, admin).ask('POST', '/v1/tokens', { name, ...rights })
    expect({ status, name: body.name }).toEqual({ status: 201, name })
    return String(body.secret)
  }

  beforeAll(async () => {
    served = await startHttpCluster(1)
    address = served.http[0] ?? ''
    const anybody = caller(address)
    const program = 'put "shop/a" {a: 1};'
    expect(await anybody.ask('POST', '/v1/run', { program })).toMatchObject({ status: 200 })
    expect(await anybody.ask('POST', '/v1/tokens', { name: 'ops' })).toMatchObject({
      status: 409,
      body: { code: 'refused', detail: expect.stringContaining('the first one must allow administration') },
    })
    admin = await addToken('ops', { admin: true })
  }, 90_000)

  afterAll(() => served.cluster.stop())

  it('rejects every request with a missing or invalid token', async () => {
    for (const [token, why] of [
      ['', 'only be used with an access token'],
      ['wrong', 'not valid'],
    ]) {
      const all = REQUESTS.map(async ([method, path, body]) => {
        const { status, body: problem } = await caller(address, token).ask(method, path, body)
        return { path, status, code: problem.code, detail: problem.detail }
      })
      for (const response of await Promise.all(all)) {
        expect(response).toMatchObject({ status: 401, code: 'not_allowed', detail: expect.stringContaining(why ?? '') })
      }
    }
  })

  it('checks the token before the request body arrives', async () => {
    for (const [method, path] of [
      ...REQUESTS.filter(([, , body]) => body !== undefined),
      ['PUT', '/api/a'],
      ['POST', '/v0/kv'],
    ]) {
      const headers = { 'content-type': 'application/json', 'content-length': 1_000_000 }
      const request = httpRequest(`http://${address}${path}`, { method, headers })
      request.flushHeaders()
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      expect([path, response.statusCode]).toEqual([path, 401])
      request.on('error', () => undefined).destroy()
    }
  })

  it("enforces the token's permissions", async () => {
    const token = await addToken('shop', { read: ['shop/'], expires: '1h' })
    const shop = caller(address, token)
    expect(await shop.ask('GET', '/v1/kv/shop%2Fa')).toMatchObject({ status: 200, body: { value: { a: 1 } } })
    expect(await shop.ask('GET', '/v1/status')).toMatchObject({ status: 200, body: { healthy: true } })
    expect((await shop.ask('GET', '/v1/events')).body.events).toContainEqual(
      expect.objectContaining({ type: 'started' }),
    )
    const refusal = { status: 403, body: { code: 'not_allowed', readable: ['shop/'] } }
    expect(await shop.ask('GET', '/v1/kv/other')).toMatchObject(refusal)
    const headers = { authorization: `Bearer ${token}`, 'idempotency-key': 'a' }
    const once = await fetch(`http://${address}/v1/kv/other`, { method: 'PUT', headers, body: '1' })
    expect({ status: once.status, body: await once.json() }).toMatchObject(refusal)
    expect(await shop.ask('PUT', '/v1/kv/shop%2Fa', { a: 2 })).toMatchObject({ status: 403 })
    for (const [method, path, body] of ADMINISTRATION) {
      const { status, body: problem } = await shop.ask(method, path, body)
      expect({ path, status, code: problem.code }).toEqual({ path, status: 403, code: 'not_allowed' })
    }
    const { body } = await caller(address, admin).ask('GET', '/v1/tokens')
    expect(body.tokens).toMatchObject([
      { name: 'ops', admin: true, expires: null },
      { name: 'shop', read: ['shop/'], write: [], admin: false, expires: expect.stringMatching(/Z$/) },
    ])
  })

  it("closes a revoked token's streams, and rejects its later requests", async () => {
    const former = caller(address, await addToken('former', { read: [''] }))
    expect(await former.ask('GET', '/v1/kv/shop%2Fa')).toMatchObject({ status: 200 })
    const events = eventsOf(await former.open('GET', '/v1/top'))
    expect((await events.next()).value).toMatch(/^data: \{.*"healthy":true/m)
    expect(await caller(address, admin).ask('DELETE', '/v1/tokens/former')).toMatchObject({ status: 200 })
    let last = ''
    for await (const event of events) last = event
    expect(last).toContain('event: problem')
    expect(last).toContain('"status":401')
    expect(await former.ask('GET', '/v1/kv/shop%2Fa')).toMatchObject({ status: 401 })
    expect(await former.ask('GET', '/v1/status')).toMatchObject({ status: 401 })
  })

  it('rejects an expired token', async () => {
    const expires = new Date(Date.now() + 3_000).toISOString()
    const brief = caller(address, await addToken('brief', { read: [''], expires }))
    await waitFor('the token to expire', async () => (await brief.ask('GET', '/v1/kv/shop%2Fa')).status === 401)
    expect(Date.now()).toBeGreaterThanOrEqual(Date.parse(expires) - 1_000)
  })

  it('opens no connections for invalid tokens, and keeps serving valid ones during a flood', async () => {
    const [node = ''] = served.cluster.addresses
    const clients = async () => (await statusOf(node, false, credentialsOf({ token: admin }))).process?.clients ?? 0
    const before = await clients()
    const wrong = Array.from({ length: 300 }, (_, n) => caller(address, `wrong-${n}`).ask('GET', '/v1/kv/shop%2Fa'))
    expect(await caller(address, admin).ask('GET', '/v1/kv/shop%2Fa')).toMatchObject({ status: 200 })
    expect(await clients()).toBeLessThan(before + 10)
    // 503 means that the node was too busy to check the token.
    for (const { status } of await Promise.all(wrong)) expect([401, 503]).toContain(status)
  })
})
