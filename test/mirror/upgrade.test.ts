// Both dumps are copies of this module. They have two users, and entries whose amounts are 1.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const KEYS = `key user("user", id: string): {name: string, at: int, "it's \\\\": int?};
  key entry("entry", id: int): {cents: int, at: int};`
const RULE = ['--archive', 'entry', '--by', 'at', '--older-than', '1h']

/** Loads a dump, as if it had been copied from this cluster just after the `program`. */
async function load(version: string, program: string): Promise<void> {
  const { postgres, db, deploy } = site
  await deploy('old', KEYS)
  await db.run(`delete scan ""; put "user/a" {name: "Ann", at: 1000}; put "user/b" {name: "Ben", at: 2000}; ${program}`)
  const dump = readFileSync(new URL(`schema-${version}.sql`, import.meta.url), 'utf8')
  for await (const { position } of db.watch('user/', { after: 0 })) {
    postgres.query(`DROP SCHEMA IF EXISTS old CASCADE; ${dump}; UPDATE old._status SET position = '${position}'`)
    break
  }
}

/** The entries 0 to 2 are archived, 3 and 4 are set aside, and 5 and 6 have left Decree but are still in _moving. */
async function loadArchive(): Promise<void> {
  const progress = '{batch: 2, before: 1799179098084, checksum: 382959529, copy: "old", moved: "11", records: 5}'
  await load('0.9.0', `put "archive-progress/old/entry" ${progress}; put key("entry", 5) 0; put key("entry", 6) 0;`)
  await site.db.run('delete scan "entry/";')
}

const BOOK = 'for id in range(3) { put key("entry", id) {cents: 1, at: 1700000000000 + id}; }'

test("a schema of 0.8.0 is upgraded without a reload, keeps the user's objects, and hides its JSON", async () => {
  const { postgres, db, mirrors } = site
  await load('0.8.0', BOOK)
  postgres.query(`CREATE VIEW report AS SELECT name, sum(cents) FROM old.user, old.entry GROUP BY name;
    CREATE INDEX ON old._raw_user (old._text(value -> 'name'), old._bigint(value -> 'it''s \\'));
    CREATE INDEX ON old._raw_user (to_timestamp(old._bigint(value -> 'at') / 1000.0));
    CREATE ROLE reader; GRANT USAGE ON SCHEMA old TO reader; GRANT SELECT ON report TO reader;
    GRANT SELECT ON ALL TABLES IN SCHEMA old TO reader`)
  await db.delete('user/b')
  expect(await mirrors.once('old')).toMatchObject({ status: 0, stderr: expect.not.stringContaining('copying') })
  expect(postgres.query('SET ROLE reader; SELECT * FROM report, old.user')).toBe('SET\nAnn|3|a|Ann|1000|')
  for (const table of ['_raw_user', '_unstorable'])
    expect(() => postgres.query(`SET ROLE reader; TABLE old.${table}`)).toThrow('permission denied')
  const plan = (filter: string) =>
    postgres.query(`SET enable_seqscan = off; EXPLAIN SELECT * FROM old.user WHERE ${filter}`)
  for (const filter of [`name = 'Ann'`, 'to_timestamp(at / 1000.0) = now()', `id = 'a'`])
    expect(plan(filter)).toContain('Index Cond')
})

test('an archive of 0.9.0 keeps its rows, its last batch, and the rows that it has set aside', async () => {
  const { postgres, db, mirrors } = site
  await loadArchive()
  await db.run('put key("entry", 7) {cents: 1, at: 1700000000007};')
  const { stdout, stderr } = await mirrors.once('old', ...RULE)
  expect(stdout + stderr).toMatch(/^1 record archived.*\n_set_aside has rows/)
  expect(postgres.query(`SELECT string_agg(id::text, '' ORDER BY id) FROM old.entry`)).toBe('012567')
  expect(postgres.query(`SELECT parts ->> 'id' FROM old._set_aside ORDER BY 1`)).toBe('3\n4')
  expect(await db.get('archive-progress/old/entry')).toMatchObject({ records: 6, parts: ['entry', { name: 'id' }] })
  await mirrors.once('old', '--erase', 'entry', '--where', `parts ->> 'id' IN ('3', '4')`, '--yes')
  expect(await mirrors.once('old', '--verify')).toMatchObject({ status: 0 })
})

test('the upgrade records where an archive is, even without --archive', async () => {
  await loadArchive()
  await site.mirrors.once('old')
  const place = expect.stringContaining('the schema "old" in postgres://')
  expect(await site.db.get('archive-progress/old/entry')).toMatchObject({ database: { place } })
})

test('an archive of 0.9.0 stops only the migrations of its own key', async () => {
  await loadArchive()
  const admin = administer(site.mirrors.addresses)
  const source = 'module touch; export program upgrade(name: string, old: any) { put name old; }'
  await expect(admin.migrate('entry/', source)).rejects.toThrow('the archive of old.entry')
  expect(await admin.migrate('user/', source)).toMatchObject({ keys: 2 })
})

test('an archive whose part was renamed under 0.9.0 opens whole', async () => {
  const { postgres, mirrors, deploy } = site
  await loadArchive()
  await deploy('old', KEYS.replace('id: int', 'number: int'))
  postgres.query(`ALTER TABLE old._typed_entry RENAME id TO number; ALTER VIEW old.entry RENAME id TO number;
    UPDATE old._decree_mirror SET relations = replace(relations, '"id","origin":"part id","type":"bigint"', '"number","origin":"part number","type":"bigint"')`)
  await mirrors.once('old', '--erase', 'entry', '--where', `parts ->> 'number' IN ('3', '4')`, '--yes')
  expect(postgres.query(`SELECT string_agg(number::text, '' ORDER BY number) FROM old.entry`)).toBe('01256')
  expect(await mirrors.once('old', '--verify')).toMatchObject({ status: 0 })
})

test('the upgrade stops before it hides the archived values of a field that was removed under 0.9.0', async () => {
  const { postgres, mirrors, deploy } = site
  await loadArchive()
  await deploy('old', KEYS.replace('cents: int, ', ''))
  postgres.query(`DELETE FROM old._set_aside;
    UPDATE old._decree_mirror SET relations = relations::jsonb #- '{1,columns,1,isDeclared}' #- '{1,columns,1,fits}'`)
  for (let attempt = 0; attempt < 2; attempt++)
    expect(await mirrors.once('old')).toMatchObject({ status: 1, stderr: expect.stringContaining('values of cents') })
  expect(postgres.query('SELECT count(cents) = count(*) FROM old.entry')).toBe('t')
  await mirrors.once('old', '--accept-changes')
  expect(postgres.query('SELECT count(cents), count(*) FROM old.entry')).toBe('0|5')
})

test('an archive that has followed its name to another layout under 0.9.0 is in doubt', async () => {
  const { postgres, mirrors, deploy } = site
  await loadArchive()
  await deploy('old', KEYS.replace('("entry"', '("journal"'))
  postgres.query(`UPDATE old._decree_mirror SET relations = replace(relations, '["entry",', '["journal",');
    DELETE FROM old._set_aside`)
  expect(await mirrors.once('old', '--accept-layout')).toMatchObject({
    status: 5,
    stdout: expect.stringContaining('may have records of another key'),
  })
  postgres.query('UPDATE old._archives SET doubt = NULL')
  expect(await mirrors.once('old')).toMatchObject({ status: 0 })
})

test("a copy is not complete while another module's archive has a layout that 0.9.0 did not store", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('reader', 'key line("entry", id: int): {cents: int, at: int};')
  const progress = { batch: 1, before: 1, checksum: 1, copy: 'old', moved: '1', records: 1 }
  await db.run('delete scan ""; put "archive-progress/old/entry" $progress;', { progress })
  expect(await mirrors.once('reader')).toMatchObject({ status: 5, stdout: expect.stringContaining('upgrade it') })
  expect(postgres.query('SELECT complete FROM reader._status')).toBe('f')
  await db.put('archive-progress/old/entry', { ...progress, parts: ['another key'] })
  expect(await mirrors.once('reader')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT complete FROM reader._status')).toBe('t')
})

test('a schema of 0.9.0 that awaits a reload does not know its store, so it needs --reload', async () => {
  const { postgres, mirrors } = site
  await loadArchive()
  postgres.query(`UPDATE old._status SET position = '0'`)
  expect((await mirrors.once('old')).stderr).toContain('run the mirror with --reload')
  expect((await mirrors.once('old', '--reload')).stderr).toContain('add --yes')
  expect((await mirrors.once('old')).stderr, 'after a declined reload').toContain('run the mirror with --reload')
  expect((await mirrors.once('old', '--reload', '--yes')).stdout).toContain('old is current')
})
