import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { key, type Value } from '../../client/index.ts'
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
  const kept = `SELECT count(*), min(parts ->> 'cur'), min(value ->> 'at') FROM again._set_aside`
  expect(postgres.query(kept), "the view's rows").toBe('8|EUR|1700000000000')
  postgres.query('UPDATE again._archives SET doubt = NULL')
  expect(await mirrors.once('again')).toMatchObject({ status: 5, stdout: expect.stringContaining('_set_aside') })
  postgres.query('UPDATE again._set_aside SET batch = 0 WHERE batch IS NULL')
  expect(await mirrors.once('again')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM again.entry')).toBe('0')
})

test("an accepted loss keeps the view's copy of an archived record whose key is in use again", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('shadowed', entryOf('shadowed'))
  await book('shadowed', 0, 1)
  await mirrors.once('shadowed', ...RULE)
  await db.put(key('shadowed', 'EUR', 0), { at: 7 })
  await mirrors.once('shadowed')
  postgres.query('TRUNCATE shadowed._archive_entry')
  await mirrors.once('shadowed', '--accept-loss')
  expect(postgres.query(`SELECT at, value ->> 'at' FROM shadowed.entry, shadowed._set_aside`)).toBe('7|1700000000000')
})

test("a repair from a dump that is older than a migration is reported, and keeps the view's values", async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('refilled', entryOf('refilled'))
  await book('refilled', 0, 2)
  await mirrors.once('refilled', ...RULE)
  postgres.query(`CREATE TABLE nightly AS TABLE refilled._archive_entry;
    UPDATE refilled._archive_entry SET value = '{"at": 7}' WHERE parts ->> 'id' = '0'`)
  await mirrors.once('refilled', '--accept-changes')
  await book('refilled', 2, 3)
  await mirrors.once('refilled', ...RULE)
  postgres.query('TRUNCATE refilled._archive_entry; INSERT INTO refilled._archive_entry TABLE nightly')
  const warning = 'miss an erasure or a change in SQL'
  expect(await mirrors.once('refilled')).toMatchObject(failure(warning))
  expect((await mirrors.once('refilled', '--accept-loss')).stdout).toContain(warning)
  expect(postgres.query(`SELECT value ->> 'at' FROM refilled._set_aside ORDER BY key`)).toBe('7\n1700000000002')
})

test("a restore that has duplicated rows, because a user's view kept their table, stops the mirror", async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('twice', entryOf('twice'))
  await book('twice', 0, 3)
  await mirrors.once('twice')
  const dump = postgres.dump('--schema', 'twice', '--clean', '--if-exists')
  postgres.query(`CREATE VIEW report AS TABLE twice.entry;\n\\set ON_ERROR_STOP 0\n${dump}`)
  expect(postgres.query('SELECT count(*) FROM twice.entry')).toBe('6')
  for (const options of [[], ['--verify']])
    expect(await mirrors.once('twice', ...options)).toMatchObject(failure('restore the dump again'))
  postgres.query(`ALTER SCHEMA twice RENAME TO failed; ${dump}`)
  expect(await mirrors.once('twice', '--verify')).toMatchObject({ status: 0 })
})

test.each(['raw', 'typed'])(
  'the views are filled again after a dump without the data of the %s tables',
  async (kind) => {
    const { postgres, mirrors, deploy } = site
    await deploy(kind, `${entryOf(kind)} key total("${kind}-total"): int;`)
    await book(kind, 0, 3)
    await mirrors.once(kind, ...RULE)
    await Promise.all([book(kind, 3, 5), site.db.put(`${kind}-total`, 5)])
    await mirrors.once(kind)
    const dump = postgres.dump('--schema', kind, '--exclude-table-data', `${kind}._${kind}_*`)
    postgres.query(`DROP SCHEMA ${kind} CASCADE; ${dump}`)
    expect(await mirrors.once(kind)).toMatchObject({ status: 0 })
    expect(postgres.query(`SELECT count(*), (TABLE ${kind}.total) FROM ${kind}.entry`)).toBe('5|5')
    expect(await mirrors.once(kind, '--verify')).toMatchObject({ status: 0 })
    expect((await mirrors.once(kind)).stderr).not.toContain('copying')
  },
)

test('a new column does not take values from rows that were changed behind the triggers', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('quiet', entryOf('quiet'))
  await book('quiet', 0, 5)
  await mirrors.once('quiet', ...RULE)
  postgres.query(`SET decree.mirror = 'on'; UPDATE quiet._archive_entry SET value = '{"at": 1}'`)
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
  expect((await mirrors.once('names')).stdout).toMatch(/the view lacks the archived records.*this name.*: transfer/)
  expect(postgres.query('SELECT count(*), (SELECT count(*) FROM names.entry) FROM names._archive_entry')).toBe('8|0')
})

test('archived rows with a removed part are reported until they are migrated', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('fewer', entryOf('fewer'))
  await book('fewer', 0, 2)
  await mirrors.once('fewer', ...RULE)
  await deploy('fewer', 'key entry("fewer-new", id: int): {at: int, key: string?, cur: string = "USD"};')
  expect((await mirrors.once('fewer', '--accept-layout')).stdout).toContain('except for 2 records')
  postgres.query(`UPDATE fewer._archive_entry SET parts = parts - 'cur', value = value || (parts - 'id')`)
  expect(await mirrors.once('fewer', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT DISTINCT cur FROM fewer.entry')).toBe('EUR')
})

test('rows that a restored copy gives to the archive are in doubt if a field was renamed since', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('unmigrated', entryOf('unmigrated'))
  await mirrors.once('unmigrated', ...RULE)
  await db.put(key('unmigrated', 'EUR', 1), { at: 1_700_000_000_000, key: 'kept' })
  await mirrors.once('unmigrated')
  const dump = postgres.dump('--schema', 'unmigrated')
  await mirrors.once('unmigrated', ...RULE)
  await deploy('unmigrated', entryOf('unmigrated').replace('key: string?', 'name: string?'))
  postgres.query(`DROP SCHEMA unmigrated CASCADE; ${dump}`)
  const { status, stdout } = await mirrors.once('unmigrated', ...RULE, '--accept-loss', '--accept-changes')
  expect([status, stdout]).toEqual([5, expect.stringContaining('values of key')])
})

test("the manual's query for _set_aside finds the rows that the view lacks, and --verify a removed key", async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('spare', `${entryOf('spare')} key other("spare-other"): int;`)
  await book('spare', 0, 3)
  await mirrors.once('spare', ...RULE)
  postgres.query(`DELETE FROM spare._archive_entry WHERE parts ->> 'id' = '1'`)
  await mirrors.once('spare', '--accept-loss')
  postgres.query(`INSERT INTO spare._set_aside SELECT 'entry', key || '/reordered', parts, value FROM spare._archive_entry;
    INSERT INTO spare._set_aside VALUES ('entry', 'spare-other', '{}', '1')`)
  const page = readFileSync(new URL('../../docs/archive.md', import.meta.url), 'utf8')
  const query = /SELECT DISTINCT ON [^;]*/.exec(page)![0].replaceAll('ledger.', 'spare.').replace('entry/', 'spare/')
  expect(JSON.parse(postgres.query(query))).toEqual([key('spare', 'EUR', 1), { at: 1_700_000_000_001 }])
  await deploy('spare', entryOf('spare'))
  expect((await mirrors.once('spare', '--verify')).stdout).toContain('the view other shows a key')
})

test('a record that is archived under two layouts is reported until one row is erased', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('twins', 'key entry("twins", id: int): {at: int};')
  await db.run('put key("twins", 0) {at: 1700000000000};')
  await mirrors.once('twins', ...RULE)
  await deploy('twins', entryOf('twins'))
  await book('twins', 0, 1)
  await mirrors.once('twins', ...RULE, '--accept-layout')
  postgres.query(`UPDATE twins._archive_entry SET parts = parts || '{"cur": "EUR"}'`)
  expect((await mirrors.once('twins', '--accept-changes')).stdout).toContain('except for 2 records')
  const erase = (condition: string) => mirrors.once('twins', '--erase', 'entry', '--where', condition, '--yes')
  expect(await erase(`key LIKE '%EUR%'`)).toMatchObject(failure('may not match their parts'))
  const erased = await erase(`stored_key LIKE '%EUR%' AND parts ->> 'key' IS NULL`)
  expect([erased.status, postgres.query('SELECT count(*) FROM twins.entry')]).toEqual([0, '1'])
  postgres.query('DROP SCHEMA twins CASCADE')
  await mirrors.once('twins', '--accept-loss', '--accept-changes')
  expect(await erase(`key LIKE '%EUR%'`), 'in a new schema').toMatchObject(failure('may not match their parts'))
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

test("--accept-loss recreates Decree's key, and includes a batch that has just left Decree", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('kept', entryOf('kept'))
  await book('kept', 0, 5)
  await mirrors.once('kept', ...RULE)
  await book('kept', 5, 8)
  await mirrors.interruptBatch('kept', 'entry', RULE)
  await db.delete('archive-progress/kept/entry')
  for (const options of [[], ['--reload', '--yes']])
    expect(await mirrors.once('kept', ...options)).toMatchObject(failure('run the mirror with --once --accept-loss'))
  expect(await mirrors.once('kept', ...RULE, '--accept-loss')).toMatchObject({ status: 5 })
  postgres.query('UPDATE kept._archives SET doubt = NULL')
  await book('kept', 8, 9)
  await mirrors.once('kept', ...RULE)
  expect(await mirrors.once('kept', '--verify')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), max(records) FROM kept.entry, kept._archives')).toBe('9|9')
})

test.each([0, 2])("a dump with %i archived rows keeps its last copies if Decree's key is gone too", async (count) => {
  const { postgres, db, mirrors, deploy } = site
  const name = `both${count}`
  await deploy(name, entryOf(name))
  await book(name, 0, count)
  await mirrors.once(name, ...RULE)
  await book(name, 5, 8)
  await db.run('put key($name, "USD", 0) {at: now()};', { name })
  await mirrors.once(name, ...RULE.with(5, '99999d'))
  const dump = postgres.dump('--schema', name)
  await mirrors.once(name, ...RULE)
  await db.delete(`archive-progress/${name}/entry`)
  await db.run('put key($name, "EUR", 5) {at: now()};', { name })
  // The second time, Decree has the key that was recreated from this very dump.
  for (const _ of [1, 2]) {
    postgres.query(`DROP SCHEMA ${name} CASCADE; ${dump}`)
    expect(await mirrors.once(name)).toMatchObject(failure('--once --accept-loss'))
    expect(await mirrors.once(name, '--accept-loss')).toMatchObject({ status: 5 })
    const state = `SELECT string_agg(value ->> 'at', ',' ORDER BY key), bool_or(complete) FROM ${name}._set_aside, ${name}._status`
    expect(postgres.query(state)).toBe('1700000000005,1700000000006,1700000000007|f')
  }
  expect(await mirrors.once(name, '--schema', `second${count}`)).toMatchObject({ status: 5 })
  // The same state results if the mirror is killed before it has recreated the key.
  await db.delete(`archive-progress/${name}/entry`)
  expect(await mirrors.once(name)).toMatchObject(failure('--once --accept-loss'))
})

test('an accepted loss leaves the pending repeats of the lost rows in Decree', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('repeats', entryOf('repeats'))
  await book('repeats', 0, 3)
  await mirrors.once('repeats', ...RULE)
  await book('repeats', 0, 3)
  const progress = await db.get('archive-progress/repeats/entry')
  // A deferred trigger holds up the batch's commit, which PostgreSQL completes after the mirror has been killed.
  await using blocker = await connectSql(postgres)
  await blocker.query(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN LOCK public.gate; RETURN NULL; END $$;
    CREATE TABLE gate (); CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON repeats._moving INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION hold();
    CREATE FUNCTION defer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET CONSTRAINTS ALL DEFERRED; RETURN NEW; END $$;
    CREATE TRIGGER defer BEFORE INSERT ON repeats._moving EXECUTE FUNCTION defer()`)
  await mirrors.killAtLock('gate', 'repeats', RULE)
  expect([postgres.query('SELECT count(*) FROM repeats._moving'), await db.count('repeats/')]).toEqual(['1', 3])
  postgres.query('TRUNCATE repeats._archive_entry')
  expect(await mirrors.once('repeats', '--accept-loss')).toMatchObject({ status: 5 })
  expect([await db.count('repeats/'), await db.get('archive-progress/repeats/entry')]).toEqual([3, progress])
  await mirrors.once('repeats', ...RULE)
  expect([postgres.query('SELECT count(*) FROM repeats.entry'), await db.count('repeats/')]).toEqual(['3', 0])
  expect((await mirrors.once('repeats', '--verify')).stdout).toContain('matches the store')
})

test('a migration in SQL fails while a batch is pending, or else the view reports that batch', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('late', entryOf('late'))
  await book('late', 0, 2)
  await mirrors.once('late', ...RULE)
  await book('late', 2, 5)
  await mirrors.interruptBatch('late', 'entry', RULE)
  const migration = `UPDATE late._archive_entry SET value = value || '{"key": "new"}'`
  expect(() => postgres.query(migration)).toThrow('run it once without --archive')
  postgres.query(`SET decree.mirror = 'on'; ${migration}`)
  const missed = { status: 5, stdout: expect.stringContaining('have missed the batch 2') }
  expect(await mirrors.once('late', '--accept-changes')).toMatchObject(missed)
  postgres.query(`${migration} WHERE batch = 2; UPDATE late._archives SET doubt = NULL`)
  expect(await mirrors.once('late', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(key) FROM late.entry')).toBe('5')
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

test('archived floats stay floats, and a map that looks like bytes stays in Decree', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('exact', 'key entry("exact", id: int): {at: int, extra: any};')
  await db.run(`put key("exact", 1) {at: 1700000000000, extra: [4, 4.0, -1.25e21, "1e+30"]};
    put key("exact", 2) {at: 1700000000000, extra: {"$bytes": "AAEC"}};`)
  expect((await mirrors.once('exact', ...RULE)).stdout).toMatch(/^1 record archived.*a map that looks like bytes/s)
  expect(postgres.query(`SELECT value -> 'extra' FROM exact._archive_entry`)).toBe(
    '[4, 4.0, -1250000000000000000000.0, "1e+30"]',
  )
  expect((await mirrors.once('exact', '--verify')).stdout).toContain('matches the store')
})

test("the manual's query for moving records back omits a row whose key has a newer record", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('newer', entryOf('newer'))
  await book('newer', 0, 3)
  await mirrors.once('newer', ...RULE)
  await book('newer', 0, 1)
  await db.run('put key("newer", "EUR", 1) {at: now()};')
  await mirrors.once('newer')
  const page = readFileSync(new URL('../../docs/archive.md', import.meta.url), 'utf8')
  const query = /-o back.jsonl -c "(.*)"/.exec(page)![1]!.replaceAll('ledger.', 'newer.')
  expect(
    postgres
      .query(query)
      .match(/\d{13}(?=})/g)
      ?.toSorted(),
  ).toEqual(['1700000000000', '1700000000002'])
  const twin = `INSERT INTO newer._raw_entry SELECT key || '/migrated', parts, '{}' FROM newer._archive_entry`
  expect(postgres.query(`BEGIN; ${twin}; ${query}`), 'the rows whose parts a live record has').not.toContain('newer/')
  await deploy('newer', entryOf('newer').replace('at: int', 'at: int, shop: string'))
  await mirrors.once('newer')
  expect(postgres.query(query), 'the rows that do not fit').toBe('')
  await deploy('newer', entryOf('newer'))
  await mirrors.once('newer')
  expect(postgres.query(query)).not.toBe('')
  await deploy('newer', `${entryOf('newer')} key other("newer-other"): int;`)
  await mirrors.once('newer', '--keys', 'other', '--yes')
  expect(postgres.query(query), 'the rows of a key whose live records are unknown').toBe('')
})

test('an erasure is incomplete if the key is not copied, because Decree may still have matching records', async () => {
  const { mirrors, deploy } = site
  await deploy('unseen', `${entryOf('unseen')} key other("unseen-other"): int;`)
  await book('unseen', 0, 2)
  await mirrors.once('unseen', ...RULE)
  expect(await mirrors.once('unseen', '--keys', 'other', '--yes')).toMatchObject({ status: 5 })
  expect(await mirrors.once('unseen', '--erase', 'entry', '--where', 'true', '--yes')).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^2 archived records erased.*\nDecree may still have matching records/),
  })
})

test('an erasure does not succeed while the view or _set_aside keeps the record', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('traces', entryOf('traces'))
  await book('traces', 0, 3)
  await mirrors.once('traces', ...RULE)
  const erase = (where: string) => mirrors.once('traces', '--erase', 'entry', '--where', where, '--yes')
  postgres.query(`INSERT INTO traces._set_aside SELECT 'entry', key, parts, value, 0 FROM traces._archive_entry;
    UPDATE traces._archive_entry SET value = value || jsonb_build_object('key', parts ->> 'id')`)
  await mirrors.once('traces', '--accept-changes')
  expect(await erase(`(value ->> 'key' = '0') IS TRUE`)).toMatchObject({
    status: 5,
    stdout: expect.stringContaining('_set_aside still has 1 row'),
  })
  postgres.query(`UPDATE traces._set_aside SET value = '{"owner": "ann"}' WHERE parts ->> 'id' = '2'`)
  expect(await erase(`value ->> 'holder' = 'ann'`), 'rows of another version').toMatchObject({
    status: 5,
    stdout: expect.stringContaining('_set_aside still has 3 rows'),
  })
  expect(await erase(`('ann' IN (value ->> 'holder', value ->> 'owner')) IS TRUE`)).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM traces._set_aside')).toBe('2')
  postgres.query(`SET decree.mirror = 'on'; DELETE FROM traces._archive_entry WHERE parts ->> 'id' = '1'`)
  expect(await erase(`parts ->> 'id' = '1'`)).toMatchObject(failure('lacks 1 record'))
})

test('an erasure counts another record that _set_aside has under the same key', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('namesake', entryOf('namesake'))
  await book('namesake', 0, 1)
  await mirrors.once('namesake', ...RULE)
  postgres.query(`INSERT INTO namesake._set_aside SELECT 'entry', key, parts, other, 0
    FROM namesake._archive_entry, unnest(ARRAY[value, '{"at": 1}']) other`)
  expect(await mirrors.once('namesake', '--erase', 'entry', '--where', 'true')).toMatchObject(
    failure('would erase 2 archived records'),
  )
})

test('a batch can finish although an older dump has brought back an erased row with its key', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('clash', entryOf('clash'))
  await book('clash', 0, 1)
  await mirrors.once('clash', ...RULE)
  const dump = postgres.dump('--data-only', '--table', 'clash._archive_entry')
  await mirrors.once('clash', '--erase', 'entry', '--where', 'true', '--yes')
  await db.put(key('clash', 'EUR', 0), { at: 1_700_000_000_500 })
  await mirrors.interruptBatch('clash', 'entry', RULE)
  postgres.query(dump)
  expect(await mirrors.once('clash')).toMatchObject(failure('--accept-loss'))
  expect(await mirrors.once('clash', '--accept-loss')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT at FROM clash.entry')).toBe('1700000000500')
  expect((await mirrors.once('clash', '--verify')).stdout).toContain('matches the store')
})

test('an erasure sees the defaults that the view shows', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy(
    'tenants',
    'key entry("tenants", id: int): {at: int, tenant: string = "acme", plan: {seats: int = 1} = {}};',
  )
  await db.run(`for id, fields in [[0, {}], [1, {plan: {seats: 2}}], [2, {tenant: "beta"}]] {
    put key("tenants", id) merge(fields, {at: 1700000000000}); }`)
  await mirrors.once('tenants', ...RULE)
  const left = async (condition: string) => {
    expect(await mirrors.once('tenants', '--erase', 'entry', '--where', condition, '--yes')).toMatchObject({
      status: 0,
    })
    return postgres.query(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM tenants.entry`)
  }
  expect(await left(`value ->> 'tenant' IS DISTINCT FROM 'acme'`)).toBe('0 1')
  expect(await left(`value #>> '{plan, seats}' = '1'`)).toBe('1')
  expect(await left(`NOT stored ? 'tenant'`)).toBe('')
})

test('a new version hides or changes the values of archived records only with consent', async () => {
  const { postgres, db, mirrors, deploy } = site
  const deployFields = (fields: string) => deploy('fees', `key entry("fees", id: int): {at: int, ${fields}};`)
  const migrate = (value: string) => postgres.query(`UPDATE fees._archive_entry SET value = ${value} || value`)
  await deployFields('fee: int = 7, plan: {seats: int = 1}')
  await db.put(key('fees', 1), { at: 1_700_000_000_000, plan: {} })
  await mirrors.once('fees', ...RULE)
  await deployFields('fee: int = 8, plan: {seats: int = 2}')
  expect((await mirrors.once('fees', '--verify')).stdout).toContain('does not have this version of the key entry')
  expect((await mirrors.once('fees')).stderr).toMatch(/values of fee, plan in the archived key entry.*--accept-changes/)
  migrate(`'{"fee": 7}'`)
  await deployFields('fee: int = 8, plan: {seats: int = 1, days: int = 30}')
  const { status, stderr } = await mirrors.once('fees', '--accept-changes')
  expect([status, stderr]).toEqual([0, expect.not.stringContaining('values of')])

  await deployFields('fee: int = 8, plan: {users: int?, days: int = 30}')
  expect(await mirrors.once('fees')).toMatchObject(failure('values of plan in'))
  for (const renamed of ['charge: int', 'charge: int?', 'charge: float = 8.0', 'charge: int = 8']) {
    await deployFields(renamed)
    expect(await mirrors.once('fees'), renamed).toMatchObject(failure('values of fee, plan in'))
  }
  migrate(`jsonb_build_object('charge', value -> 'fee')`)
  expect(await mirrors.once('fees', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT charge FROM fees.entry')).toBe('7')
})

test('a changed default also needs consent if only an unfinished batch relies on it', async () => {
  const { mirrors, deploy } = site
  const deployFee = (fee: number) => deploy('owed', entryOf('owed').replace('at: int', `at: int, fee: int = ${fee}`))
  await deployFee(7)
  await mirrors.once('owed', ...RULE)
  await book('owed', 0, 3)
  await mirrors.interruptBatch('owed', 'entry', RULE)
  await deployFee(8)
  expect((await mirrors.once('owed')).stderr).toMatch(/values of fee.*because a batch is unfinished/)
  expect(await mirrors.once('owed', '--accept-changes'), 'before the migration').toMatchObject({ status: 5 })
  site.postgres.query(
    `UPDATE owed._archive_entry SET value = value || '{"fee": 7}'; UPDATE owed._archives SET doubt = NULL`,
  )
  expect(await mirrors.once('owed', '--accept-changes')).toMatchObject({ status: 0 })
  expect(site.postgres.query('SELECT sum(fee) FROM owed.entry')).toBe('21')
})

test('a changed default needs consent even if the new value contains the old one', async () => {
  const { db, mirrors, deploy } = site
  const deployDefaults = (fees: string, unit: string) =>
    deploy(
      'lists',
      `key entry("lists", id: int): {at: int, fees: [int] = ${fees}, lines: [{unit: string = "${unit}"}]};`,
    )
  await deployDefaults('[]', 'kg')
  await db.put(key('lists', 1), { at: 1_700_000_000_000, lines: [{}, { unit: 'kg' }] })
  await mirrors.once('lists', ...RULE)
  await deployDefaults('[25]', 'g')
  expect(await mirrors.once('lists')).toMatchObject(failure('values of fees, lines'))
})

test('a run without its archive leaves no schema, and a restore into an existing schema is rejected', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('gone', `${entryOf('gone')} key other("gone-other"): int;`)
  await book('gone', 0, 3)
  await mirrors.once('gone', ...RULE)
  const dump = postgres.dump('--schema', 'gone')
  postgres.query('DROP SCHEMA gone CASCADE')
  expect(await mirrors.once('gone', ...RULE)).toMatchObject(failure('lacks 3 records'))
  postgres.query(dump)
  expect(await mirrors.once('gone', ...RULE)).toMatchObject({ status: 0 })
  postgres.query(`UPDATE gone._decree_mirror SET relations = '[]'`)
  expect(await mirrors.once('gone', ...RULE)).toMatchObject(failure('is unknown to the mirror'))
  postgres.query('DELETE FROM gone._decree_mirror')
  expect(await mirrors.once('gone', ...RULE)).toMatchObject(failure('restore the schema with its data'))
})

test("a second schema stays incomplete without Decree's key, and can archive another key under a reused name", async () => {
  const { db, postgres, mirrors, deploy } = site
  await deploy('twice', entryOf('twice'))
  await Promise.all([book('twice', 0, 3), book('twice-new', 0, 2)])
  await mirrors.once('twice', ...RULE)
  await deploy('twice', entryOf('twice', 'old') + entryOf('twice-new'))
  expect(await mirrors.once('twice', '--schema', 'twice2', ...RULE)).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^2 records archived/),
  })
  await db.delete('archive-progress/twice/entry')
  expect((await mirrors.once('twice', '--schema', 'twice2')).stdout).toContain('this view lacks them')
  expect(await mirrors.once('twice', '--schema', 'twice2', '--reload')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM twice2.entry')).toBe('2')
})

test('a default for an optional field needs consent, because a migration has not reached the archive', async () => {
  const { db, mirrors, deploy } = site
  const deployUnit = (type: string) => deploy('units', `key entry("units", id: int): {at: int, unit: ${type}};`)
  await deployUnit('string?')
  await db.put(key('units', 1), { at: 1_700_000_000_000 })
  await mirrors.once('units', ...RULE)
  await deployUnit('string = "EUR"')
  expect(await mirrors.once('units')).toMatchObject(failure('values of unit in'))
})

test("a value that an archived part's union loses needs consent, because it may have been renamed", async () => {
  const { postgres, db, mirrors, deploy } = site
  const deployKinds = (kinds: string) => deploy('kinds', `key entry("kinds", kind: ${kinds}, id: int): {at: int};`)
  await deployKinds('string')
  await db.put(key('kinds', 'in', 1), { at: 1_700_000_000_000 })
  await mirrors.once('kinds', ...RULE)
  await deployKinds('"out" | "unused"')
  expect(await mirrors.once('kinds')).toMatchObject(failure('values of kind = "in"'))
  for (const kinds of ['"in" | "out" | "unused"', '"in" | "out"']) {
    await deployKinds(kinds)
    expect(await mirrors.once('kinds')).toMatchObject({ status: 0 })
  }
  await deployKinds('"credit" | "out"')
  expect(await mirrors.once('kinds')).toMatchObject(failure('values of kind = "in"'))
  postgres.query(`UPDATE kinds._archive_entry SET parts = parts || '{"kind": "credit"}'`)
  expect(await mirrors.once('kinds', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT kind FROM kinds.entry')).toBe('credit')
  await db.put(key('kinds', 'credit', 1), { at: 1_700_000_000_000 })
  expect(await mirrors.once('kinds', ...RULE), 'a migrated copy').toMatchObject({ status: 5 })
})

test('an erasure does not guess which archive a reused name means', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('which', entryOf('which'))
  await Promise.all([book('which', 0, 2), book('another', 0, 3)])
  await mirrors.once('which', ...RULE)
  await deploy('which', entryOf('which', 'transfer') + entryOf('another'))
  await mirrors.once('which', ...RULE, '--accept-layout')
  const erase = (name: string) => mirrors.once('which', '--erase', name, '--where', 'true', '--yes')
  expect(await erase('entry')).toMatchObject(failure('such as _archive_entry'))
  expect(await erase('_archive_entry')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), (SELECT count(*) FROM which.entry_2) FROM which.entry')).toBe('0|3')
})

test('an erasure survives a crash of a PostgreSQL that commits asynchronously', async () => {
  await using postgres = await PostgresServer.start('synchronous_commit = off\nwal_writer_delay = 10s')
  await using mirrors = new Mirrors(site.cluster.addresses, postgres)
  await site.deploy('crash', entryOf('crash'))
  await book('crash', 0, 3)
  await mirrors.once('crash', ...RULE)
  expect(await mirrors.once('crash', '--erase', 'entry', '--where', 'true', '--yes')).toMatchObject({ status: 0 })
  await postgres.kill('SIGQUIT')
  await postgres.start()
  expect(postgres.query('SELECT count(*) FROM crash.entry')).toBe('0')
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
  for (const interrupt of ['pg_terminate_backend', 'pg_cancel_backend']) {
    const pid = postgres.query(`SELECT pid ${waiting}`)
    postgres.query(`SELECT ${interrupt}(${pid})`)
    await mirrors.shows(`SELECT count(*) ${waiting} AND pid <> ${pid}`, '1')
    expect([postgres.query('SELECT count(*) FROM synced._moving'), await db.count('synced/')]).toEqual(['1', 5])
  }

  await mirrors.kill('mirror')
  postgres.query(`ALTER SYSTEM RESET synchronous_standby_names; ALTER SYSTEM SET fsync = off; SELECT pg_reload_conf()`)
  await mirrors.shows(`SELECT current_setting('fsync'), count(*) FROM pg_locks WHERE locktype = 'advisory'`, 'off|0')
  expect(await mirrors.once('synced')).toMatchObject(failure('fsync = off'))
  expect(await db.count('synced/')).toBe(5)
})

test('a reload shows the records of each restored backup, and keeps those of a store without their key only on request', async () => {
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
  expect(await mirrors.once('back', '--reload', '--accept-loss')).toMatchObject(failure('would remove 0 rows'))
  {
    await using db = await connect(node)
    expect(await db.count('archive-progress/'), 'the keys that an unconfirmed reload has written').toBe(0)
  }
  const { stdout, stderr } = await mirrors.once('back', ...RULE, '--reload', '--yes')
  expect(stderr + stdout).toMatch(
    /would remove 3 rows.*add --accept-loss to this reload.*_set_aside.*5 records archived/s,
  )
  expect(site.postgres.query('SELECT count(*), (SELECT count(*) FROM back._set_aside) FROM back.entry')).toBe('5|8')
  expect(await mirrors.once('back', '--accept-loss')).toMatchObject(failure('no archive has a loss to accept'))

  await restore(`${backup} later`)
  expect(await mirrors.once('back', '--reload', '--yes')).toMatchObject({ status: 0 })
  expect(site.postgres.query('SELECT count(*) FROM back.entry')).toBe('8')

  await restore(backup)
  expect(await mirrors.once('back', '--reload', '--accept-loss', '--yes')).toMatchObject({ status: 5 })
  expect((await mirrors.once('back', '--verify')).stdout).toContain('matches the store')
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

test('an archive continues if another module takes back its order of the parts', async () => {
  const { mirrors, deploy } = site
  const declaration = 'key entry("undone", payer: string, payee: string): {at: int};'
  await deploy('undone', declaration)
  await mirrors.once('undone', ...RULE)
  await deploy('undoer', 'key entry("undone", payee: string, payer: string): {at: int};')
  await deploy('undoer', declaration)
  expect(await mirrors.once('undone', ...RULE, '--accept-layout')).toMatchObject({ status: 0 })
  expect(await mirrors.once('undone', ...RULE)).toMatchObject({ status: 0 })
})

test("the advice after another module has reordered an archived key's parts keeps them apart", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('shared', 'key entry("shared", payer: string, payee: string): {at: int};')
  await mirrors.once('shared', ...RULE)
  const reordered = 'key entry("shared", payee: string, payer: string): {at: int};'
  await deploy('writer', reordered)
  await db.put('shared/shop/ann', { at: 1_700_000_000_000 })
  for (const options of [[], ['--accept-layout']])
    expect(await mirrors.once('shared', ...RULE, ...options)).toMatchObject(
      failure('deploy both modules with one order'),
    )
  await deploy('shared', reordered)
  expect(await mirrors.once('shared', ...RULE, '--accept-layout')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT payer FROM shared.entry')).toBe('ann')
  expect(await mirrors.once('writer', ...RULE)).toMatchObject(failure('follow "Move records back"'))
})

test('parts that were reordered under 0.9.0 need consent, and stay in doubt until the user has checked them', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('swap', 'key entry("swap", payer: string, payee: string): {at: int};')
  await db.run('put "swap/ann/shop" {at: 1700000000000};')
  await mirrors.once('swap', ...RULE)
  // Version 0.9.0 has kept the first names, has shown the parts by position, and has stored no layout in Decree.
  const { parts, ...progress } = (await db.get('archive-progress/swap/entry')) as Record<string, Value>
  await db.put('archive-progress/swap/entry', progress)
  await deploy('swap', 'key entry("swap", payee: string, payer: string): {at: int};')
  await db.delete('archive-progress/swap/entry/new-layout')
  postgres.query(`UPDATE swap._decree_mirror SET relations = jsonb_set(jsonb_set(relations::jsonb,
    '{0,columns,0,json}', relations::jsonb #> '{0,columns,1,json}'), '{0,columns,1,json}', relations::jsonb #> '{0,columns,0,json}')`)
  await db.run('put "swap/shop/bob" {at: 1700000000000};')
  expect(await mirrors.once('swap', ...RULE)).toMatchObject(failure('were reordered or renamed under version 0.9.0'))
  expect(await mirrors.once('swap', ...RULE, '--accept-layout')).toMatchObject({ status: 5 })
  expect(await mirrors.once('swap')).toMatchObject({ status: 5, stdout: expect.stringContaining('exchanged parts') })
  postgres.query(`UPDATE swap._archive_entry SET parts = jsonb_build_object('payer', parts -> 'payee', 'payee', parts -> 'payer')
    WHERE batch = 1; UPDATE swap._archives SET doubt = NULL`)
  expect(await mirrors.once('swap', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT payer, payee FROM swap.entry ORDER BY 1')).toBe('ann|shop\nbob|shop')
})

test('an archive does not begin with a file whose layout differs from the deployed one', async () => {
  const { mirrors, deploy } = site
  const path = join(mirrors.directory, 'first.decree')
  writeFileSync(path, 'module first; key entry("first", payer: string, payee: string): {at: int};')
  expect(await mirrors.untilExit(path, ...RULE, '--dry-run')).toMatchObject({ status: 0 })
  await deploy('first', 'key entry("first", sender: string, payee: string): {at: int};')
  expect(await mirrors.once(path, ...RULE)).toMatchObject(failure('the deployed module has other parts'))
})

test('a refusal names the faults of all archives, and accepting a layout accepts no changed row', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('two', entryOf('two') + entryOf('fees', 'fee'))
  await Promise.all([book('two', 0, 2), book('fees', 0, 3)])
  await mirrors.once('two', ...RULE, '--archive', 'fee')
  for (const name of ['entry', 'fee']) postgres.query(`UPDATE two._archive_${name} SET value = '{"at": 1}'`)
  await deploy('two', entryOf('lines') + entryOf('fees', 'fee'))
  const { stderr } = await mirrors.once('two', '--accept-layout')
  expect(stderr).toMatch(/has the layout.*entry has 2 rows .*fee has 3 rows .*--once --accept-layout --accept-changes/)
  const accepted = await mirrors.once('two', '--accept-layout', '--accept-changes')
  expect(accepted).toMatchObject({ status: 0, stderr: expect.stringMatching(/accepting that .*the archive of fee/) })
})

test('a refusal also names a loss that is behind a new layout, and that no trigger has seen', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('unnamed', entryOf('unnamed') + entryOf('charges', 'fee'))
  await Promise.all([book('unnamed', 0, 2), book('charges', 0, 3)])
  await mirrors.once('unnamed', ...RULE, '--archive', 'fee')
  postgres.query(`TRUNCATE unnamed._archive_entry; SET decree.mirror = 'on'; TRUNCATE unnamed._archive_fee`)
  expect((await mirrors.once('unnamed')).stderr).toMatch(/entry lacks 2 records.*fee lacks 3 records/)
  await deploy('unnamed', entryOf('unnamed') + entryOf('tolls', 'fee'))
  expect((await mirrors.once('unnamed')).stderr).toMatch(
    /fee has the layout.*entry lacks 2 records.*fee lacks 3 records/,
  )
})

test('a schema from before the first batch finds its archive by the layout, and keeps what it cannot place', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('early', entryOf('early'))
  await book('early', 0, 3)
  await mirrors.once('early')
  const dump = postgres.dump('--schema', 'early')
  const restore = () => postgres.query(`DROP SCHEMA early CASCADE; ${dump}`)
  await mirrors.once('early', ...RULE)
  restore()
  await deploy('early', entryOf('diary'))
  expect(await mirrors.once('early')).toMatchObject(failure('--accept-layout --accept-loss'))
  await deploy('early', entryOf('diary') + entryOf('early', 'older').replace('at: int', 'at: int, paidAt: int?'))
  // Neither a missing rule, a wrong one, nor a key that is no longer selected loses the rows.
  for (const options of [[], ruleFor('older').with(3, 'paidAt'), ['--keys', 'entry', '--yes']]) {
    restore()
    expect(await mirrors.once('early', ...options, '--accept-loss', '--accept-layout')).toMatchObject({ status: 5 })
    expect(postgres.query('SELECT count(*) FROM early._set_aside')).toBe('3')
  }
  restore()
  expect(await mirrors.once('early', ...ruleFor('older'), '--accept-loss')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM early.entry')).toBe('3')
})

test.each([
  ['entry', '3|0'],
  ['line', '0|3'],
])('a schema from before a migration to the archived key %s keeps its last copies', async (key, viewedAndSetAside) => {
  const { postgres, db, mirrors, deploy } = site
  const name = `before_${key}`
  await deploy(name, entryOf(name))
  await book(name, 0, 3)
  await mirrors.once(name)
  const dump = postgres.dump('--schema', name)
  await deploy(name, entryOf(`after_${key}`, key))
  await db.run('delete scan $prefix;', { prefix: `${name}/` })
  await book(`after_${key}`, 0, 3)
  await mirrors.once(name, ...ruleFor(key))
  postgres.query(`DROP SCHEMA ${name} CASCADE; ${dump}`)
  expect(await mirrors.once(name, ...ruleFor(key), '--accept-layout', '--accept-loss')).toMatchObject({ status: 5 })
  const counts = `SELECT count(*), (SELECT count(*) FROM ${name}._set_aside) FROM ${name}.${key}`
  expect(postgres.query(counts)).toBe(viewedAndSetAside)
})

test('an accepted loss keeps the last copies under an earlier key that is still declared', async () => {
  const { postgres, db, mirrors, deploy } = site
  const others = 'key total("both_total", id: int): {at: int}; key hold("both_hold", id: int): {cents: int};'
  await deploy('both', entryOf('both') + others)
  await book('both', 0, 3)
  await db.run('put key("both_total", 1) {at: 1}; put key("both_hold", 1) {cents: 1};')
  await mirrors.once('both')
  const dump = postgres.dump('--schema', 'both')
  await deploy('both', entryOf('both') + entryOf('both_line', 'line') + others)
  await db.run('delete scan "both/"; delete scan "both_hold/"; put key("both_total", 1) {at: 2};')
  await book('both_line', 0, 3)
  await mirrors.once('both', ...ruleFor('line'))
  postgres.query(`DROP SCHEMA "both" CASCADE; ${dump}`)
  expect(await mirrors.once('both', ...ruleFor('line'), '--accept-loss')).toMatchObject({ status: 5 })
  const kept = `SELECT split_part(key, '/', 1), count(*) FROM "both"._set_aside GROUP BY 1`
  expect(postgres.query(kept)).toBe('both|3')
})

test('a dump continues its archive although the key has another name and another layout since', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('far', entryOf('far'))
  await book('far', 0, 3)
  await mirrors.once('far', ...RULE)
  const dump = postgres.dump('--schema', 'far')
  for (const name of ['entry', 'line']) {
    await deploy('far', entryOf('near', name))
    await mirrors.once('far', '--accept-layout')
  }
  postgres.query(`DROP SCHEMA far CASCADE; ${dump}`)
  await book('near', 3, 4)
  expect(await mirrors.once('far', ...ruleFor('line'), '--accept-layout')).toMatchObject({ status: 0 })
  expect([postgres.query('SELECT count(*) FROM far.entry'), await db.count('near/')]).toEqual(['4', 0])
})

test('a schema that was dropped does not begin again without its archive', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('dropped', entryOf('dropped'))
  await book('dropped', 0, 3)
  await mirrors.once('dropped', ...RULE)
  postgres.query('DROP TABLE dropped._archive_entry CASCADE')
  expect((await mirrors.once('dropped', '--verify')).stdout).toContain('lacks 3 records')
  postgres.query('DROP SCHEMA dropped CASCADE')
  await deploy('dropped', entryOf('dropped', 'line'))
  expect(await mirrors.once('dropped')).toMatchObject(failure('lacks 3 records'))
  await book('dropped', 3, 4)
  expect(await mirrors.once('dropped', ...ruleFor('line'), '--accept-loss')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT count(*) FROM dropped._archive_entry')).toBe('1')
})

test('a key that takes over a part of an archived layout is not complete', async () => {
  const { mirrors, deploy } = site
  await deploy('split', entryOf('split', 'entry', 'cur: "EUR" | "USD" | "GBP" | "JPY"'))
  await book('split', 0, 2)
  await mirrors.once('split', ...RULE)
  await deploy('split', entryOf('split', 'entry', 'cur: "GBP" | "JPY"') + entryOf('split', 'other'))
  await mirrors.once('split', '--accept-changes')
  expect((await mirrors.once('split')).stdout).toContain('the archive of entry has or had the keys of other')
})

test('a second mirror is not complete while the archive has yet to accept a new layout', async () => {
  const { mirrors, deploy } = site
  await deploy('ahead', entryOf('ahead'))
  await book('ahead', 0, 2)
  await mirrors.once('ahead', ...RULE)
  await deploy('ahead', entryOf('renamed'))
  expect((await mirrors.once('ahead', '--schema', 'second')).stdout).toContain('so this view lacks them')
})

test('a reload keeps the rows of a pending batch, and the live rows that the other history lacks', async () => {
  const { postgres } = site
  await using store = await Store.create('later', undefined)
  await using mirrors = new Mirrors([store.address], postgres)
  const rule = ruleFor('payment')
  const payment = (id: number, at = 1_700_000_000_000) => ({ id, payer: 'ann', payee: 'bob', at })
  await store.replace()
  await store.deploy({})
  await mirrors.once('ledger', ...rule)
  const empty = await store.backUp('file')
  await store.write([payment(1), payment(2), payment(3, Date.now())])
  await mirrors.interruptBatch('ledger', 'payment', rule)
  const moved = await store.backUp('file')
  const counts = 'SELECT count(*), (SELECT count(DISTINCT key) FROM ledger._set_aside) FROM ledger.payment'
  await store.restore(empty)
  expect(await mirrors.once('ledger', '--reload', '--yes')).toMatchObject({ status: 0 })
  expect(postgres.query(counts)).toBe('0|3')
  await store.restore(moved)
  expect(await mirrors.once('ledger', '--reload', '--yes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*) FROM ledger.payment')).toBe('3')
})

test("the mirror continues after a restart of the store's database, but not after its disk was restored", async () => {
  await using database = await PostgresServer.start()
  await using store = await Store.create('disk', database)
  await using mirrors = new Mirrors([store.address], site.postgres)
  const options = ['--schema', 'disk']
  const payment = (id: number) => ({ id, payer: 'ann', payee: 'bob', at: Date.now() })
  await store.replace()
  await store.deploy({})
  await store.write([payment(1)])
  mirrors.start('mirror', 'ledger', ...options)
  await mirrors.prints('mirror', 'is current')
  await database.kill('SIGINT')
  await database.start()
  await store.write([payment(2)])
  await mirrors.shows('SELECT count(*) FROM disk.payment', '2')
  expect(mirrors.output('mirror').match(/copying all records/g)).toHaveLength(1)

  await mirrors.kill('mirror')
  await database.kill('SIGINT')
  await database.start()
  await store.write([payment(2)])
  expect(await mirrors.once('ledger', ...options, '--reload'), 'a reload that need not ask').toMatchObject({
    status: 0,
  })

  // Unlike a standby that is promoted, a copy of the running server's files keeps the timeline.
  await using snapshot = await PostgresServer.start('', database)
  await snapshot.kill('SIGINT')
  await store.write([payment(3)])
  expect(await mirrors.once('ledger', ...options)).toMatchObject({ status: 0 })
  await store.restart(async () => {
    await database.kill('SIGINT')
    const restore = 'cp "$0"/postgresql.conf "$1" && rm -r "$0" "$1"/standby.signal && cp -a "$1" "$0"'
    execFileSync('sh', ['-c', restore, database.data, snapshot.data])
    await database.start()
    database.query(`SET synchronous_commit = off;
      DO $$ BEGIN FOR n IN 1..5000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$`)
  })
  expect(await mirrors.once('ledger', ...options)).toMatchObject(failure('run the mirror with --reload'))
  expect((await mirrors.once('ledger', ...options, '--reload', '--yes')).stderr).toContain('would remove 1 row')
})

test("a running mirror outlasts a VACUUM FULL of the store, and stops if the store's entries are truncated and refilled", async () => {
  const { postgres } = site
  await using store = await Store.create('vacuumed', postgres)
  await using mirrors = new Mirrors([store.address], postgres)
  const payment = (id: number) => ({ id, payer: 'ann', payee: 'bob', at: Date.now() })
  await store.replace()
  await store.deploy({})
  await store.write([payment(1)])
  const dump = postgres.dumpDatabase('vacuumed', '--data-only', '--table', 'decree.entries')
  const running = mirrors.untilExit('ledger', '--schema', 'vacuumed')
  await mirrors.shows('SELECT count(*) FROM vacuumed.payment', '1')
  postgres.query('VACUUM FULL decree.entries', 'vacuumed')
  await store.write([payment(2)])
  await mirrors.shows('SELECT count(*) FROM vacuumed.payment', '2')

  postgres.query(`BEGIN; TRUNCATE decree.entries; ${dump}; COMMIT`, 'vacuumed')
  expect(await running).toMatchObject(failure('run the mirror with --reload'))
  expect(postgres.query('SELECT count(*) FROM vacuumed.payment')).toBe('2')
})
