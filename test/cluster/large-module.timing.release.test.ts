import { join } from 'node:path'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { joinFiles } from '../../lang/module/files.ts'
import { withCluster } from '../support/cluster.ts'
import { largeModule } from '../support/large-module.ts'
import { PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf, statusOf } from '../support/status.ts'

const AREAS = 100
const SOURCE = joinFiles(largeModule(AREAS))
const charge = (db: Pick<Database, 'call'>, area: number, n = 0, cents = 1n) =>
  db.call(`large.charge${area}_${n}`, { id: n, owner: `o${n}`, cents }, PATIENT)

it('20,000 lines with 1,000 programs and 300 indexes are deployed and called without an election, and restored', () =>
  withCluster(['--rotate', 'off'], async (cluster, db) => {
    const admin = administer({ servers: cluster.addresses })
    await db.put('warm', true)
    const leader = await leaderOf(cluster.addresses)
    const { ballot } = await statusOf(leader)
    await admin.modules.deploy(SOURCE)
    for (let n = 0; n < 10; n += 1) await Promise.all(Array.from({ length: AREAS }, (_, area) => charge(db, area, n)))
    await admin.modules.deploy(SOURCE.replace('100000', '100001'))
    expect(await db.get('balance/revenue')).toBe(1_000)
    expect(await statusOf(leader)).toMatchObject({ role: 'leader', ballot })
    const backup = join(cluster.directory, 'backup')
    await admin.backup(backup)
    await withCluster(
      [],
      async ({ addresses }, restored) => {
        await administer({ servers: addresses }).restore(backup)
        expect(await charge(restored, 99)).toMatchObject({ value: 2 })
      },
      1,
    )
  }))

it('PostgreSQL runs the same module', async () => {
  await using server = await PostgresServer.start()
  await using db = await connectPostgres(server.url())
  await db.modules.deploy(SOURCE)
  expect(await charge(db, 99)).toMatchObject({ value: 1 })
  await expect(charge(db, 99, 0, 2n ** 63n - 1n)).rejects.toMatchObject({ position: { file: 'area99.decree' } })
})
