import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { key } from '../../client/index.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { connectSql, Mirrors } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const RULE = ['--archive', 'entry', '--by', 'at', '--older-than', '1h']
const OLD = Date.UTC(2020, 0)
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })
const entryOf = (module: string, fields = 'cents: int, at: int') => `key entry("${module}", id: int): {${fields}};`

/** Writes old entries, whose amounts are 1. */
function book(module: string, from: number, to: number) {
  return site.db.run('for id in range($from, $to) { put key($module, id) {cents: 1, at: $old + id}; }', {
    module,
    from,
    to,
    old: OLD,
  })
}

const countLive = (module: string) => site.db.count(`${module}/`)

test('archived records have the default of a new field, which can then not be changed', async () => {
  const { postgres, cluster, mirrors, deploy } = site
  const version = (fields: string) => entryOf('defaults', `cents: int, ${fields}`)
  await deploy('defaults', version('at: int'))
  await book('defaults', 0, 3)
  expect(await mirrors.once('defaults', ...RULE)).toMatchObject({ status: 0 })
  await deploy('defaults', version('at: int, fee: int = 7'))
  expect(await mirrors.once('defaults', ...RULE)).toMatchObject({ status: 0 })
  expect([await countLive('defaults'), postgres.query('SELECT sum(fee) FROM defaults.entry')]).toEqual([0, '21'])
  const changed = `module defaults; ${version('at: int, fee: int = 8')} export program nothing() {}`
  await expect(administer(cluster.addresses).modules.deploy(changed)).rejects.toThrow('may rely on the default 7')
  await deploy('defaults', version('at: int = 0, fee: int = 7'))
  expect(await mirrors.once('defaults', ...RULE)).toMatchObject(failure('at has a default'))
})

test('old records move with all their fields, and those that the archive cannot replace stay', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('moves', entryOf('moves'))
  await book('moves', 0, 1_100)
  await db.run(`put key("moves", 0) {cents: 1, at: ${OLD}, note: "undeclared"}; put key("moves", -1) {cents: 1, at: now()};
    put key("moves", 1) {cents: 1, at: ${OLD}} ttl 1h; put "owned" 1 ttl key("moves", 2);
    put key("moves", -2) {cents: 1, at: 0}; put key("moves", -3) {cents: 1, at: ${Math.floor(Date.now() / 1_000)}};`)
  expect((await mirrors.once('moves', ...RULE.with(-1, '0s'))).stderr).toContain('--older-than takes a time')
  const dryRun = await mirrors.once('moves', ...RULE, '--dry-run')
  expect(dryRun.stdout).toMatch(/^1,098 records of entry from before \S+ would be archived; 4 others cannot/)
  expect(await countLive('moves')).toBe(1_103)
  const { status, stdout } = await mirrors.once('moves', ...RULE)
  expect([status, stdout]).toEqual([
    5,
    expect.stringMatching(/^1,098 records archived.*\n2 old records of entry cannot.*at is before 1980/),
  ])
  expect(await countLive('moves')).toBe(5)
  expect(postgres.query(`SELECT value ->> 'note' FROM moves._archive_entry WHERE value ? 'note'`)).toBe('undeclared')
  expect(postgres.query(`SELECT records, now() - archived_before < '2 h' FROM moves._archives`)).toBe('1098|t')

  // A reused id, a record that a restore has brought back, deletions by the application, and the documented ways to start over.
  await db.run(`put key("moves", 5) {cents: 500, at: ${OLD}}; for id in [-3, -2, 1, 2] { delete key("moves", id); }`)
  await book('moves', 6, 7)
  postgres.query('DROP TABLE moves._raw_entry CASCADE')
  expect(await mirrors.once('moves', ...RULE)).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^1 record archived/),
  })
  expect(await mirrors.once('moves', '--reload')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT key FROM moves._problems')).toBe(key('moves', 5))
  expect(postgres.query('SELECT count(*), sum(cents) FROM moves.entry')).toBe('1099|1099')
  await db.delete(key('moves', 5))

  // The archived records keep their shape, until the user migrates them too.
  await db.put(key('moves', -1), { amount: 1, at: Date.now() })
  await deploy('moves', entryOf('moves', 'amount: int, at: int, note: string?'))
  expect(await mirrors.once('moves')).toMatchObject(
    failure('values of cents, the previously hidden note in the archived'),
  )
  expect((await mirrors.once('moves', '--accept-changes')).stdout).toContain('except for 1,098 records')
  postgres.query(`UPDATE moves._archive_entry SET value = value || jsonb_build_object('amount', value -> 'cents')`)
  expect(await mirrors.once('moves', '--rebuild')).toMatchObject(failure('has 1,098 rows that SQL has changed'))
  expect(await mirrors.once('moves', '--accept-changes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), sum(amount), max(note) FROM moves.entry')).toBe('1099|1099|undeclared')
  expect(await mirrors.once('moves', '--verify')).toMatchObject({ status: 0 })
})

test('a record that changes or becomes an owner during its batch is not deleted, and an erasure covers a batch', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('races', entryOf('races'))
  await using blocker = await connectSql(postgres)
  mirrors.start('mirror', 'races', ...RULE)
  await mirrors.shows('SELECT archived_before IS NOT NULL FROM races._archives', 't')
  const stopAtLock = async (table: string, from: number, to: number) => {
    await blocker.query(`BEGIN; LOCK races.${table} IN SHARE MODE`)
    await book('races', from, to)
    await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE NOT granted`, '1')
  }
  await stopAtLock('_moving', -1, 3)
  await db.run(
    `put key("races", 0) {cents: 10, at: ${OLD}}; delete key("races", 1); put "child" 1 ttl key("races", -1);`,
  )
  await blocker.query('COMMIT')
  await mirrors.shows('SELECT records, sum FROM races._archives, (SELECT sum(cents) FROM races.entry) s', '2|12')
  expect(await db.get('child')).toBe(1)
  await db.delete(key('races', -1))

  await stopAtLock('_archive_entry', 3, 5)
  expect(await countLive('races')).toBe(0)
  await mirrors.kill('mirror')
  await blocker.query('COMMIT')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  const erase = ['--erase', 'entry', '--where', `parts ->> 'id' IN ('2', '3')`]
  expect(await mirrors.once('races', ...erase)).toMatchObject(failure('would erase 2 archived records'))
  expect(postgres.query('SELECT count(*), sum(cents) FROM races.entry')).toBe('4|13')
  expect(await mirrors.once('races', ...erase, '--yes')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), sum(cents), max(records) FROM races.entry, races._archives')).toBe('2|11|2')
})

test('lost rows stop the mirror, and --accept-loss saves what an old dump still has', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('losses', entryOf('losses'))
  await book('losses', 0, 5)
  await mirrors.once('losses')
  const dump = postgres.dump('--schema', 'losses')
  await book('losses', 5, 8)
  await db.put(key('losses', 9), { cents: 1, at: Date.now() })
  await mirrors.once('losses', ...RULE)
  expect(await mirrors.once('losses', ...RULE, '--schema', 'other')).toMatchObject(failure('only one archive'))
  expect(await mirrors.once('losses', '--schema', 'other')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT complete FROM other._status')).toBe('f')

  postgres.query(`DROP SCHEMA losses CASCADE; ${dump}`)
  expect(await mirrors.once('losses')).toMatchObject(failure('lacks 8 records'))
  expect(postgres.query('SELECT count(*) FROM losses.entry')).toBe('5')
  expect((await mirrors.once('losses', ...RULE, '--accept-loss')).stdout).toContain('lacks 3 records')
  expect(postgres.query('SELECT count(*), (SELECT complete FROM losses._status) FROM losses.entry')).toBe('6|f')

  mirrors.start('mirror', 'losses', ...RULE)
  await mirrors.prints('mirror', 'is current')
  postgres.query(`DELETE FROM losses._archive_entry WHERE parts -> 'id' = '0'`)
  await expect(mirrors.died).rejects.toThrow(/exit status 1.*lacks 1 record/s)
  const { status, stdout } = await mirrors.once('losses', '--verify')
  expect([status, stdout.includes('--accept-loss'), stdout.includes('--rebuild')]).toEqual([5, true, false])
})

test('an archive needs rights and consent for indexes, deploy guards it, and another store cannot take it over', async () => {
  await using cluster = await ProcessCluster.start(1)
  await using mirrors = new Mirrors(cluster.addresses, site.postgres)
  const { secret: token } = await administer(cluster.addresses).tokens.add({ name: 'ops', admin: true })
  const { tokens, modules } = administer({ servers: cluster.addresses, token })
  const moduleOf = (name: string, declarations: string) => `module ${name}; ${declarations} export program nothing() {}`
  const source = moduleOf('m', entryOf('e'))
  await modules.deploy(source)
  await modules.deploy(moduleOf('audit', `${entryOf('e')} unique index byCents of entry(cents);`))
  const path = join(mirrors.directory, 'm.decree')
  const tokenFile = join(mirrors.directory, 'token')
  writeFileSync(path, source)
  await using db = await connect({ servers: cluster.addresses, token })
  await db.put(key('e', 1), { cents: 1, at: OLD })
  const archive = (secret: string, ...options: string[]) => {
    writeFileSync(tokenFile, secret)
    return mirrors.once(path, ...RULE, '--token-file', tokenFile, ...options)
  }
  const write = ['e/', 'archive-progress/']
  const tokenFor = async (...read: string[]) =>
    (await tokens.add({ name: `t${read.join('').length}`, read, write })).secret
  const limited = await tokenFor('')
  expect(await archive(token)).toMatchObject(failure('the unique index audit.byCents would ignore archived records'))
  expect(await archive(limited)).toMatchObject(failure('other modules may have indexes'))
  expect(await archive(await tokenFor('e/'), '--accept-partial-indexes')).toMatchObject(failure('"archive-progress/"'))
  const blind = await archive(await tokenFor(...write), '--accept-partial-indexes')
  expect(blind, 'a token that cannot see owned keys').toMatchObject(failure('--read ""'))
  const done = await archive(limited, '--accept-partial-indexes')
  expect(done).toMatchObject({ status: 0, stdout: expect.stringContaining('1 record archived') })
  writeFileSync(tokenFile, (await tokens.add({ name: 'reader', read: [''] })).secret)
  const erased = await mirrors.once(path, '--erase', 'entry', '--where', 'true', '--yes', '--token-file', tokenFile)
  expect(erased, 'a token that cannot record the erasure').toMatchObject(failure('--write'))

  const counted = moduleOf('counts', `${entryOf('e')} index all of entry(at) count();`)
  await expect(modules.deploy(counted)).rejects.toThrow('--allow-partial-indexes')
  await modules.deploy(counted, { allowPartialIndexes: true })
  const moved = moduleOf('m', entryOf('f'))
  await expect(modules.deploy(moved, { allowPartialIndexes: true })).rejects.toThrow('--allow-layout-change')
  await modules.deploy(moved, { allowLayoutChange: true })

  expect(await site.mirrors.once(path)).toMatchObject(failure('run the mirror with --reload'))
  expect(await site.mirrors.once(path, '--reload')).toMatchObject(failure('would remove 1 row'))
  expect(site.postgres.query('SELECT count(*) FROM m.entry')).toBe('1')
})
