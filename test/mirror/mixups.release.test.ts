// An operator confuses two stores, two databases, or two moments.
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { administer } from '../../client/admin.ts'
import { Source } from '../../client/cli/mirror/source.ts'
import { key } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, runCommand } from '../support/commands.ts'
import { connect, PATIENCE_MS, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'
import { connectSql, Mirrors } from './mirrors.ts'
import { Store } from './mistakes-store.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const RULE = ['--archive', 'entry', '--by', 'at', '--older-than', '1h']
const OLD = { at: 1_700_000_000_000 }
const entryOf = (module: string) => `key entry("${module}", id: int): {at: int};`
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })

async function connectSource(module: string, servers: readonly string[], timeoutMs = PATIENCE_MS) {
  const source = await Source.connect({
    module,
    access: { servers, credentials: credentialsOf({}) },
    timeoutMs,
  })
  return Object.assign(source, { [Symbol.asyncDispose]: () => source.close() })
}

test('the mirror rejects the addresses of two clusters', async () => {
  const { cluster, postgres, db, deploy } = site
  await deploy('mixed', entryOf('mixed'))
  await db.put(key('mixed', 1), OLD)
  await using staging = await ProcessCluster.start(1)
  await using mirrors = new Mirrors([...cluster.addresses, ...staging.addresses], postgres)
  expect(await mirrors.once('mixed', ...RULE)).toMatchObject(failure('correct --server-ip'))
  expect(await db.count('mixed/')).toBe(1)
})

test('a connection that meets a second cluster later fails its next program', async () => {
  await using first = await ProcessCluster.start(1)
  await using source = await connectSource('m', [...first.addresses, ...site.cluster.addresses])
  await source.readArchives()
  await first.killAll()
  await expect(source.readArchives()).rejects.toThrow('different clusters')
})

test('a store in PostgreSQL reports a restore together with the reset of its watches', async () => {
  await using store = await Store.create('restored', site.postgres)
  await store.replace()
  const payments = [{ id: 1, payer: 'ann', payee: 'bob', ...OLD }]
  await store.write(payments)
  const backup = await store.backUp('file')
  await store.write([], payments)
  await using source = await connectSource('ledger', [store.address])
  const { current } = await source.compareHistory('0')
  await store.admin.restore(backup.content, PATIENT)
  expect(await source.compareHistory(current)).toMatchObject({ isSame: false })
})

test('the copy does not count as current while the module has not been checked', async () => {
  await site.deploy('unchecked', entryOf('unchecked'))
  await using source = await connectSource('unchecked', site.cluster.addresses)
  await source.loadModule()
  const laterMs = performance.now() + 60_000
  const revision = await source.sampleRevision()
  const clock = vi.spyOn(performance, 'now').mockReturnValue(laterMs)
  onTestFinished(() => clock.mockRestore())
  await source.sampleRevision()
  expect(source.currentAtMs(revision)).toBeLessThan(laterMs)
  await source.loadModule()
  expect(source.currentAtMs(revision)).toBe(laterMs)
})

test('a restored schema in another database continues the archive only with consent', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('cloned', entryOf('cloned'))
  await mirrors.once('cloned', ...RULE)
  await using clone = await PostgresServer.start()
  clone.query(postgres.dump('--schema', 'cloned'))
  await db.put(key('cloned', 1), OLD)
  mirrors.url = clone.url()
  expect(await mirrors.once('cloned', ...RULE)).toMatchObject(failure('--once --accept-database'))
  await using snapshot = await PostgresServer.start('', postgres)
  snapshot.query('SELECT pg_promote()')
  const { hostname, port } = new URL(snapshot.url())
  for (const url of [snapshot.url(), `${postgres.url()}?host=${hostname}&port=${port}`]) {
    mirrors.url = url
    expect(await mirrors.once('cloned', ...RULE)).toMatchObject(failure('--once --accept-database'))
  }
  expect(await db.count('cloned/')).toBe(1)
  mirrors.url = clone.url()
  expect(await mirrors.once('cloned', ...RULE, '--accept-database')).toMatchObject({ status: 0 })
  expect(await mirrors.once('cloned', ...RULE)).toMatchObject({ status: 0 })
  mirrors.url = postgres.url()
  expect((await mirrors.once('cloned')).stderr).toMatch(new RegExp(`has moved to .*:${new URL(clone.url()).port}`))
})

test('a copy of the schema in the same database needs consent too, even to archive another key', async () => {
  const { postgres, mirrors, deploy } = site
  await deploy('twin', entryOf('twin') + entryOf('twin-event').replace('entry', 'event'))
  await mirrors.once('twin', ...RULE)
  postgres.query(`ALTER SCHEMA twin RENAME TO staging; ${postgres.dump('--schema', 'twin')}`)
  const staging = await mirrors.once('twin', '--schema', 'staging', ...RULE.with(1, 'event'))
  expect(staging).toMatchObject(failure('it was in the schema "twin"'))
})

test('the rollback of a reordering does not restart the archive, because the keys may have been migrated', async () => {
  const { db, mirrors, deploy } = site
  const deployParts = (parts: string) => deploy('undone', `key entry("undone", ${parts}): {at: int};`)
  await deployParts('payer: string, payee: string')
  await mirrors.once('undone', ...RULE)
  await deployParts('payee: string, payer: string')
  await db.put('undone/shop/ann', OLD)
  await deployParts('payer: string, payee: string')
  expect(await mirrors.once('undone', ...RULE)).toMatchObject(failure('also after a rollback'))
  expect(await db.count('undone/')).toBe(1)
  for (const options of [['--accept-layout'], []])
    expect(await mirrors.once('undone', ...options)).toMatchObject({ status: 0 })
})

test("a second mirror is not complete after an archived key's records have moved to another declaration", async () => {
  const { db, mirrors, deploy } = site
  await deploy('heir', entryOf('heir'))
  await db.put(key('heir', 1), OLD)
  await mirrors.once('heir', ...RULE)
  await deploy('heir', entryOf('heir2').replace('entry', 'entry2'))
  const second = await mirrors.once('heir', '--schema', 'second')
  expect(second).toMatchObject({ status: 5, stdout: expect.stringContaining('may archive records of these views') })
})

test('a policy that hides rows from the mirror stops it', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('policy', 'key n("policy"): int;')
  await db.put('policy', 1)
  postgres.query('CREATE ROLE tenant; CREATE SCHEMA policy AUTHORIZATION tenant')
  await mirrors.once('policy')
  postgres.query('ALTER TABLE policy._typed_n ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY')
  await db.delete('policy')
  expect(await mirrors.once('policy')).toMatchObject(failure('row-level security'))
})

test('a running mirror keeps the records that a namesake in another database archives', async () => {
  const { cluster, postgres, db, deploy } = site
  await deploy('astray', entryOf('astray'))
  await db.put(key('astray', 1), OLD)
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  mirrors.start('mirror', 'astray')
  await mirrors.prints('mirror', 'is current')
  await using wrong = await PostgresServer.start()
  mirrors.url = wrong.url()
  expect(await mirrors.once('astray', ...RULE)).toMatchObject({ status: 0 })
  await expect(mirrors.died).rejects.toThrow('lacks 1 record')
  expect(postgres.query('SELECT count(*) FROM astray._raw_entry')).toBe('1')
})

test('a single table from an earlier dump is filled again, as is a column that was dropped', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('single', 'key n("single"): int;')
  await db.put('single', 1)
  await mirrors.once('single')
  const dump = postgres.dump('--table', 'single._typed_n')
  await db.put('single', 2)
  await mirrors.once('single')
  postgres.query(`DROP TABLE single._typed_n CASCADE; ${dump}`)
  expect(await mirrors.once('single')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT value FROM single.n')).toBe('2')
  postgres.query('ALTER TABLE single._typed_n DROP value CASCADE, ADD value bigint')
  expect(await mirrors.once('single')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT value FROM single.n')).toBe('2')
})

test('a running mirror fills a table that was swapped for a copy, and makes the view read it', async () => {
  const { cluster, postgres, db, deploy } = site
  await deploy('swapped', 'key n("swapped"): int;')
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  mirrors.start('mirror', 'swapped')
  await mirrors.prints('mirror', 'is current')
  postgres.query(`BEGIN; SET search_path = swapped; ALTER TABLE _typed_n RENAME TO old;
    CREATE TABLE _typed_n (LIKE old INCLUDING ALL); COMMIT`)
  await db.put('swapped', 1)
  await mirrors.shows('SELECT value FROM swapped.n', '1')
  await mirrors.kill('mirror')
  postgres.query('CREATE RULE guard AS ON DELETE TO swapped.n DO INSTEAD NOTHING')
  expect(await mirrors.once('swapped', '--rebuild')).toMatchObject({ status: 0 })
  expect(postgres.query('DROP TABLE swapped.old; SELECT value FROM swapped.n')).toBe('DROP TABLE\n1')
})

test("a store's restarted database may be a snapshot, so it is another store if it has other servers", async () => {
  await using database = await PostgresServer.start()
  const path = join(site.mirrors.directory, 'forked.decree')
  writeFileSync(path, 'module forked; key n("n"): int;')
  const mirrorFrom = async (servers: readonly string[]) => {
    await database.kill('SIGINT')
    await database.start()
    await using store = ProcessCluster.gateways(servers, database.url())
    await using db = await connect({ servers: store.addresses })
    await db.put('n', 1)
    await using mirrors = new Mirrors(servers, site.postgres)
    return await mirrors.once(path)
  }
  const [production = '', staging = ''] = await freeAddresses(2)
  expect(await mirrorFrom([production])).toMatchObject({ status: 0 })
  expect(await mirrorFrom([staging])).toMatchObject(failure('run the mirror with --reload'))
  expect(await mirrorFrom([production])).toMatchObject({ status: 0 })
})

test('a node that starts elsewhere from a copy of the data directory is another store', async () => {
  await using production = await ProcessCluster.start(1)
  const [original = ''] = production.addresses
  const path = join(production.directory, 'copied.decree')
  writeFileSync(path, 'module copied; key n("n"): int;')
  await using db = await connect({ servers: production.addresses })
  await db.put('n', 1)
  await using mirrors = new Mirrors(production.addresses, site.postgres)
  await mirrors.once(path)
  await production.kill(original, 'SIGTERM')
  const [address = ''] = await freeAddresses(1)
  await using staging = new ProcessCluster([address], () => ({ prefix: [], options: [] }))
  cpSync(production.dataDirectory(original), staging.dataDirectory(address), { recursive: true })
  staging.start(address)
  production.start(original)
  await Promise.all([leaderOf([address]), leaderOf([original])])
  await using others = new Mirrors([address], site.postgres)
  expect(await others.once(path)).toMatchObject(failure('run the mirror with --reload'))
  await using both = new Mirrors([original, address], site.postgres)
  expect(await both.once(path)).toMatchObject(failure('correct --server-ip'))
  expect(await mirrors.once(path)).toMatchObject({ status: 0 })
})

test('the mirror rejects the servers of a store and of its restored dump', async () => {
  await using database = await PostgresServer.start()
  await using restored = await PostgresServer.start()
  const path = join(site.mirrors.directory, 'dumped.decree')
  writeFileSync(path, 'module dumped; key n("n"): int;')
  const [first = '', second = '', third = ''] = await freeAddresses(3)
  const write = async (address: string) => {
    await using db = await connect({ servers: [address] })
    await db.put('n', 1)
  }
  await using _store = ProcessCluster.gateways([first, second], database.url())
  for (const address of [first, second]) await write(address)
  restored.query(database.dump())
  await using _copy = ProcessCluster.gateways([third], restored.url())
  await write(third)
  await using mirrors = new Mirrors([first, second], site.postgres)
  expect(await mirrors.once(path)).toMatchObject({ status: 0 })
  await using mixed = new Mirrors([first, third], site.postgres)
  expect(await mixed.once(path)).toMatchObject(failure('correct --server-ip'))
})

test.each([
  { by: 'another module', module: 'raced', deployed: 'racer', advice: 'deploy both modules with one order' },
  { by: 'a client of 0.9.0', module: 'overtaken', deployed: 'overtaken', advice: '--accept-layout' },
])('a batch stays in Decree if it was read after a reordering by $by', async ({ module, deployed, advice }) => {
  const { cluster, postgres, db, deploy } = site
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  await deploy(module, `key entry("${module}", payer: string, payee: string): {at: int};`)
  await db.put(key(module, 'ann', 'bob'), OLD)
  await mirrors.once(module)
  // The mirror creates an index on this table between its first commit and its first batch.
  await using blocker = await connectSql(postgres)
  await blocker.query(`BEGIN; LOCK ${module}._raw_entry IN ROW EXCLUSIVE MODE`)
  mirrors.start('mirror', module, ...RULE)
  await mirrors.shows('SELECT count(*) FROM pg_locks WHERE NOT granted', '1')
  await deploy(deployed, `key entry("${module}", payee: string, payer: string): {at: int};`)
  // A client of 0.9.0 does not write this key.
  await db.delete('archive-progress/overtaken/entry/new-layout')
  await blocker.query('COMMIT')
  await expect(mirrors.died).rejects.toThrow(advice)
  expect(await db.count(`${module}/`)).toBe(1)
})

test('--verify fails while a new column is empty', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('unfilled', entryOf('unfilled'))
  await db.put(key('unfilled', 1), OLD)
  await mirrors.once('unfilled')
  await deploy('unfilled', entryOf('unfilled').replace('at: int', 'at: int, cents: int = 1'))
  postgres.query(`CREATE FUNCTION public.fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
    CREATE TRIGGER interrupts AFTER UPDATE ON unfilled._typed_entry FOR EACH ROW EXECUTE FUNCTION public.fail()`)
  expect(await mirrors.once('unfilled')).toMatchObject(failure('division_by_zero'))
  expect((await mirrors.once('unfilled', '--verify')).stdout).toContain('has yet to update the columns of entry')
})

test.each([
  ['trigger', 'TRIGGER guard BEFORE INSERT ON trigger._archive_entry FOR EACH ROW EXECUTE FUNCTION trigger.skip()'],
  ['rule', 'RULE guard AS ON DELETE TO rule._typed_entry DO INSTEAD NOTHING'],
])('a %s that could skip rows stops the mirror', async (module, definition) => {
  const { postgres, db, mirrors, deploy } = site
  await deploy(module, entryOf(module))
  await mirrors.once(module, ...RULE)
  postgres.query(
    `CREATE FUNCTION ${module}.skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; CREATE ${definition}`,
  )
  await db.put(key(module, 1), OLD)
  expect(await mirrors.once(module, ...RULE)).toMatchObject(failure(`has the ${module} guard`))
  expect(await db.count(`${module}/`)).toBe(1)
})

test('a wait for a lock does not make the copy seem more recent', async () => {
  const { cluster, postgres, db, deploy } = site
  await deploy('waited', entryOf('waited'))
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  mirrors.start('mirror', 'waited')
  await mirrors.prints('mirror', 'is current')
  postgres.query(`CREATE TABLE waited.log (at timestamptz);
    CREATE RULE log AS ON UPDATE TO waited._status DO ALSO INSERT INTO waited.log VALUES (new.current_at)`)
  await using blocker = await connectSql(postgres)
  await blocker.query('BEGIN; LOCK waited.log; DELETE FROM waited.log')
  await mirrors.shows(`SELECT now() - query_start > '2s' FROM pg_stat_activity WHERE wait_event_type = 'Lock'`, 't')
  const blockedAt = postgres.query(`SELECT query_start FROM pg_stat_activity WHERE wait_event_type = 'Lock'`)
  await blocker.query('COMMIT')
  await db.put(key('waited', 1), OLD)
  await mirrors.catchUp('waited', db)
  expect(postgres.query(`SELECT min(at) < '${blockedAt}' FROM waited.log`)).toBe('t')
})

test('an erasure in a copy of the schema needs consent', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('misled', entryOf('misled'))
  await db.put(key('misled', 1), OLD)
  await mirrors.once('misled', ...RULE)
  postgres.query('CREATE DATABASE misled')
  await using copy = await connectSql({ url: () => postgres.url('misled') })
  await copy.query(postgres.dump('--schema', 'misled', '--inserts').replace(/^\\.*/gm, ''))
  mirrors.url = postgres.url('misled')
  const erase = ['--erase', 'entry', '--where', 'true', '--yes']
  expect(await mirrors.once('misled', ...erase)).toMatchObject(failure('to erase here, add --accept-database'))
  expect(await mirrors.once('misled', ...erase, '--accept-database')).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^1 archived record erased.*\n.*\/postgres may have the archive, without/),
  })
  mirrors.url = postgres.url()
  expect(await mirrors.once('misled', ...RULE), 'the original').toMatchObject({ status: 0 })
  mirrors.url = postgres.url('misled')
  expect(await mirrors.once('misled'), 'the copy').toMatchObject({ status: 5 })
  expect(await mirrors.once('misled', ...RULE, '--accept-database'), 'after a move').toMatchObject({ status: 0 })
})

test('the mirror stops if a restore of PostgreSQL has undone a migration in SQL', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('reverted', entryOf('reverted'))
  await db.put(key('reverted', 1), OLD)
  await mirrors.once('reverted', ...RULE)
  await db.put(key('reverted', 2), OLD)
  await mirrors.once('reverted')
  const restore = `DROP SCHEMA reverted CASCADE; ${postgres.dump('--schema', 'reverted')}`
  const migration = `UPDATE reverted._archive_entry SET value = '{"at": 1}'`
  postgres.query(migration)
  await mirrors.once('reverted', '--accept-changes')
  postgres.query(restore)
  expect(await mirrors.once('reverted')).toMatchObject(failure('lacks erasures or changes in SQL'))
  expect((await mirrors.once('reverted', '--verify')).stdout).toContain('lacks erasures or changes in SQL')
  postgres.query(migration)
  expect(await mirrors.once('reverted', '--accept-changes')).toMatchObject({ status: 0 })
  expect(await mirrors.once('reverted', ...RULE)).toMatchObject({ status: 0 })
  // The second record returns from the dump's live rows, which no migration in SQL has reached.
  postgres.query(restore + migration)
  expect(await mirrors.once('reverted', ...RULE, '--accept-changes', '--accept-loss')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT count(*) FROM reverted.entry')).toBe('2')
})

test('a prefix restore asks before it brings back an erased record', async () => {
  const { cluster, db, mirrors, deploy } = site
  const admin = administer(cluster.addresses)
  const [before = '', after = ''] = ['before', 'after'].map((name) => join(mirrors.directory, `${name}-erasure.gz`))
  await deploy('revived', entryOf('revived'))
  await db.put(key('revived', 1), OLD)
  await admin.backup(before)
  await mirrors.once('revived', ...RULE)
  await mirrors.once('revived', '--erase', 'entry', '--where', 'true', '--yes')
  await db.put(key('revived', 2), OLD)
  await admin.backup(after)
  const command = [process.execPath, CLIENT, '--server-ip', cluster.addresses.join(), 'restore', before, 'revived/']
  expect(await runCommand(command)).toMatchObject({ status: 1, stderr: expect.stringMatching(/newer than.*--yes/s) })
  await expect(admin.restorePrefix(before, key('revived', 2), { exact: true })).rejects.toThrow(
    /no entries.*newer than/,
  )
  expect(await admin.restorePrefix(after, 'revived/')).toMatchObject({ saved: 1 })
  expect(await admin.restorePrefix(before, 'unrelated/')).toMatchObject({ saved: 0 })
  expect(await db.count('revived/')).toBe(1)
  expect(await runCommand([...command, '--yes'])).toMatchObject({ status: 0 })
  expect(await db.count('revived/')).toBe(2)

  await db.run('delete scan "revived/";')
  await deploy('revived', entryOf('relabeled'))
  expect(await mirrors.once('revived', '--accept-layout')).toMatchObject({ status: 0 })
  await expect(admin.restorePrefix(before, 'revived/'), 'under an earlier layout').rejects.toThrow('newer than')
})

test.each(['archive-progress/rewound/', 'a'])("an exact restore of %s keeps an archive's totals", async (prefix) => {
  const { cluster, db, mirrors, deploy } = site
  await deploy('rewound', entryOf('rewound'))
  await mirrors.once('rewound', ...RULE)
  const admin = administer(cluster.addresses)
  const path = join(mirrors.directory, `${prefix.length}.gz`)
  await admin.backup(path)
  await db.put(key('rewound', prefix.length), OLD)
  await mirrors.once('rewound', ...RULE)
  await expect(admin.restorePrefix(path, prefix, { exact: true })).rejects.toThrow('--exact cannot change them')
  expect(await mirrors.once('rewound', '--verify')).toMatchObject({ status: 0 })
})

test("an import keeps an archive's totals", async () => {
  const { cluster, db, mirrors, deploy } = site
  await deploy('exported', entryOf('exported'))
  await mirrors.once('exported', ...RULE)
  const client = (...args: string[]) =>
    runCommand([process.execPath, CLIENT, '--server-ip', cluster.addresses.join(), ...args])
  const path = join(mirrors.directory, 'exported.jsonl')
  writeFileSync(path, (await client('export', 'archive-progress/exported/')).stdout)
  expect(await client('import', path)).toMatchObject({ status: 0, stdout: expect.stringContaining('imported 1 ') })
  await db.put(key('exported', 1), OLD)
  await mirrors.once('exported', ...RULE)
  expect(await client('import', path)).toMatchObject(failure('import cannot change it'))
  expect(await mirrors.once('exported', '--verify')).toMatchObject({ status: 0 })
})

test('no query sees half of the deletion of a large owner', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('owned', 'key tenant("owned", "tenant"): int; key item("owned", "item", id: int): int;')
  await db.put('owned/tenant', 1)
  for (let from = 0; from < 20_000; from += 500)
    await db.run('for id in range($from, $from + 500) { put key("owned", "item", id) 1 ttl "owned/tenant"; }', { from })
  await mirrors.once('owned')
  postgres.query(`CREATE TABLE commits (items bigint);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.commits SELECT count(*) FROM owned.item; RETURN NULL; END';
    CREATE TRIGGER note AFTER UPDATE OF revision ON owned._status EXECUTE FUNCTION note()`)
  mirrors.start('mirror', 'owned')
  await mirrors.prints('mirror', 'follows further changes')
  await db.delete('owned/tenant')
  await mirrors.shows('SELECT count(*) FROM owned.tenant', '0')
  await mirrors.kill('mirror')
  expect(postgres.query('SELECT DISTINCT items FROM commits ORDER BY 1')).toBe('0\n20000')
})

test('the copy does not count as current while an open transaction holds the revision still', async () => {
  await using database = await PostgresServer.start()
  const servers = await freeAddresses(1)
  await using _store = ProcessCluster.gateways(servers, database.url())
  await using db = await connect({ servers })
  await db.put('n', 0)
  const path = join(site.mirrors.directory, 'held.decree')
  writeFileSync(path, 'module held; key n("n"): int;')
  await using source = await connectSource(path, servers)
  await using operator = await connectSql(database)
  await operator.query('BEGIN; ANALYZE')
  await db.put('n', 1)
  await source.loadModule()
  const revision = await source.sampleRevision()
  expect(source.currentAtMs(revision)).toBeUndefined()
  // A watch that begins later has the write in its first batch.
  const parts = source.watch(source.module.keys, '0')
  expect((await parts.next()).value.changes).toMatchObject([{ value: 1 }])
  expect(source.currentAtMs(revision)).toBeLessThan(performance.now())
})

test('a server that was absent at the start is not used without a check', async () => {
  await using database = await PostgresServer.start()
  const [present = '', absent = ''] = await freeAddresses(2)
  await using first = ProcessCluster.gateways([present], database.url())
  const write = async (address: string, value: number) => {
    await using db = await connect({ servers: [address] })
    await db.put('n', value)
  }
  await write(present, 1)
  const path = join(site.mirrors.directory, 'returned.decree')
  writeFileSync(path, 'module returned; key n("n"): int;')
  await using source = await connectSource(path, [absent, present], 2_000)
  await using mirrors = new Mirrors([absent, present], site.postgres)
  mirrors.start('mirror', path, '--timeout', '2s')
  await mirrors.prints('mirror', 'is current')
  await using _second = ProcessCluster.gateways([absent], database.url())
  await write(absent, 2)
  await first.killAll()
  await expect(source.sampleRevision()).rejects.toThrow(present)
  await write(absent, 3)
  await mirrors.shows('SELECT value FROM returned.n', '3')
})
