import { beforeAll, describe, expect, it } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { startCluster } from '../../client/local.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { openStore } from '../postgres/open-store.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { RedisServer } from '../support/redis-server.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { follow } from './follow.ts'
import { describeLive, describeLiveServers } from './suite.ts'

async function restart(cluster: ProcessCluster, address = cluster.addresses[0]!): Promise<void> {
  await cluster.kill(address)
  cluster.start(address)
}

describe('an in-process cluster', () =>
  describeLive(async () => {
    const cluster = await startCluster()
    const db = await cluster.connect({ callTimeoutMs: 60_000 })
    const disturb = async () => {
      const leader = await cluster.leader()
      leader.isolate()
      await db.put('elected', true)
      leader.heal()
    }
    return { db, writer: db, modules: cluster.modules, disturb, close: () => cluster.close() }
  }))

describe('a cluster', () => {
  let cluster: ProcessCluster
  beforeAll(async () => {
    cluster = await ProcessCluster.start(3)
    return () => cluster.stop()
  })
  describeLiveServers(
    () => cluster.addresses,
    async (token) => {
      const statuses = () =>
        Promise.all(cluster.addresses.map((node) => statusOf(node, false, credentialsOf({ token }))))
      const leader = await waitFor('a leader', async () => (await statuses()).find(({ role }) => role === 'leader'))
      await restart(cluster, leader.address)
    },
  )
})

describe('a node on Redis', () => {
  let node: ProcessCluster
  beforeAll(async () => {
    const redis = await RedisServer.start()
    node = ProcessCluster.gateways(await freeAddresses(1), redis.url)
    return () => node.stop().then(() => redis.remove())
  })
  describeLiveServers(() => node.addresses)
})

describe('two servers on PostgreSQL', () => {
  let postgres: PostgresServer
  let servers: ProcessCluster
  beforeAll(async () => {
    postgres = await PostgresServer.start('fsync = off')
    servers = ProcessCluster.gateways(await freeAddresses(2), postgres.url())
    return () => servers.stop().then(() => postgres.stop())
  })
  describeLiveServers(
    () => servers.addresses,
    () => restart(servers),
  )

  it('does not run a query for a large, unrelated transaction', async () => {
    const { engine, db } = await openStore({ url: postgres.url(), schema: 'embedded' })
    const idle = follow(db.live('return get "idle";'))
    const marker = follow(db.live('return get "marker";'))
    await Promise.all([idle.reaches(null), marker.reaches(null)])
    // The first poll does not page.
    await db.put('marker', 0)
    await marker.reaches(0)
    const { runs } = engine.watches.liveStats
    await db.run('for n in range(2200) { put ("many/" + str(n)) n; } put "marker" 1;')
    await marker.reaches(1)
    expect(engine.watches.liveStats).toMatchObject({ runs: runs + 1, outdated: 0 })
  })
})
