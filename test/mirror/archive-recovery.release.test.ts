import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'
import { connectSql, Mirrors } from './mirrors.ts'
import { Store } from './mistakes-store.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const ruleFor = (key: string) => ['--archive', key, '--by', 'at', '--older-than', '1h']
const RULE = ruleFor('entry')
const BOOK = 'for id in range($from, $to) { put key($module, "EUR", id) {at: 1700000000000 + id}; }'
const book = (module: string, from: number, to: number) => site.db.run(BOOK, { module, from, to })
const entryOf = (module: string, name = 'entry', part = 'cur: "EUR" | "USD"') =>
  `key ${name}("${module}", ${part}, id: int): {at: int, key: string?};`
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })

test('rows that the operator inserts again repair a restored archive, and an accepted loss stays visible', async () => {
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

  postgres.query('TRUNCATE again._archive_entry')
  expect(await mirrors.once('again')).toMatchObject(failure('lacks 8 records'))
  expect(await mirrors.once('again', '--accept-loss')).toMatchObject({ status: 5 })
  postgres.query('UPDATE again._archives SET loss = NULL')
  expect(await mirrors.once('again')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM again.entry')).toBe('0')
})

test('a new column does not take values from rows that were changed behind the triggers', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('quiet', entryOf('quiet'))
  await book('quiet', 0, 5)
  await mirrors.once('quiet', ...RULE)
  postgres.query(`SET session_replication_role = replica; UPDATE quiet._archive_entry SET value = '{"at": 1}'`)
  await deploy('quiet', entryOf('quiet').replace('at: int', 'at: int, note: string?'))
  expect(await mirrors.once('quiet')).toMatchObject(failure('5 rows that SQL has changed'))
  expect(postgres.query('SELECT min(at) FROM quiet.entry')).toBe('1700000000000')
})

test('an archive passes to another layout only with consent, and finds its records by their parts', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('names', entryOf('names'))
  await book('names', 0, 5)
  await mirrors.once('names', ...RULE)
  await deploy('names', entryOf('names', 'transfer', 'currency: "EUR" | "GBP"'))
  expect(await mirrors.once('names')).toMatchObject(failure('run the mirror with --once --accept-layout'))
  expect((await mirrors.once('names', '--accept-layout')).stdout).toContain('except for 5 records')
  postgres.query(
    `UPDATE names._archive_entry SET parts = parts - 'cur' || jsonb_build_object('currency', parts -> 'cur')`,
  )
  await book('names', 5, 8)
  expect(await mirrors.once('names', ...ruleFor('transfer'), '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(currency), max(records) FROM names.entry, names._archives')).toBe('8|8')

  await deploy('names', 'key transfer("names", id: int, currency: "EUR"): {at: int};')
  await db.run('put key("names", 1, "EUR") {at: 1700000000001};')
  expect((await mirrors.once('names', ...ruleFor('transfer'), '--accept-layout')).stdout).toMatch(
    /^0 records archived.* except for 1 record/,
  )

  await deploy('names', 'key other("other"): int;')
  expect((await mirrors.once('names')).stdout).toContain('the view lacks the archived records')
  expect(postgres.query('SELECT count(*), (SELECT count(*) FROM names.entry) FROM names._archive_entry')).toBe('8|0')
})

test('a running archive reports a rule whose key was renamed, and stops if the name returns for another key', async () => {
  const { mirrors, deploy } = site
  await deploy('moved', entryOf('moved'))
  mirrors.start('mirror', 'moved', ...RULE)
  await mirrors.prints('mirror', 'is current')
  await deploy('moved', entryOf('moved', 'transfer'))
  await mirrors.shows(
    'SELECT problem FROM moved._problems',
    'archiving is suspended, because the module moved declares no key entry',
  )
  await mirrors.kill('mirror')
  await deploy('moved', entryOf('moved', 'transfer') + entryOf('journal'))
  expect(await mirrors.once('moved', ...RULE)).toMatchObject(failure('entry now names another key'))
})

test("--keep-archive recreates Decree's key, and includes a batch that has just left Decree", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('kept', entryOf('kept'))
  await book('kept', 0, 5)
  mirrors.start('mirror', 'kept', ...RULE)
  await mirrors.shows('SELECT records FROM kept._archives', '5')
  await using blocker = await connectSql(postgres)
  await blocker.query('BEGIN; LOCK kept._archive_entry IN SHARE MODE')
  await book('kept', 5, 8)
  await mirrors.shows('SELECT count(*) FROM pg_locks WHERE NOT granted', '1')
  await mirrors.kill('mirror')
  await blocker.query('COMMIT')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  await db.delete('archive-progress/kept/entry')
  expect(await mirrors.once('kept')).toMatchObject(failure('run the mirror with --once --keep-archive'))
  expect(await mirrors.once('kept', '--keep-archive')).toMatchObject(failure('3 records of an unfinished batch'))
  expect(await mirrors.once('kept', '--keep-archive', '--yes')).toMatchObject({ status: 0 })
  await book('kept', 8, 9)
  await mirrors.once('kept', ...RULE)
  expect(await mirrors.once('kept', '--verify')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), max(records) FROM kept.entry, kept._archives')).toBe('9|9')
})

test("an archive can begin again after it was emptied and Decree's key was deleted", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('anew', entryOf('anew'))
  await book('anew', 0, 5)
  await mirrors.once('anew', ...RULE)
  await mirrors.once('anew', '--erase', 'entry', '--where', 'true', '--yes')
  await db.delete('archive-progress/anew/entry')
  await book('anew', 0, 2)
  expect(await mirrors.once('anew', ...RULE)).toMatchObject({ status: 0 })
  expect(await mirrors.once('anew', '--verify')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM anew._archive_entry')).toBe('2')
})

test('an erasure is incomplete if the key is not copied, because Decree may still have matching records', async () => {
  const { mirrors, deploy } = site
  await deploy('unseen', `${entryOf('unseen')} key other("unseen-other"): int;`)
  await book('unseen', 0, 2)
  await mirrors.once('unseen', ...RULE)
  expect(await mirrors.once('unseen', '--keys', 'other')).toMatchObject({ status: 5 })
  expect(await mirrors.once('unseen', '--erase', 'entry', '--where', 'true', '--yes')).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^2 archived records erased.*\nDecree may still have matching records/),
  })
})

test('nothing is archived to a PostgreSQL without fsync', async () => {
  await using postgres = await PostgresServer.start('fsync = off')
  await using mirrors = new Mirrors(site.cluster.addresses, postgres)
  await site.deploy('unsafe', entryOf('unsafe'))
  await book('unsafe', 0, 5)
  expect(await mirrors.once('unsafe', ...RULE)).toMatchObject(failure('fsync = off'))
  expect(await site.db.count('unsafe/')).toBe(5)
})

test('a batch whose commit has not reached the synchronous standby or the disk stays in Decree', async () => {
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

  await mirrors.kill('mirror')
  postgres.query(`ALTER SYSTEM RESET synchronous_standby_names; ALTER SYSTEM SET fsync = off; SELECT pg_reload_conf()`)
  await mirrors.shows(`SELECT current_setting('fsync'), count(*) FROM pg_locks WHERE locktype = 'advisory'`, 'off|0')
  expect(await mirrors.once('synced')).toMatchObject(failure('fsync = off'))
  expect(await db.count('synced/')).toBe(5)
})

test('a reload shows the records of each restored backup, and --keep-archive neither hides any nor writes unasked', async () => {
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
  await administer(node).backup(`${backup} later`, PATIENT)
  const restore = async (file: string) => {
    await cluster.kill(node)
    cluster.loseDisk(node)
    cluster.start(node)
    await leaderOf([node])
    await administer(node).restore(file, PATIENT)
  }
  await restore(backup)
  expect(await mirrors.once('back', '--reload', '--keep-archive')).toMatchObject(failure('take over the archive'))
  const { stdout, stderr } = await mirrors.once('back', ...RULE, '--reload', '--yes')
  expect(stderr + stdout).toMatch(/would remove 3 rows.*5 records archived/s)
  expect(site.postgres.query('SELECT count(*), (SELECT count(*) FROM back._set_aside) FROM back.entry')).toBe('5|8')

  await restore(`${backup} later`)
  expect(await mirrors.once('back', '--reload', '--keep-archive', '--yes')).toMatchObject(failure('would hide records'))
  expect(await mirrors.once('back', '--reload', '--yes')).toMatchObject({ status: 0 })
  expect(site.postgres.query('SELECT count(*) FROM back.entry')).toBe('8')

  await restore(backup)
  expect((await mirrors.once('back', '--reload', '--yes')).stderr).toMatch(/remove 3 rows.*use --keep-archive/)
  expect(await mirrors.once('back', '--keep-archive', '--yes')).toMatchObject({ status: 0 })
  expect(site.postgres.query('SELECT count(*) FROM back.entry')).toBe('8')
})

test('a running archive stops at reordered parts, even if its file of the module is outdated', async () => {
  const { postgres, db, deploy, cluster } = site
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  const declaration = 'key entry("order", payer: string, payee: string): {at: int};'
  const path = join(mirrors.directory, 'order.decree')
  writeFileSync(path, `module order; ${declaration}`)
  await deploy('order', declaration)
  mirrors.start('mirror', path, ...RULE)
  await mirrors.prints('mirror', 'is current')
  const reordered = 'key entry("order", payee: string, payer: string): {at: int};'
  await deploy('order', reordered)
  await db.put('order/shop/ann', { at: 1_700_000_000_000 })
  await expect(mirrors.died).rejects.toThrow(/exit status 1.*update the module's file/s)
  expect(await mirrors.once(path, '--accept-layout')).toMatchObject(failure("update the module's file"))
  expect(await db.count('order/')).toBe(1)
  expect((await mirrors.once('order', '--verify')).stdout).toContain('does not have this version of the key entry')
  writeFileSync(path, `module order; ${reordered}`)
  expect(await mirrors.once(path, ...RULE)).toMatchObject(failure('--once --accept-layout'))
  expect(await mirrors.once(path, ...RULE, '--accept-layout')).toMatchObject({ status: 0 })
  expect(postgres.query(`SELECT parts ->> 'payer' FROM "order"._archive_entry`)).toBe('ann')
  expect(await mirrors.once('order')).toMatchObject({ status: 0 })
  writeFileSync(path, `module order; ${declaration}`)
  expect(await mirrors.once(path, '--accept-layout')).toMatchObject(failure("update the module's file"))
})

test('an archive does not begin with a file whose layout differs from the deployed one', async () => {
  const { mirrors, deploy } = site
  const path = join(mirrors.directory, 'first.decree')
  writeFileSync(path, 'module first; key entry("first", payer: string, payee: string): {at: int};')
  expect(await mirrors.untilExit(path, ...RULE, '--dry-run')).toMatchObject({ status: 0 })
  await deploy('first', 'key entry("first", payee: string, payer: string): {at: int};')
  expect(await mirrors.once(path, ...RULE)).toMatchObject(failure('the deployed module has another layout'))
})

test('a refusal names the faults of all archives, and accepting a layout accepts no changed row', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('two', entryOf('two') + entryOf('fees', 'fee'))
  await Promise.all([book('two', 0, 2), book('fees', 0, 3)])
  await mirrors.once('two', ...RULE, '--archive', 'fee')
  for (const name of ['entry', 'fee']) postgres.query(`UPDATE two._archive_${name} SET value = '{"at": 1}'`)
  await deploy('two', entryOf('lines') + entryOf('fees', 'fee'))
  const { stderr } = await mirrors.once('two', '--accept-layout')
  expect(stderr).toMatch(/entry has 2 rows .*fee has 3 rows .*--once --accept-layout --accept-changes/)
  const accepted = await mirrors.once('two', '--accept-layout', '--accept-changes')
  expect(accepted).toMatchObject({ status: 0, stderr: expect.stringContaining('accepting that the archive of fee') })
})

test('a schema from before the first batch finds its archive by the layout, and keeps what it cannot place', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('early', entryOf('early'))
  await book('early', 0, 3)
  await mirrors.once('early')
  const dump = postgres.dump('--schema', 'early')
  await mirrors.once('early', ...RULE)
  postgres.query(`DROP SCHEMA early CASCADE; ${dump}`)
  await deploy('early', entryOf('diary'))
  expect(await mirrors.once('early')).toMatchObject(failure('--accept-layout'))
  await deploy('early', entryOf('diary') + entryOf('early', 'older').replace('at: int', 'at: int, paidAt: int?'))
  const accept = ['--accept-loss', '--accept-layout']
  expect(await mirrors.once('early', ...RULE, ...accept)).toMatchObject(failure('--archive older'))
  const wrongRule = ruleFor('older').with(3, 'paidAt')
  expect((await mirrors.once('early', ...wrongRule, ...accept)).stdout).toContain('except for 3 records')
  expect(postgres.query('SELECT count(*) FROM early._set_aside')).toBe('3')
})

test('a key that takes over a part of an archived layout is not complete', async () => {
  const { mirrors, deploy } = site
  await deploy('split', entryOf('split', 'entry', 'cur: "EUR" | "USD" | "GBP" | "JPY"'))
  await book('split', 0, 2)
  await mirrors.once('split', ...RULE)
  await deploy('split', entryOf('split', 'entry', 'cur: "GBP" | "JPY"') + entryOf('split', 'other'))
  await mirrors.once('split')
  expect((await mirrors.once('split')).stdout).toContain('archives records of other, so this view lacks them')
})

test.each(['in the reload', 'afterwards'])('--keep-archive %s keeps the rows of a pending batch', async (when) => {
  const { postgres } = site
  postgres.query('DROP SCHEMA IF EXISTS ledger CASCADE')
  await using store = await Store.create('later', undefined)
  await using mirrors = new Mirrors([store.address], postgres)
  const rule = ruleFor('payment')
  await store.replace()
  await store.deploy({})
  await mirrors.once('ledger', ...rule)
  await store.write([1, 2].map((id) => ({ id, payer: 'ann', payee: 'bob', at: 1_700_000_000_000 })))
  const unmoved = await store.backUp('file')
  const count = () => postgres.query('SELECT count(*) FROM ledger.payment')
  await using blocker = await connectSql(postgres)
  await blocker.query('BEGIN; LOCK ledger._archive_payment IN SHARE MODE')
  mirrors.start('mirror', 'ledger', ...rule)
  await mirrors.shows('SELECT count(*) FROM pg_locks WHERE NOT granted', '1')
  await mirrors.kill('mirror')
  await blocker.query('COMMIT')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  const moved = await store.backUp('file')
  await store.restore(unmoved)
  if (when === 'afterwards') {
    await store.db.run('delete scan "payment/";')
    await mirrors.once('ledger', '--reload', '--yes')
    expect(count()).toBe('0')
  }
  expect(await mirrors.once('ledger', '--reload', '--keep-archive', '--yes')).toMatchObject({ status: 0 })
  expect(count()).toBe('2')
  await store.restore(moved)
  expect(await mirrors.once('ledger', '--reload', '--yes')).toMatchObject({ status: 0 })
  expect(count()).toBe('2')
})
