import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { withPoolerOf } from '../support/pooler.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { connectSql } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()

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

test('a command fails instead of ignoring some of its options', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('whole', 'key entry("whole", at: int): int;')
  const erase = ['--erase', 'entry', '--where', 'true']
  for (const repeated of ['--erase', '--where', '--keys'])
    expect(await mirrors.once('whole', ...erase, '--keys', 'entry', repeated, 'other')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining(`${repeated} can be given only once`),
    })

  await mirrors.once('whole')
  await using running = await connectSql(postgres)
  await running.query(`SELECT pg_advisory_lock(hashtextextended('decree mirror whole', 0))`)
  const rule = ['--archive', 'entry', '--by', 'at', '--older-than', '1h']
  expect((await mirrors.once('whole', '--reload', ...rule)).stderr).toContain('another mirror is using')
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

test('a mirror notices that another one has had a turn on the only connection of a pooler', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('turns', 'key a("turns-a"): int; key b("turns-b"): int;')
  await mirrors.once('turns', '--keys', 'a')
  const use = async (url: string) => {
    mirrors.url = url
    mirrors.start('mirror', 'turns')
    await mirrors.prints('mirror', 'turns is current')
    await mirrors.once('turns', '--keys', '*')
    await mirrors.prints('mirror', 'another mirror is using')
    await db.run('put "turns-a" 1; put "turns-b" 1;')
    await mirrors.catchUp('turns', db)
    expect((await mirrors.once('turns', '--verify')).stdout).toContain('matches the store')
  }
  await withPoolerOf(postgres, 'transaction', use, { default_pool_size: 1 })
})

test('a cascading foreign key, a partition or an unlogged table stops the mirror before it removes a row', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('linked', 'key parent("linked-p", id: int): int; key child("linked-c", id: int): int;')
  await db.run('put key("linked-p", 1) 1; put key("linked-c", 1) 1;')
  await mirrors.once('linked')
  postgres.query(`CREATE UNIQUE INDEX ON linked._typed_parent (id);
    ALTER TABLE linked._typed_child ADD FOREIGN KEY (id) REFERENCES linked._typed_parent (id) ON DELETE CASCADE`)
  await db.run('delete key("linked-p", 1);')
  expect(await mirrors.once('linked')).toMatchObject({ status: 1, stderr: expect.stringContaining('the foreign key') })
  expect(postgres.query('SELECT count(*) FROM linked.child')).toBe('1')
  postgres.query('ALTER TABLE linked._typed_child DROP CONSTRAINT _typed_child_id_fkey')
  postgres.query('CREATE TABLE part () INHERITS (linked._raw_child)')
  expect(await mirrors.once('linked')).toMatchObject({ status: 1, stderr: expect.stringContaining('has partitions') })
  postgres.query('DROP TABLE part; ALTER TABLE linked._raw_child SET UNLOGGED')
  for (const options of [[], ['--verify']])
    expect((await mirrors.once('linked', ...options)).stderr).toContain('is unlogged')
  postgres.query('ALTER TABLE linked._raw_child SET LOGGED; DROP VIEW linked.child')
  expect((await mirrors.once('linked', '--verify')).stdout).toContain('the view child is missing')
})

test('a file may omit fields of the deployed module, but must not show other values', async () => {
  const { mirrors, deploy } = site
  const path = join(mirrors.directory, 'stale.decree')
  const declaration =
    'key pay("stale", payer: string, payee: string, kind: "in" | "out"): {fee: int = 1, lines: [{cents: int?}]};'
  writeFileSync(path, `module stale; ${declaration}`)
  await deploy('stale', declaration.replace('fee:', 'note: string?, fee:'))
  expect(await mirrors.once(path)).toMatchObject({ status: 0 })
  const rejection = { status: 1, stderr: expect.stringContaining('other parts, fields or defaults for pay') }
  for (const [old, next] of [
    ['payer: string, payee', 'payee: string, payer'],
    ['"stale"', '"moved"'],
    ['"in"', '"in" | "fee"'],
    ['= 1', '= 2'],
    ['cents', 'amount'],
  ] as const) {
    await deploy('stale', declaration.replace(old, next))
    expect(await mirrors.onceHere(path), next).toMatchObject(rejection)
  }
  expect(await mirrors.once(path, '--verify')).toMatchObject(rejection)
})

test('a file empties a view or column of the deployed module only with consent', async () => {
  const { mirrors, deploy } = site
  const path = join(mirrors.directory, 'fewer.decree')
  const first = 'key a("fewer-a"): {n: int?, m: int};'
  const second = 'key b("fewer-b"): int;'
  const run = (keys: string, ...options: string[]) => {
    writeFileSync(path, `module fewer; ${keys}`)
    return mirrors.onceHere(path, ...options)
  }
  await deploy('fewer', first + second)
  await mirrors.onceHere('fewer')
  expect((await run(first)).stderr).toContain('lacks values of b')
  expect((await run(first.replace('n: int?,', '') + second)).stderr).toContain('lacks values of a')
  expect((await run(first + second, '--keys', 'a')).stderr).toContain('--keys would empty these views')
  expect(await run(first + second, '--keys', 'a', '--yes')).toMatchObject({ status: 0 })
  for (const options of [['--accept-changes'], []])
    expect(await run(first.replace('n: int?,', ''), ...options)).toMatchObject({ status: 0 })
})

test('a running mirror waits while its module is not deployed', async () => {
  const { postgres, db, mirrors, deploy, cluster } = site
  await deploy('gone', 'key n("gone"): int;')
  mirrors.start('mirror', 'gone')
  await mirrors.prints('mirror', 'gone is current')
  await administer(cluster.addresses).modules.remove('gone')
  await mirrors.prints('mirror', '\nno module gone is deployed')
  await db.put('gone', 1)
  expect(postgres.query('SELECT count(*) FROM gone.n')).toBe('0')
  await deploy('gone', 'key n("gone"): int;')
  await mirrors.shows('SELECT value FROM gone.n', '1')
})

test('a view does not follow its table into another schema', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('tidy', 'key n("tidy"): int;')
  await mirrors.once('tidy')
  postgres.query('CREATE SCHEMA internal; ALTER TABLE tidy._typed_n SET SCHEMA internal')
  await db.put('tidy', 1)
  expect(await mirrors.once('tidy')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT value FROM tidy.n')).toBe('1')
})

test('each restore into a new server causes a rebuild, and a publication of all tables is no obstacle', async () => {
  const { db, mirrors, deploy } = site
  await deploy('moved', 'key n("moved"): int;')
  await db.put('moved', 1)
  await mirrors.once('moved')
  const dumpOf = (server: PostgresServer) => server.dump('--schema', 'moved', '--exclude-table-data', 'moved._typed_*')
  let dump = dumpOf(site.postgres)
  for (const _ of ['first', 'second']) {
    await using server = await PostgresServer.start()
    server.query(`${dump}; CREATE PUBLICATION everything FOR ALL TABLES`)
    mirrors.url = server.url()
    expect(await mirrors.once('moved')).toMatchObject({ status: 0 })
    expect(server.query('SELECT value FROM moved.n')).toBe('1')
    dump = dumpOf(server)
  }
})

test.each([
  ['filtered', 'CREATE OR REPLACE VIEW filtered.n AS SELECT value FROM filtered._typed_n WHERE value > 1'],
  [
    'edited',
    `CREATE OR REPLACE VIEW edited.n AS SELECT value / 100 AS value FROM edited._typed_n WHERE 'edited._raw_n'::regclass IS NOT NULL`,
  ],
  ['frozen', 'DROP VIEW frozen.n; CREATE TABLE frozen.n (value bigint)'],
])('the mirror stops if its view has been replaced: %s', async (module, replacement) => {
  const { postgres, db, mirrors, deploy } = site
  await deploy(module, `key n("${module}"): int;`)
  await db.put(module, 1)
  await mirrors.onceHere(module)
  postgres.query(replacement)
  for (const options of [[], ['--verify']])
    expect((await mirrors.onceHere(module, ...options)).stderr).toContain('drop or rename "n"')
  postgres.query(`ALTER TABLE ${module}.n RENAME TO own`)
  expect(await mirrors.onceHere(module)).toMatchObject({ status: 0 })
  expect(postgres.query(`TABLE ${module}.n`)).toBe('1')
})

test.each([
  { module: 'omitted', change: '', columns: 'tax', stops: true },
  { module: 'converted', change: 'ALTER fee TYPE numeric USING fee / 10.0', columns: 'fee, tax', stops: true },
  { module: 'readded', change: 'DROP fee, ADD fee bigint', columns: 'fee, tax', stops: false },
])('a view that SQL has created again shows no wrong value: $module', async ({ module, change, columns, stops }) => {
  const { postgres, db, mirrors, deploy } = site
  await deploy(module, `key n("${module}"): {fee: int, tax: int};`)
  await db.put(module, { fee: 20, tax: 3 })
  await mirrors.onceHere(module)
  postgres.query(`SET search_path = ${module}; DROP VIEW n; ${change && `ALTER TABLE _typed_n ${change}`};
    CREATE VIEW n AS SELECT ${columns} FROM _typed_n WHERE '_raw_n'::regclass IS NOT NULL`)
  if (change === '') await deploy(module, `key n("${module}"): {fee: int, tax: int, note: string?};`)
  const { status, stderr } = await mirrors.onceHere(module)
  expect([status, stderr.includes('drop or rename it')]).toEqual([stops ? 1 : 0, stops])
  if (stops) {
    postgres.query(`DROP VIEW ${module}.n`)
    await mirrors.onceHere(module)
  }
  expect(postgres.query(`SELECT fee, tax FROM ${module}.n`)).toBe('20|3')
})

test("a reload does not cascade to the user's tables", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('noted', 'key n("noted"): int;')
  await db.put('noted', 1)
  await mirrors.onceHere('noted')
  postgres.query(`CREATE TABLE noted.note (key text REFERENCES noted._typed_n ON DELETE CASCADE);
    INSERT INTO noted.note VALUES ('noted')`)
  expect((await mirrors.onceHere('noted', '--reload')).stderr).toContain('the foreign key note_key_fkey')
  expect(postgres.query('TABLE noted.note')).toBe('noted')
})

test("removing an old column does not drop the user's view of it", async () => {
  const { postgres, mirrors, deploy } = site
  for (const field of ['fee', 'charge']) {
    await deploy('kept', `key n("kept"): {${field}: int?};`)
    await mirrors.onceHere('kept')
  }
  postgres.query('CREATE VIEW kept.own AS SELECT fee FROM kept._typed_n; DROP VIEW kept.n')
  expect((await mirrors.onceHere('kept')).stderr).toContain('cannot drop column fee')
  postgres.query('DROP VIEW kept.own')
  expect(await mirrors.onceHere('kept')).toMatchObject({ status: 0 })
})

test("a running mirror notices changes in SQL after the archive's table was swapped for a copy", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('swapped', 'key n("swapped", id: int): {at: int};')
  await db.run('put key("swapped", 1) {at: 1700000000000};')
  await mirrors.onceHere('swapped', '--archive', 'n', '--by', 'at', '--older-than', '1h')
  mirrors.start('mirror', 'swapped')
  await mirrors.prints('mirror', 'swapped is current')
  postgres.query(`SET search_path = swapped; CREATE TABLE twin (LIKE _archive_n INCLUDING ALL);
    INSERT INTO twin TABLE _archive_n; DROP TABLE _archive_n; ALTER TABLE twin RENAME TO _archive_n`)
  await mirrors.shows(`SELECT count(*) FROM pg_trigger WHERE tgrelid = 'swapped._archive_n'::regclass`, '1')
  await mirrors.kill('mirror')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  postgres.query('DELETE FROM swapped._archive_n')
  expect((await mirrors.onceHere('swapped')).stderr).toContain('lacks 1 record')
})

test("a user's view that only counts the rows of a renamed key is reported", async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('tally', 'key n("tally"): int;')
  await mirrors.onceHere('tally')
  postgres.query('CREATE VIEW tally.own AS SELECT count(*) FROM tally.n')
  await deploy('tally', 'key m("tally"): int;')
  expect(await mirrors.onceHere('tally')).toMatchObject({
    status: 5,
    stdout: expect.stringContaining('tally.own reads'),
  })
  postgres.query('DROP VIEW tally.own')
  expect(await mirrors.onceHere('tally')).toMatchObject({ status: 0 })
})

test('a running mirror repairs the rows that a restore has added while the triggers were off', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('refill', 'key cart("refill", id: int): int;')
  await db.run('put key("refill", 1) 1;')
  mirrors.start('mirror', 'refill')
  await mirrors.shows('SELECT id FROM refill.cart', '1')
  const dump = postgres.dump('--data-only', '--disable-triggers', '--table', 'refill.*_cart')
  await db.run('delete key("refill", 1); put key("refill", 2) 2;')
  await mirrors.shows('SELECT id FROM refill.cart', '2')
  expect(postgres.query(`BEGIN; ${dump}; SELECT count(*) FROM refill.cart; COMMIT`)).toMatch(/\n2\nCOMMIT$/)
  await mirrors.shows('SELECT id FROM refill.cart', '2')
})
