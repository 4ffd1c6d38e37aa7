import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import type { NodeStatus } from '../api/index.ts'
import { type Metrics, serveMetrics } from './index.ts'

/** The status of a node that is the only member of its cluster. */
const STATUS = { id: 'a', members: [{ id: 'a' }], peers: [] } as unknown as NodeStatus

let address: string
let metrics: Metrics

beforeEach(async () => {
  address = (await freeAddresses(1))[0]!
  const log = { error: (_fields: object, message: string) => expect.unreachable(message) }
  metrics = await serveMetrics({ address, dataDirectory: null, maxBytes: 0, log })
})

afterEach(() => metrics.close())

it('a node is ready from the time it accepts requests until it begins to shut down', async () => {
  const readiness = async () => {
    const response = await fetch(`http://${address}/readyz`)
    return [response.status, await response.text()]
  }
  expect(await readiness()).toEqual([503, 'The node is starting.\n'])
  const node = { status: async () => STATUS, lagSlots: 0, stopping: false, isBehind: true, isCold: true }
  metrics.began({ node, countStreams: () => 0 })
  expect(await readiness()).toEqual([503, 'The node has not caught up with a leader yet.\n'])
  node.isBehind = false
  expect(await readiness()).toEqual([503, 'The node is preparing the stored programs.\n'])
  node.isCold = false
  expect(await readiness()).toEqual([503, 'The node is not serving HTTP yet.\n'])
  metrics.serves()
  expect(await readiness()).toEqual([200, 'The node can serve.\n'])
  metrics.stops()
  expect(await readiness()).toEqual([503, 'The node is stopping.\n'])
  expect((await fetch(`http://${address}/healthz`)).status).toBe(200)
})

it('a token is accepted only from a loopback address', async () => {
  const statusWith = async (headers = {}) => (await fetch(`http://${address}/metrics`, { headers })).status
  expect(await statusWith({ authorization: 'Bearer secret' })).toBe(200)
  const pretendRemote = (message: unknown) =>
    Object.defineProperty((message as { socket: object }).socket, 'remoteAddress', { value: '192.0.2.1' })
  subscribe('http.server.request.start', pretendRemote)
  onTestFinished(() => void unsubscribe('http.server.request.start', pretendRemote))
  expect([await statusWith({ authorization: 'Bearer secret' }), await statusWith()]).toEqual([403, 200])
})
