import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { withPoolerOf } from '../support/pooler.ts'
import { connectSql } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()

test('a service uses a prepared schema, whoever else runs the command, and readers see only declared fields', async () => {
  const { postgres, db, mirrors, deploy } = site
  const user = 'key user("app", id: string): {name: string, cards: [{[string]: {last: int}}]};'
  await deploy('app', user)
  await db.put('app/ann', { name: 'Ann', hash: 'secret', cards: [{ visa: { last: 4, number: 'secret' } }] })
  await db.put('app/secret/token', 1)
  postgres.query(`CREATE USER service; CREATE USER analyst; CREATE SCHEMA app AUTHORIZATION service;
    GRANT USAGE ON SCHEMA app TO analyst;
    ALTER DEFAULT PRIVILEGES FOR ROLE service IN SCHEMA app GRANT SELECT ON TABLES TO analyst`)
  const runAs = (role: string) => Object.assign(mirrors, { url: postgres.url('postgres', role) }).once('app')
  expect(await runAs('postgres')).toMatchObject({ status: 5, stdout: expect.stringContaining('except for 1 record') })
  expect(await runAs('analyst')).toMatchObject({ status: 1, stderr: expect.stringContaining('belongs to service') })
  await deploy('app', user.replace('name: string', 'name: string, age: int?'))
  postgres.query('GRANT SELECT ON ALL TABLES IN SCHEMA app TO analyst')
  expect(await runAs('service')).toMatchObject({ status: 5, stderr: expect.stringContaining('are revoked') })
  const readable =
    postgres.query(`SET ROLE analyst; SELECT query_to_xml(format('TABLE app.%I', table_name), false, true, '')
    FROM information_schema.tables WHERE table_schema = 'app'`)
  expect(readable).toContain('[{"visa": {"last": 4}}]')
  expect(readable).not.toContain('secret')
})

test('the schema remembers which keys are selected, and a copy uses no subtransaction', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('few', 'key kept("few", id: int): int; key seen("few", id: int, "seen"): int;')
  await db.run('for id in range(3) { put key("few", id) 1; put key("few", id, "seen") 1; }')
  expect(await mirrors.once('few', '--keys', 'kept,typo')).toMatchObject({ status: 1 })
  expect(await mirrors.once('few', '--keys', 'kept')).toMatchObject({ status: 0 })
  expect(await mirrors.once('few', '--reload')).toMatchObject({ status: 0 })
  expect(postgres.query(`SELECT count(*), to_regclass('few.seen') FROM few.kept`)).toBe('3|')
  await mirrors.once('few', '--keys', '*')
  // A subtransaction would have given these rows another xmin than the transaction's own changes.
  const sameWriter = 'SELECT count(*) FROM few._raw_seen r, few._decree_mirror m WHERE r.xmin = m.xmin'
  expect(postgres.query(sameWriter)).toBe('3')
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

test('--verify finds each kind of difference, --rebuild repairs them, and a write in SQL resets the status', async () => {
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
  postgres.query(`SET session_replication_role = replica; DELETE FROM audit._raw_n WHERE value = '1199';
    UPDATE audit._raw_n SET value = '0' WHERE value = '600';
    INSERT INTO audit._raw_n VALUES ('n/9', '{}', '1'); DELETE FROM audit._typed_n WHERE id = 1`)
  const examples = [/600" differs/, /1199" is missing/, /"n\/9" is in the copy, but not/, /view n has 4 /]
  expect(await verify()).toMatchObject({ status: 5, examples: examples.map((text) => expect.stringMatching(text)) })
  expect(await mirrors.once('audit', '--rebuild')).toMatchObject({ status: 0 })
  expect(await verify()).toMatchObject({ status: 0, compared: 1_200 })
  for (const write of ['TRUNCATE audit._raw_n', 'DELETE FROM audit.n WHERE id = 1'])
    expect(postgres.query(`BEGIN; ${write}; SELECT current_at, complete FROM audit._status`)).toMatch(/\n\|f$/)
})
