import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, describe } from 'vitest'
import { openDirectory } from '../../client/cli/copy/place.ts'
import { openLocal } from '../../client/local.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { RedisServer } from '../support/redis-server.ts'
import { readRows } from './shop.ts'
import { describeIndexes, describeServers } from './suite.ts'

describe('an embedded store', () =>
  describeIndexes(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-indexes-'))
    const open = async () => {
      const db = await openLocal({ directory })
      return { db, other: db, modules: db.modules }
    }
    const store = {
      ...(await open()),
      async rows() {
        await store.db.close()
        const rows = await readRows(await openDirectory(directory))
        Object.assign(store, await open())
        return rows
      },
      async close() {
        await store.db.close()
        rmSync(directory, { recursive: true })
      },
    }
    return store
  }))

describe('a cluster', () => {
  let cluster: ProcessCluster
  beforeAll(async () => {
    cluster = await ProcessCluster.start(3, STABLE_LEADER_OPTIONS)
    return () => cluster.stop()
  })
  describeServers(() => cluster.addresses)
})

describe('a node on Redis', () => {
  let node: ProcessCluster
  beforeAll(async () => {
    const redis = await RedisServer.start()
    node = ProcessCluster.gateways(await freeAddresses(1), redis.url)
    return () => node.stop().then(() => redis.remove())
  })
  describeServers(() => node.addresses)
})

describe('two servers on PostgreSQL', () => {
  let servers: ProcessCluster
  beforeAll(async () => {
    const postgres = await PostgresServer.start('fsync = off')
    servers = ProcessCluster.gateways(await freeAddresses(2), postgres.url())
    return () => servers.stop().then(() => postgres.stop())
  })
  describeServers(() => servers.addresses)
})
