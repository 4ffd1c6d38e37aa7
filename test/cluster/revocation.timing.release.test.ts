import { credentials, status } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { StoreClient } from '../../proto/gen/decree/v1/store.ts'
import { bearerMetadata } from '../support/any-call.ts'
import { ProcessCluster } from '../support/cluster.ts'

it("closes a token's open streams within a second of its revocation", async () => {
  await using cluster = await ProcessCluster.start(3, ['--leader', 'nearest'])
  const ops = await administer(cluster.addresses).tokens.add({ name: 'ops', admin: true })
  const { tokens } = administer({ servers: cluster.addresses, token: ops.secret })
  const { secret } = await tokens.add({ name: 'brief', read: [''] })
  const clients = cluster.addresses.map((address) => new StoreClient(address, credentials.createInsecure()))
  const ends = clients.flatMap((client) => {
    const session = client.session(bearerMetadata(secret))
    session.write({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests: [] })
    const watch = client.watch(bearerMetadata(secret))
    watch.write({ begin: [{ id: 1, prefix: '', after: 0 }], end: [] })
    return [session, watch].map((call) => {
      call.on('error', () => undefined)
      call.on('data', () => undefined)
      const begun = new Promise((resolve) => void call.once('metadata', resolve))
      const ended = new Promise<{ code: number; atMs: number }>((resolve) => {
        call.on('status', ({ code }) => resolve({ code, atMs: performance.now() }))
      })
      return { begun, ended }
    })
  })
  await Promise.all(ends.map(({ begun }) => begun))
  await tokens.revoke('brief')
  const revokedAtMs = performance.now()
  for (const { code, atMs } of await Promise.all(ends.map(({ ended }) => ended))) {
    expect(code).toBe(status.UNAUTHENTICATED)
    expect(atMs - revokedAtMs).toBeLessThan(1_000)
  }
  for (const client of clients) client.close()
})
