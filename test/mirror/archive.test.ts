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
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })
const entryOf = (module: string, fields = 'cents: int, at: int') => `key entry("${module}", id: int): {${fields}};`

/** Writes old entries, whose amounts are 1. */
function book(module: string, from: number, to: number) {
  return site.db.run('for id in range($from, $to) { put key($module, id) {cents: 1, at: id}; }', { module, from, to })
}

const countLive = (module: string) => site.db.count(`${module}/`)

test('old records move with all their fields, and those that the archive cannot replace stay', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('moves', entryOf('moves'))
  await book('moves', 0, 1_100)
  await db.run(`put key("moves", 0) {cents: 1, at: 0, note: "undeclared"}; put key("moves", -1) {cents: 1, at: now()};
    put key("moves", 1) {cents: 1, at: 1} ttl 1h; put "owned" 1 ttl key("moves", 2);`)
  const dryRun = await mirrors.once('moves', ...RULE, '--dry-run')
  expect(dryRun.stdout).toMatch(/^1,098 records of entry from before \S+ would be archived; 2 others cannot/)
  expect(await countLive('moves')).toBe(1_101)
  const { status, stdout } = await mirrors.once('moves', ...RULE)
  expect([status, stdout]).toEqual([
    5,
    expect.stringMatching(/^1,098 records archived.*\n2 old records of entry cannot/),
  ])
  expect(await countLive('moves')).toBe(3)
  expect(postgres.query(`SELECT value ->> 'note' FROM moves._archive_entry WHERE value ? 'note'`)).toBe('undeclared')
  expect(postgres.query(`SELECT records, now() - archived_before < '2 h' FROM moves._archives`)).toBe('1098|t')

  // A reused id, a deletion by the application, and the documented ways to start over.
  await db.run('put key("moves", 5) {cents: 500, at: 5}; delete key("moves", 1); delete key("moves", 2);')
  postgres.query('DROP TABLE moves._raw_entry CASCADE')
  expect(await mirrors.once('moves', ...RULE)).toMatchObject({ status: 5 })
  expect(await mirrors.once('moves', '--reload')).toMatchObject({ status: 5 })
  expect(postgres.query('SELECT key FROM moves._problems')).toBe(key('moves', 5))
  expect(postgres.query('SELECT count(*), sum(cents) FROM moves.entry')).toBe('1099|1099')
  await db.delete(key('moves', 5))

  // The archived records keep their shape, until the user migrates them too.
  await db.put(key('moves', -1), { amount: 1, at: Date.now() })
  await deploy('moves', entryOf('moves', 'amount: int, at: int, note: string?'))
  expect((await mirrors.once('moves')).stdout).toContain('except for 1,098 records')
  postgres.query(`UPDATE moves._archive_entry SET value = value || jsonb_build_object('amount', value -> 'cents')`)
  expect(await mirrors.once('moves', '--rebuild')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), sum(amount), max(note) FROM moves.entry')).toBe('1099|1099|undeclared')
  expect(await mirrors.once('moves', '--verify')).toMatchObject({ status: 0 })
})

test('a record that changes while its batch is committed is not deleted, and a kill loses no batch', async () => {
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
  await stopAtLock('_moving', 0, 3)
  await db.run('put key("races", 0) {cents: 10, at: 0}; delete key("races", 1);')
  await blocker.query('COMMIT')
  await mirrors.shows('SELECT records, sum FROM races._archives, (SELECT sum(cents) FROM races.entry) s', '2|11')

  await stopAtLock('_archive_entry', 3, 5)
  expect(await countLive('races')).toBe(0)
  await mirrors.kill('mirror')
  await blocker.query('COMMIT')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  expect(await mirrors.once('races')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT count(*), sum(cents) FROM races.entry')).toBe('4|13')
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
  expect(await mirrors.once('losses', ...RULE, '--schema', 'other')).toMatchObject(failure('to another schema'))

  postgres.query(`DROP SCHEMA losses CASCADE; ${dump}`)
  expect(await mirrors.once('losses')).toMatchObject(failure('has 0 records, but Decree has moved 8 records'))
  expect(postgres.query('SELECT count(*) FROM losses.entry')).toBe('5')
  expect((await mirrors.once('losses', ...RULE, '--accept-loss')).stderr).toContain('5 records of entry recovered')
  expect(postgres.query('SELECT count(*) FROM losses.entry')).toBe('6')

  mirrors.start('mirror', 'losses', ...RULE)
  await mirrors.prints('mirror', 'is current')
  postgres.query(`DELETE FROM losses._archive_entry WHERE value -> 'at' = '0'`)
  await expect(mirrors.died).rejects.toThrow(/exit status 1.*has 4 records, but Decree has moved 5/s)
  const { status, stdout } = await mirrors.once('losses', '--verify')
  expect([status, stdout.includes('do not rebuild'), stdout.includes('--rebuild')]).toEqual([5, true, false])
})

test('an archive needs rights for its prefix and its record, and consent if an index would ignore it', async () => {
  await using cluster = await ProcessCluster.start(1)
  await using mirrors = new Mirrors(cluster.addresses, site.postgres)
  const { secret: token } = await administer(cluster.addresses).tokens.add({ name: 'ops', admin: true })
  const { tokens, modules } = administer({ servers: cluster.addresses, token })
  const source = `module m; ${entryOf('e')} unique index byCents of entry(cents); export program nothing() {}`
  await modules.deploy(source)
  const path = join(mirrors.directory, 'm.decree')
  const tokenFile = join(mirrors.directory, 'token')
  writeFileSync(path, source)
  await using db = await connect({ servers: cluster.addresses, token })
  await db.put(key('e', 1), { cents: 1, at: 1 })
  const archive = async (prefixes: string[], ...options: string[]) => {
    const { secret } = await tokens.add({
      name: `t${prefixes.length}${options.length}`,
      read: prefixes,
      write: prefixes,
    })
    writeFileSync(tokenFile, secret)
    return mirrors.once(path, ...RULE, '--token-file', tokenFile, ...options)
  }
  expect(await archive(['e/'])).toMatchObject(failure('the unique index byCents would ignore archived records'))
  expect(await archive(['e/'], '--accept-partial-indexes')).toMatchObject(failure('"archive-progress/m/"'))
  const done = await archive(['e/', 'archive-progress/m/'], '--accept-partial-indexes')
  expect(done).toMatchObject({ status: 0, stdout: expect.stringContaining('1 record archived') })
})
