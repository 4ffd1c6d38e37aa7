import { randomUUID } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { fetch } from '../support/openapi.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const PAGE = 'https://ops.example.org'

let cluster: ProcessCluster
/** Each node's HTTP URL, by node address. */
let urls: ReadonlyMap<string, string>

beforeAll(async () => {
  const nodes = await freeAddresses(3)
  const http = await freeAddresses(3)
  urls = new Map(nodes.map((address, index) => [address, `http://${http[index]}`]))
  const options = (address: string) => ['--http', urls.get(address)?.slice(7) ?? '', '--http-origin', PAGE]
  cluster = new ProcessCluster(nodes, (address) => ({ prefix: [], options: options(address) }))
  for (const address of nodes) cluster.start(address)
  for (const url of urls.values()) await waitFor(url, async () => (await fetch(`${url}/v1/kv`)).ok)
}, 120_000)

afterAll(() => cluster?.stop())

const JSON_TYPE = { 'content-type': 'application/json' }

describe('three nodes with --http', () => {
  it('all serve requests, whichever node is the leader', async () => {
    for (const [address, url] of urls) {
      const written = await fetch(`${url}/v1/kv/from`, {
        method: 'PUT',
        headers: JSON_TYPE,
        body: JSON.stringify(address),
      })
      expect(written.ok).toBe(true)
      for (const other of urls.values()) {
        const read = await fetch(`${other}/v1/kv/from`)
        expect([read.headers.get('etag'), await read.json()]).toMatchObject([
          written.headers.get('etag'),
          { value: address },
        ])
      }
    }
  })

  it('allow cross-origin requests only from --http-origin', async () => {
    const preflight = (origin: string) =>
      fetch(`${[...urls.values()][0]}/v1/run`, {
        method: 'OPTIONS',
        headers: { origin, 'access-control-request-method': 'POST', 'access-control-request-headers': 'content-type' },
      })
    const allowed = await preflight(PAGE)
    expect([allowed.status, allowed.headers.get('access-control-allow-origin')]).toEqual([204, PAGE])
    const refused = await preflight('https://evil.example')
    expect([refused.status, refused.headers.get('access-control-allow-origin')]).toEqual([403, null])
  })

  it('execute retried requests exactly once while successive leaders are killed', async () => {
    const all = [...urls.values()]
    const values: number[] = []
    let next = 0
    let repeats = 0
    const increment = async (n: number) => {
      const headers = { ...JSON_TYPE, 'idempotency-key': `"${randomUUID()}"` }
      const body = JSON.stringify({ program: 'put "n" (get "n" ?? 0) + $by; return get "n";', parameters: { by: 1 } })
      const answers = new Set<number>()
      const ask = async (url: string, timeoutMs: number) => {
        const signal = AbortSignal.timeout(timeoutMs)
        const response = await fetch(`${url}/v1/run`, { method: 'POST', headers, body, signal }).catch(() => undefined)
        const answer = (await response?.json().catch(() => undefined)) as { readonly value: number } | undefined
        if (answer === undefined || response === undefined || response.status >= 500) return false
        expect(response.status).toBe(200)
        answers.add(answer.value)
        return true
      }
      // Some clients time out early, and some retry even after receiving the response.
      for (let tries = 0; answers.size === 0 || (n % 5 === 0 && tries < 2); tries += 1) {
        const timeoutMs = n % 3 === 0 ? 20 * 2 ** Math.min(tries, 8) : 6_000
        if (!(await ask(all[(n + tries) % all.length] ?? '', timeoutMs))) repeats += 1
      }
      expect(answers.size).toBe(1)
      values.push(...answers)
    }
    let isOver = false
    const caller = async () => {
      while (!isOver) await increment(next++)
    }
    const callers = Promise.all(Array.from({ length: 8 }, caller))
    for (let round = 1; round <= 3; round += 1) {
      const begun = values.length
      await waitFor('increments', () => values.length > begun + 30, 60_000)
      const leader = await leaderOf(cluster.addresses)
      await cluster.kill(leader)
      const reached = values.length
      await waitFor('increments without this node', () => values.length > reached + 10, 60_000)
      cluster.start(leader)
      await waitFor('its HTTP server', async () => (await fetch(`${urls.get(leader)}/v1/kv/n`)).ok)
    }
    isOver = true
    await callers
    const count = values.length
    expect(repeats).toBeGreaterThan(0)
    expect(values.sort((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, n) => n + 1))
    const read = await fetch(`${all[0]}/v1/kv/n`)
    expect(await read.json()).toMatchObject({ value: count })
  }, 240_000)

  it('reject requests immediately when there is no majority, and recover when it returns', async () => {
    const [[, url = ''] = [], ...others] = [...urls]
    await Promise.all(others.map(([address]) => cluster.kill(address)))
    const read = async (timeoutMs: number) => {
      const startMs = performance.now()
      const { status, headers } = await fetch(`${url}/v1/kv/n?timeoutMs=${timeoutMs}`)
      return { status, retryAfter: headers.get('retry-after'), tookMs: performance.now() - startMs }
    }
    const refused = await waitFor('a rejection', async () => {
      const answer = await read(4_000)
      return answer.status === 503 && answer
    })
    expect(refused.retryAfter).toBe('1')
    expect(refused.tookMs).toBeLessThan(2_000)
    // A request with a longer timeout is not rejected. It succeeds once the other nodes have restarted.
    const patient = read(60_000)
    for (const [address] of others) cluster.start(address)
    expect((await patient).status).toBe(200)
    await waitFor('an answer', async () => (await read(4_000)).status === 200)
    for (const [, other] of others) await waitFor(other, async () => (await fetch(`${other}/v1/kv/n`)).ok)
  }, 120_000)

  // This test enables access control, so any later test needs a token.
  it('require access tokens, and enforce their permissions', async () => {
    const [url = ''] = urls.values()
    const add = async (admin: string, ...args: string[]) => {
      const given = ['--server-ip', cluster.addresses.join(), 'token', ...args]
      const { stdout, stderr } = await run(CLIENT, given, { before: ['env', `DECREE_TOKEN=${admin}`] })
      expect(stderr).not.toContain('error')
      return stdout.trim()
    }
    const admin = await add('', 'add', 'ops', '--admin')
    const shop = await add(admin, 'add', 'shop', '--read', 'shop/', '--write', 'shop/')
    const ask = async (path: string, token: string, more: RequestInit = {}) => {
      const headers = { ...JSON_TYPE, ...(token !== '' && { authorization: `Bearer ${token}` }), ...more.headers }
      const response = await fetch(`${url}/v1/${path}`, { ...more, headers })
      const { code, detail } = (await response.json()) as { readonly code?: string; readonly detail?: string }
      return [response.status, code, detail]
    }
    const put = { method: 'PUT', body: '1' }
    const once = { ...put, headers: { 'idempotency-key': 'k' } }

    expect(await ask('kv/shop/a', '')).toEqual([401, 'not_allowed', expect.stringContaining('with an access token')])
    expect(await ask('kv/shop/a', 'unknown')).toEqual([401, 'not_allowed', expect.stringContaining('not valid')])
    expect(await ask('kv/shop/a', shop, put)).toEqual([201, undefined, undefined])
    expect(await ask('kv/shop/b', shop, once)).toEqual([201, undefined, undefined])
    expect(await ask('kv/shop/b', shop, once)).toEqual([201, undefined, undefined])
    // Idempotency keys are scoped to the caller.
    expect(await ask('kv/shop/b', admin, { ...once, body: '2' })).toEqual([200, undefined, undefined])
    expect(await ask('kv/else', shop, put)).toEqual([403, 'not_allowed', expect.stringContaining('"else"')])
    expect(await ask('kv/else', shop, once)).toEqual([422, 'key_reused', expect.any(String)])
    expect(await ask('kv?prefix=shop/', shop)).toEqual([200, undefined, undefined])
    expect(await ask('kv', shop)).toEqual([403, 'not_allowed', expect.any(String)])
    expect(await ask('watch', shop)).toEqual([403, 'not_allowed', expect.any(String)])
    expect(await ask('watch', 'unknown')).toEqual([401, 'not_allowed', expect.any(String)])

    await add(admin, 'revoke', 'shop')
    expect(await ask('kv/shop/a', shop)).toEqual([401, 'not_allowed', expect.any(String)])
  }, 120_000)

  it('close their watches and exit on SIGTERM', async () => {
    const [address = '', url = ''] = [...urls][1] ?? []
    const token = await readFile(`${cluster.dataDirectory(address)}/admin-token`, 'utf8')
    const watch = await fetch(`${url}/v1/watch`, { headers: { authorization: `Bearer ${token.trim()}` } })
    expect(watch.status).toBe(200)
    const ended = watch.text().catch(() => 'cut')
    const exit = await cluster.kill(address, 'SIGTERM')
    expect(exit, cluster.output(address)).toBe(0)
    await ended
  })
})
