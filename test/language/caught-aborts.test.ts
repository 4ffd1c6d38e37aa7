import { expect, test } from 'vitest'
import type { AdminModules } from '../../client/admin.ts'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { catalogOf } from '../../lang/testing/catalog.ts'
import { Memory } from '../../lang/testing/memory.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { DECLARATIONS, DESCRIBE, randomCaughtAborts } from './caught-aborts.ts'

const OPTIONS = { indexes: catalogOf(DECLARATIONS) }
const PATIENT = { timeoutMs: 60_000 }

test('a program writes the same records and index entries as without its aborting blocks', () => {
  const random = new Random(SEED)
  const store = new Memory()
  const model = new Memory()
  for (let round = 0; round < rounds(600, 40); round += 1) {
    const [tried, plain] = randomCaughtAborts(random, true)
    const found = store.run(tried, {}, OPTIONS)
    const expected = model.run(plain, {}, OPTIONS)
    expect([found.status, found.value, found.writes], tried).toEqual(['committed', expected.value, expected.writes])
  }
})

async function compareWithModel(db: Pick<Database, 'run'>, modules: AdminModules, hasOwners: boolean): Promise<void> {
  const random = new Random(SEED + 1)
  const model = new Memory()
  // This program makes the deployment use the feature level of `try`.
  const source = `${DECLARATIONS} export program f() { try { abort 1; } catch reason { return reason; } }`
  await modules.deploy(source, PATIENT)
  expect((await db.run('call undo.f', {}, PATIENT)).value).toBe(1)
  for (let round = 0; round < rounds(150, 15); round += 1) {
    const [tried, plain] = randomCaughtAborts(random, hasOwners)
    expect((await db.run(tried, {}, PATIENT)).value, tried).toBe(model.run(plain, {}, OPTIONS).value)
    expect((await db.run(DESCRIBE, {}, PATIENT)).value, tried).toBe(model.run(DESCRIBE, {}, OPTIONS).value)
  }
  expect((await modules.verify(source, PATIENT)).indexes).toMatchObject([{ faults: 0 }, { faults: 0 }, { faults: 0 }])
}

test('a caught abort leaves no trace in a cluster', async () => {
  await using cluster = await ProcessCluster.start(3, STABLE_LEADER_OPTIONS)
  const servers = cluster.addresses
  await using db = await connect({ servers, noteWarnings: false })
  await compareWithModel(db, administer({ servers }).modules, true)
})

test('a caught abort leaves no trace in PostgreSQL', async ({ onTestFinished }) => {
  const server = await PostgresServer.start('fsync = off')
  onTestFinished(() => server.stop())
  await using db = await connectPostgres(server.url(), { noteWarnings: false })
  await compareWithModel(db, db.modules, false)
})
