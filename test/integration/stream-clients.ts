// HTTP clients that keep a stream open, and a node for them.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { expect, onTestFinished } from 'vitest'
import type { HttpLimits } from '../../client/frontends/http/limits.ts'
import { startHttpNode } from '../support/http-node.ts'
import { waitFor } from '../support/wait.ts'

export async function open(url: string, body?: object, token?: string) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) }
  const sent = request(url, { method: body ? 'POST' : 'GET', headers, agent: false }).end(JSON.stringify(body))
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  onTestFinished(() => void response.destroy())
  const receives = (part: string) => waitFor(part, () => client.text.includes(part))
  const client = { response, status: response.statusCode, text: '', receives }
  response.on('data', (chunk) => (client.text += chunk)).on('error', () => {})
  return client
}

export async function start(limits: Partial<HttpLimits> = {}, connectionsMax = 1_000) {
  const { app, logged, stop } = await startHttpNode({ connectionsMax }, limits)
  onTestFinished(stop)
  const base = `${await app.listen({ host: '127.0.0.1', port: 0 })}/v1`
  const put = async (k: string, v: string) =>
    expect((await open(`${base}/run`, { program: 'put $k $v;', parameters: { k, v } })).status).toBe(200)
  const live = (program = 'return get "k";') => open(`${base}/live`, { program })
  return { app, logged, base, put, live }
}

export const times = <T>(length: number, make: (n: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, n) => make(n)))
export const LARGE = 'x'.repeat(1_000_000)
