import { afterAll, afterEach, beforeAll } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Mirrors } from './mirrors.ts'

interface Site {
  postgres: PostgresServer
  cluster: ProcessCluster
  db: Database
  mirrors: Mirrors
  /** Deploys a module with these declarations. */
  deploy(name: string, declarations: string): Promise<unknown>
}

/**
 * Gives the tests of a file one node and one PostgreSQL server. The result is filled in before the first test. Each
 * test should use its own module and keys.
 */
export function shareSite(): Site {
  const site = {} as Site
  beforeAll(async () => {
    const [cluster, postgres] = await Promise.all([ProcessCluster.start(1), PostgresServer.start()])
    const db = await connect({ servers: cluster.addresses })
    const { modules } = administer(cluster.addresses)
    const deploy = (name: string, declarations: string) =>
      modules.deploy(`module ${name}; ${declarations} export program nothing() {}`, {
        force: true,
        noteWarnings: false,
      })
    Object.assign(site, { cluster, postgres, db, mirrors: new Mirrors(cluster.addresses, postgres), deploy })
  })
  afterEach(() => {
    site.mirrors.url = site.postgres.url()
    return site.mirrors.killAll()
  })
  afterAll(() =>
    Promise.all([site.mirrors.stop(), site.db.close().then(() => site.cluster.stop()), site.postgres.stop()]),
  )
  return site
}
