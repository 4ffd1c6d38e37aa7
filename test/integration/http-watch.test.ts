import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'
import { waitFor } from '../support/wait.ts'

let node: HttpNode
let base: string

beforeAll(async () => {
  node = await startHttpNode()
  base = await node.app.listen({ host: '127.0.0.1', port: 0 })
})

afterAll(() => node?.stop())

async function put(key: string, value: string): Promise<number> {
  const headers = { 'content-type': 'application/json' }
  const response = await node.app.inject({
    method: 'PUT',
    url: `/v1/kv/${key}`,
    headers,
    payload: JSON.stringify(value),
  })
  return (response.json() as { readonly revision: number }).revision
}

/** A client that reads a watch as a stream of server-sent events, as a browser does. */
class WatchClient {
  readonly response: IncomingMessage
  text = ''

  static async open(query: string, headers: Readonly<Record<string, string>> = {}, url = base): Promise<WatchClient> {
    const [response] = (await once(get(`${url}/v1/watch${query}`, { headers }), 'response')) as [IncomingMessage]
    return new WatchClient(response)
  }

  private constructor(response: IncomingMessage) {
    this.response = response
    response.setEncoding('utf8').on('data', (text: string) => (this.text += text))
    response.on('error', () => undefined)
  }

  /** The server-sent events that have been fully received, excluding comment lines. */
  get events(): readonly string[] {
    return this.text
      .split('\n\n')
      .slice(0, -1)
      .filter((event) => !event.startsWith(':'))
  }

  /** Waits for `count` events, and returns them. */
  async waitForEvents(count: number): Promise<readonly string[]> {
    await waitFor(`${count} events`, () => this.events.length >= count)
    return this.events
  }

  end(): void {
    this.response.destroy()
  }
}

/**
 * Also waits until watches can see the write. A leader responds once a decree is chosen, and merges the decree later, so
 * a new watch's first batch can precede an acknowledged write.
 */
async function putAndMerge(key: string, value: string): Promise<number> {
  const revision = await put(key, value)
  const follower = await WatchClient.open(`?prefix=${key}&after=0`)
  await waitFor('the merge', () => follower.text.includes(`"revision":${revision}}`))
  follower.end()
  return revision
}

it('streams changes under a prefix, starting at the current revision', async () => {
  const before = await put('w/a', 'old')
  const follower = await WatchClient.open('?prefix=w/&ids=revision')
  expect(follower.response.headers).toMatchObject({ 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
  // The first message contains only the watch's starting revision. A browser does not dispatch it as an event.
  expect(await follower.waitForEvents(1)).toEqual([`id: ${before}`])
  await put('other', 'x')
  const revision = await put('w/a', 'new')
  const change = `{"key":"w/a","value":"new","version":1,"revision":${revision}}`
  expect((await follower.waitForEvents(2))[1]?.replace(/@\w{64}/, '@ID')).toBe(
    `id: ${revision}\ndata: {"revision":${revision},"changes":[${change}],"merged":false,"reset":false,"position":"${revision}@ID"}`,
  )
  follower.end()
})

it('resumes where the client left off', async () => {
  const first = await put('c/a', '1')
  const second = await put('c/b', '2')
  const third = await put('c/c', '3')
  const ids = async (query: string, id?: number) => {
    const follower = await WatchClient.open(query, id === undefined ? {} : { 'last-event-id': String(id) })
    await waitFor('the last change', () => follower.text.includes('"c/c"'))
    follower.end()
    return follower.events.flatMap((event) => [...event.matchAll(/"key":"([^"]+)"/g)].map((match) => match[1]))
  }
  expect(await ids('?prefix=c/&after=0')).toEqual(['c/a', 'c/b', 'c/c'])
  expect(await ids(`?prefix=c/&after=${first}`)).toEqual(['c/b', 'c/c'])
  expect(await ids(`?prefix=c/&after=${first}`, second)).toEqual(['c/c'])
  // A web page needs an EventSource polyfill to send an access token. Such polyfills resume a stream with the
  // `lastEventId` query parameter instead of the header.
  expect(await ids(`?prefix=c/&after=${first}&lastEventId=${second}`)).toEqual(['c/c'])
  expect(third).toBe(second + 1)
})

it("resumes from a position, and resets after another cluster's position or an unreached revision", async () => {
  const firstEvent = async (query: string, headers = {}) => {
    const follower = await WatchClient.open(`?prefix=p/&${query}`, headers)
    const [event = ''] = await follower.waitForEvents(1)
    follower.end()
    const [id = '', data = '{}'] = event.slice('id: '.length).split('\ndata: ')
    return { id, ...JSON.parse(data) }
  }
  const before = await put('p/a', '1')
  const { id } = await firstEvent('')
  const revision = await putAndMerge('p/b', '2')
  const position = id.replace(`${before}@`, `${revision}@`)
  const all = [{ key: 'p/a' }, { key: 'p/b' }]
  for (const [after, expected] of [
    [id, { id: position, reset: false, changes: all.slice(1) }],
    [`${before}@other`, { id: position, reset: true, changes: all }],
    [`${revision + 1}`, { id: position, reset: true, changes: all }],
  ]) {
    expect(await firstEvent(`after=${after}`)).toMatchObject({ ...expected, position })
    expect(await firstEvent('after=0', { 'last-event-id': after })).toMatchObject({ ...expected, position })
  }
})

it('sends a listing in parts, and advances the id only with the last one', async () => {
  const payload = { program: 'for n in range(1500) { put $"parts/{n}" n; }' }
  await node.app.inject({ method: 'POST', url: '/v1/run', payload })
  const revision = await putAndMerge('parts/last', 'x')
  const follower = await WatchClient.open('?prefix=parts/&after=0&parts')
  const [first, last] = await follower.waitForEvents(2)
  follower.end()
  expect(first).toMatch(/^id: 0\n.*"reset":true,"position":"0","first":true,"last":false}$/)
  expect(last).toMatch(new RegExp(`^id: ${revision}@\\w+\n.*"reset":false,.*"first":false,"last":true}$`))
  expect(follower.text.match(/"key"/g)).toHaveLength(1_501)
})

it('sends heartbeat comments while idle, and stays open', async () => {
  const { app, stop } = await startHttpNode({}, { heartbeatMs: 1_500, unreadMs: 1_000 })
  try {
    const url = await app.listen({ host: '127.0.0.1', port: 0 })
    const follower = await WatchClient.open('?prefix=quiet/', {}, url)
    await waitFor('two comments after the first', () => follower.text.split(':\n\n').length > 3)
    expect(follower.events).toHaveLength(1)
    follower.end()
  } finally {
    await stop()
  }
})

/** Writes four values of 512 KiB. The program generates them, so the request is quick to send. */
const WRITE_LARGE_VALUES = `
text = "0123456789abcdef";
for each in split("123456789abcdef", "") { text = text + text; }
for key in ["a", "b", "c", "d"] { put ("slow/" + key) text; }
put "slow/n" $n;
`

it('merges changes for a client that reads slowly', async () => {
  const accepted = once(node.app.server, 'connection') as Promise<[Socket]>
  const follower = await WatchClient.open('?prefix=slow/')
  await follower.waitForEvents(1)
  follower.response.pause()
  const [socket] = await accepted
  const count = 24
  let unread = 0
  for (let n = 1; n <= count; n += 1) {
    const payload = { program: WRITE_LARGE_VALUES, parameters: { n } }
    expect(await node.app.inject({ method: 'POST', url: '/v1/run', payload })).toMatchObject({ statusCode: 200 })
    unread = Math.max(unread, socket.writableLength)
  }
  follower.response.resume()
  await waitFor('the last value', () => follower.text.includes(`{"key":"slow/n","value":${count},`))
  expect(follower.events.length).toBeLessThan(count)
  expect(unread).toBeLessThan(1_000_000)
  follower.end()
})

it('keeps a tenth of the connections free of streams', async () => {
  const { app, stop } = await startHttpNode({ connectionsMax: 10 })
  onTestFinished(stop)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await Promise.all(Array.from({ length: 9 }, () => WatchClient.open('', {}, url)))
  const { response } = await WatchClient.open('', {}, url)
  expect([response.statusCode, response.headers.connection]).toEqual([503, 'close'])
})

it('rejects invalid watch requests', async () => {
  const refused = async (query: string, headers = {}) => {
    const response = await node.app.inject({ url: `/v1/watch${query}`, headers })
    return [response.statusCode, (response.json() as { readonly detail: string }).detail]
  }
  expect(await refused('?after=-1')).toEqual([400, 'after must be >= 0.'])
  for (const after of ['1@', `1@${'a'.repeat(65)}`, `${2 ** 53}@a`])
    expect(await refused(`?after=${after}`)).toEqual([400, expect.stringContaining('after')])
  expect(await refused('?prefix=%00')).toEqual([400, expect.stringContaining('U+0000')])
  expect(await refused('', { 'last-event-id': 'x' })).toEqual([400, expect.stringContaining('Last-Event-ID')])
})

it('closes the server side of the connection when the client disconnects', async () => {
  const count = () => new Promise<number>((resolve) => node.app.server.getConnections((_error, open) => resolve(open)))
  const are = (wanted: number) => waitFor(`${wanted} connections`, async () => (await count()) === wanted)
  await are(0)
  const followers = await Promise.all(Array.from({ length: 5 }, () => WatchClient.open('')))
  await are(5)
  for (const follower of followers) follower.end()
  await are(0)
  expect(node.logged).toEqual([])
})
