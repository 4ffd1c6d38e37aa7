import {
  type Client,
  type ClientReadableStream,
  credentials,
  loadPackageDefinition,
  Server,
  status,
} from '@grpc/grpc-js'
import { service } from 'grpc-health-check'
import { expect, test } from 'vitest'
import { listen } from '../../proto/testing/addresses.ts'
import { serveHealth } from './index.ts'

test('health checks report the status that the node sets, and watchers are notified once per change', async () => {
  const server = new Server()
  const health = serveHealth(server)
  const address = await listen(server)
  const { health: loaded } = loadPackageDefinition({ 'health.Health': service }) as unknown as {
    health: { Health: new (address: string, credentials: unknown) => Client & { check: Check; watch: Watch } }
  }
  const client = new loaded.Health(address, credentials.createInsecure())
  const check = (name: string) =>
    new Promise<string>((resolve, reject) => {
      client.check({ service: name }, (error, response) => (error ? reject(error) : resolve(response.status)))
    })
  const watched: string[] = []
  const watch = client.watch({ service: '' })
  watch.on('error', () => undefined)
  watch.on('data', ({ status }: { status: string }) => watched.push(status))
  const both = () => Promise.all([check(''), check('decree.v1.Store')])

  expect(await both()).toEqual(['NOT_SERVING', 'NOT_SERVING'])
  await expect.poll(() => watched).toHaveLength(1)
  health.setServing(true)
  expect(await both()).toEqual(['SERVING', 'SERVING'])
  health.setServing(true)
  health.setServing(false)
  expect(await both()).toEqual(['NOT_SERVING', 'NOT_SERVING'])
  await expect.poll(() => watched).toEqual(['NOT_SERVING', 'SERVING', 'NOT_SERVING'])
  await expect(check('x'.repeat(100_000))).rejects.toThrow('a request of 100004 bytes')

  const asIs = (bytes: Buffer) => bytes
  const rejected = new Promise((resolve) => {
    client.makeUnaryRequest('/grpc.health.v1.Health/Check', asIs, asIs, Buffer.alloc(20, 0xff), resolve)
  })
  expect(await rejected).toMatchObject({
    code: status.INVALID_ARGUMENT,
    details: expect.stringMatching(/^the request cannot be decoded: /),
  })
  client.close()
  server.forceShutdown()
})

type Watch = (request: object) => ClientReadableStream<object>
type Check = (request: object, callback: (error: Error | null, response: { status: string }) => void) => void
