import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'
import { Mirrors, runReleasedMirror } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const ruleFor = (key: string) => ['--archive', key, '--by', 'at', '--older-than', '1h']
const RULE = ruleFor('entry')
const BOOK = 'for id in range($from, $to) { put key($module, "EUR", id) {at: id}; }'
const book = (module: string, from: number, to: number) => site.db.run(BOOK, { module, from, to })
const entryOf = (module: string, name = 'entry', part = 'cur: "EUR" | "USD"') =>
  `key ${name}("${module}", ${part}, id: int): {at: int, key: string?};`
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })

test('a dump from before the upgrade notices that it lacks the archive', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('early', entryOf('early'))
  await book('early', 0, 5)
  await runReleasedMirror(mirrors, 'early')
  const dump = postgres.dump('--schema', 'early')
  await mirrors.once('early', ...RULE)
  postgres.query(`DROP SCHEMA early CASCADE; ${dump}`)
  expect(await mirrors.once('early')).toMatchObject(failure('Decree has moved 5 records'))
  expect(postgres.query('SELECT count(*) FROM early.entry')).toBe('5')
})

test('rows that the operator inserts again repair a restored archive, and accepted losses leave the view', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('again', entryOf('again'))
  await book('again', 0, 5)
  await mirrors.once('again', ...RULE)
  const dump = postgres.dump('--schema', 'again')
  await book('again', 5, 8)
  await mirrors.once('again', ...RULE)
  postgres.query(`CREATE TABLE saved AS SELECT * FROM again._archive_entry WHERE batch = 2; DROP SCHEMA again CASCADE;
    ${dump}; INSERT INTO again._archive_entry TABLE public.saved`)
  expect(await mirrors.once('again', '--reload')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM again.entry')).toBe('8')

  await deploy('again', 'key other("other"): int;')
  postgres.query('TRUNCATE again._archive_entry')
  expect(await mirrors.once('again')).toMatchObject(failure('has 0 records'))
  expect(await mirrors.once('again', '--accept-loss')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM again.entry')).toBe('0')
})

test('an archive follows renamed parts and declarations, and reports a part that its rows lack', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('names', entryOf('names'))
  await book('names', 0, 5)
  await mirrors.once('names', ...RULE)
  await deploy('names', entryOf('names', 'transfer', 'currency: "EUR" | "USD"'))
  await mirrors.once('names')
  await deploy('names', entryOf('names', 'transfer', 'currency: "EUR" | "GBP"'))
  await book('names', 5, 8)
  expect(await mirrors.once('names', ...ruleFor('transfer'))).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(currency), max(records) FROM names.entry, names._archives')).toBe('8|8')
  await deploy('names', entryOf('names', 'entry', 'region: int, currency: "EUR"'))
  expect((await mirrors.once('names')).stdout).toContain('except for 8 records')
})

test('a batch whose commit has not reached the synchronous standby stays in Decree', async () => {
  const { db, deploy } = site
  await using postgres = await PostgresServer.start()
  await using mirrors = new Mirrors(site.cluster.addresses, postgres)
  await deploy('synced', entryOf('synced'))
  await mirrors.once('synced', ...RULE)
  await book('synced', 0, 5)
  postgres.query(`ALTER SYSTEM SET synchronous_commit = local; ALTER SYSTEM SET synchronous_standby_names = 'absent';
    SELECT pg_reload_conf()`)
  mirrors.start('mirror', 'synced', ...RULE)
  const waiting = `FROM pg_stat_activity WHERE wait_event = 'SyncRep'`
  await mirrors.shows(`SELECT count(*) ${waiting}`, '1')
  const first = postgres.query(`SELECT pid ${waiting}`)
  postgres.query(`SELECT pg_terminate_backend(${first})`)
  await mirrors.shows(`SELECT count(*) ${waiting} AND pid <> ${first}`, '1')
  expect([postgres.query('SELECT count(*) FROM synced._moving'), await db.count('synced/')]).toEqual(['1', 5])
})

test('after a restore of Decree to before the first move, the view shows the restored records', async () => {
  await using cluster = await ProcessCluster.start(1)
  await using mirrors = new Mirrors(cluster.addresses, site.postgres)
  const [node = ''] = cluster.addresses
  const backup = join(mirrors.directory, 'backup')
  {
    await using db = await connect(node)
    await administer(node).modules.deploy(`module back; ${entryOf('back')} export program nothing() {}`)
    await db.run(BOOK, { module: 'back', from: 0, to: 5 })
    await administer(node).backup(backup, PATIENT)
    await db.run(BOOK, { module: 'back', from: 5, to: 8 })
  }
  await mirrors.once('back', ...RULE)
  await cluster.kill(node)
  cluster.loseDisk(node)
  cluster.start(node)
  await leaderOf([node])
  await administer(node).restore(backup, PATIENT)
  expect((await mirrors.once('back', ...RULE)).stdout).toMatch(/^5 records archived.*except for 3 records/)
  expect(site.postgres.query('SELECT count(*), (SELECT count(*) FROM back._set_aside) FROM back.entry')).toBe('5|3')
})
