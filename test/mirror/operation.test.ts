import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { withPoolerOf } from '../support/pooler.ts'
import { connectSql, runReleasedMirror } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()

test("a schema of 0.8.0 is upgraded without a reload, and keeps the user's views, grants and indexes", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('old', `key user("old", id: string): {name: string, at: int, "it's \\\\": int?}; key n("olds"): int;`)
  await db.run('put "old/a" {name: "Ann", at: 1000}; put "old/b" {name: "Ben", at: 2000}; put "olds" 2;')
  expect(await runReleasedMirror(mirrors, 'old')).toMatchObject({ status: 0 })
  postgres.query(`CREATE VIEW report AS SELECT name, value FROM old.user, old.n;
    CREATE INDEX ON old._raw_user (old._text(value -> 'name'), old._bigint(value -> 'it''s \\'));
    CREATE INDEX ON old._raw_user (to_timestamp(old._bigint(value -> 'at') / 1000.0));
    CREATE ROLE reader; GRANT USAGE ON SCHEMA old TO reader; GRANT SELECT ON report, old.user, old._raw_n TO reader`)
  await db.delete('old/b')
  const { status, stderr } = await mirrors.once('old')
  expect([status, stderr]).toEqual([0, expect.stringContaining('to hide them, revoke SELECT from reader')])
  expect(stderr).not.toContain('copying')
  expect(postgres.query('SET ROLE reader; SELECT * FROM report, old.user')).toBe('SET\nAnn|2|a|Ann|1000|')
  const plan = (filter: string) =>
    postgres.query(`SET enable_seqscan = off; EXPLAIN SELECT * FROM old.user WHERE ${filter}`)
  for (const filter of [`name = 'Ann'`, 'to_timestamp(at / 1000.0) = now()', `id = 'a'`])
    expect(plan(filter)).toContain('Index Cond')
  expect(await runReleasedMirror(mirrors, 'old')).toMatchObject({
    stderr: expect.stringContaining('needs a newer decree-client'),
  })
})

test('a service uses a prepared schema, whoever else runs the command, and readers see only declared fields', async () => {
  const { postgres, db, mirrors, deploy } = site
  const user = 'key user("app", id: string): {name: string, cards: [{[string]: {last: int}}]};'
  await deploy('app', user)
  await db.put('app/ann', { name: 'Ann', hash: 'secret', cards: [{ visa: { last: 4, number: 'secret' } }] })
  postgres.query(`CREATE USER service; CREATE USER analyst; CREATE SCHEMA app AUTHORIZATION service;
    GRANT USAGE ON SCHEMA app TO analyst;
    ALTER DEFAULT PRIVILEGES FOR ROLE service IN SCHEMA app GRANT SELECT ON TABLES TO analyst`)
  const runAs = (role: string) => Object.assign(mirrors, { url: postgres.url('postgres', role) }).once('app')
  expect(await runAs('postgres')).toMatchObject({ status: 0 })
  expect(await runAs('analyst')).toMatchObject({ status: 1, stderr: expect.stringContaining('belongs to service') })
  await deploy('app', user.replace('name: string', 'name: string, age: int?'))
  expect(await runAs('service')).toMatchObject({ status: 0 })
  const readable =
    postgres.query(`SET ROLE analyst; SELECT query_to_xml(format('TABLE app.%I', table_name), false, true, '')
    FROM information_schema.tables WHERE table_schema = 'app'`)
  expect(readable).toContain('[{"visa": {"last": 4}}]')
  expect(readable).not.toContain('secret')
})

test('a rejected row is named, and stops the copy only until its record is corrected', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('names', 'key name("name", id: string): string;')
  await db.run('put "name/a" "x"; put "name/b" "y";')
  mirrors.start('mirror', 'names')
  await mirrors.prints('mirror', 'is current')
  postgres.query('CREATE UNIQUE INDEX ON names._typed_name (value)')
  await db.run('put "name/a" "y"; put "name/b" "x";')
  await mirrors.shows('SELECT value FROM names.name ORDER BY id', 'y\nx')
  expect(mirrors.output('mirror')).not.toContain('retrying')
  await db.run('put "name/c" $long; put "name/d" "z";', { long: randomBytes(3_000).toString('base64') })
  await mirrors.prints('mirror', 'correct the record "name/c"')
  expect(postgres.query('SELECT count(*) FROM names.name')).toBe('2')
  await db.put('name/c', 'short')
  await mirrors.shows('SELECT count(*) FROM names.name', '4')
})

test('a mirror works behind a pooler in transaction mode, and leaves nothing in its sessions', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('pooled', 'key n("pooled"): int;')
  await withPoolerOf(postgres, 'transaction', async (url) => {
    const state = `SELECT string_agg(name || setting, '' ORDER BY name), (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')
      FROM pg_settings WHERE source = 'session'`
    await using report = await connectSql({ url: () => url })
    const before = (await report.query(state)).rows
    mirrors.url = url
    mirrors.start('mirror', 'pooled')
    await db.put('pooled', 1)
    await mirrors.shows('SELECT value FROM pooled.n', '1')
    expect(await mirrors.once('pooled')).toMatchObject({ stderr: expect.stringContaining('another mirror is using') })
    // Autovacuum depends on these counts, which a session reports only between transactions.
    await mirrors.shows(`SELECT n_tup_ins FROM pg_stat_user_tables WHERE relid = 'pooled._raw_n'::regclass`, '1')
    await mirrors.kill('mirror')
    await expect.poll(async () => (await report.query(state)).rows).toEqual(before)
  })
})

test('--verify finds each kind of difference, --rebuild repairs them, and TRUNCATE resets the status', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('audit', 'key n("n", id: int): int;')
  await db.run('for id in range(1200) { put key("n", id) id; }')
  expect(await mirrors.once('audit')).toMatchObject({ status: 0 })
  await db.run('put key("n", 7) 0; delete key("n", 8); put key("n", 2000) 0;')
  const verify = async () => {
    const { status, stdout } = await mirrors.once('audit', '--verify', '--json')
    return { ...JSON.parse(stdout), status }
  }
  expect(await verify()).toMatchObject({ status: 0, compared: 1_198, changed: 3, differences: 0 })
  postgres.query(`DELETE FROM audit._raw_n WHERE value = '1199'; UPDATE audit._raw_n SET value = '0' WHERE value = '600';
    INSERT INTO audit._raw_n VALUES ('n/9', '{}', '1'); DELETE FROM audit._typed_n WHERE id = 1`)
  const examples = [/600" differs/, /1199" is missing/, /"n\/9" is in the copy, but not/, /view n has 4 /]
  expect(await verify()).toMatchObject({ status: 5, examples: examples.map((text) => expect.stringMatching(text)) })
  expect(await mirrors.once('audit', '--rebuild')).toMatchObject({ status: 0 })
  expect(await verify()).toMatchObject({ status: 0, compared: 1_200 })
  expect(postgres.query('TRUNCATE audit._raw_n; SELECT current_at, complete FROM audit._status')).toMatch(/\n\|f$/)
})
