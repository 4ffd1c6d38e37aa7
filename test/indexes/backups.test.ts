import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import type { CopyTarget } from '../../client/admin/backup/copy-target.ts'
import { readDirectory } from '../../client/admin/backup/directory.ts'
import { followChain } from '../../client/admin/backup/periods.ts'
import { openBackupAt } from '../../client/admin/backup/recovery.ts'
import { administer } from '../../client/admin.ts'
import { verifyCopy } from '../../client/cli/copy/copy.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { encodeValue } from '../../client/value.ts'
import { CATALOG_KEY } from '../../lang/indexes/catalog.ts'
import { lifecycleOf } from '../../lang/keys.ts'
import { damageEntry } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackData } from '../released/released.ts'
import { startWriter } from '../support/backup-writer.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { HOLDS, reserveAndExpire, verifyHolds } from '../support/holds.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { AGES, checkEntries, checkQueries, indexKeys, LARGEST, READY, rowsOf, SHOP, tags, user, users } from './shop.ts'
import { interruptDeployment } from './suite.ts'
import { checkTally, hasNoExpiringTask, TALLY, tasks } from './tally.ts'

const root = mkdtempSync(join(tmpdir(), 'decree-indexes-'))
const newDirectory = () => mkdtempSync(join(root, 'd-'))
const file = join(root, 'backup.gz')
afterAll(() => rmSync(root, { recursive: true }))

/** Starts a node, which stops when the test finishes. */
async function start() {
  const [address = ''] = await freeAddresses(1)
  const dataDir = newDirectory()
  const server = await startServer({ myIp: address, nodeIps: [address], dataDir, logLevel: 'silent' })
  const db = await connect({ servers: address })
  const stop = () => db.close().then(() => server.stop())
  onTestFinished(stop)
  const check = async (states: object = READY) => {
    const rows = await rowsOf([address])
    expect(checkEntries(rows)).toEqual(states)
    await checkQueries(db, rows)
  }
  return { address, dataDir, db, admin: administer(address), check, stop }
}

async function startFilled() {
  const node = await start()
  await node.admin.modules.deploy(SHOP)
  await node.db.load([...users(100), LARGEST])
  return node
}

it('a restored backup maintains its indexes, and drops the entries of records that have expired since', async () => {
  const source = await startFilled()
  await source.db.put('user/o/brief', user('brief'), { ttlMs: 500 })
  await source.admin.backup(file)
  const target = await start()
  await target.admin.restore(file)
  await expect(target.db.put('user/o/twin', user('m1'))).rejects.toMatchObject({ code: 'duplicate' })
  await waitFor('the record to expire', async () => !(await target.db.has('user/o/brief')))
  await target.check()
})

it('a restore rejects a target that has an index', async () => {
  const source = await startFilled()
  const target = await start()
  await source.admin.backup(file)
  await target.admin.modules.deploy(AGES)
  await target.admin.modules.remove('ages')
  await expect(target.admin.restore(file)).rejects.toThrow('the cluster has indexes')
})

it('a point in time can lie within a build, or within the deletion of an owner', async () => {
  const { db, admin, address } = await startFilled()
  const directory = newDirectory()
  const writer = startWriter(address, directory, { continuous: true })
  onTestFinished(writer.stop)
  await writer.next()
  await interruptDeployment(admin.modules, AGES)
  const inBuild = (await db.put('user/o/u1000', user('changed', { age: 77 }))).revision
  await admin.modules.deploy(AGES)
  await db.put('lease', 1)
  for (let n = 0; n < 20; n += 1)
    await db.put(`user/o/owned${n}`, user(`o${n}`, { tags: tags(600) }), { owner: 'lease' })
  const inDeletion = (await db.delete('lease')).revision
  await waitFor('the deletion to finish', async () => (await db.count('user/o/owned')) === 0)
  await writer.stop()

  const building = await start()
  await building.admin.restore(directory, { at: inBuild })
  await building.check({ ...READY, 'ages.byAge': 'building' })
  await building.admin.modules.deploy(AGES)
  await building.check({ ...READY, 'ages.byAge': 'ready' })

  const backup = await openBackupAt(directory, { at: inDeletion })
  const marked: string[] = []
  for await (const page of backup.read())
    marked.push(...page.filter((entry) => lifecycleOf(entry) === 'beingDeleted').map(({ key }) => key))
  await backup.close()
  expect(marked).toEqual(['lease'])
  const deleting = await start()
  await deleting.admin.restore(directory, { at: inDeletion })
  await deleting.db.put('user/o/heir', user('o9'))
  expect(await deleting.db.count('user/o/owned')).toBe(0)
  await deleting.check({ ...READY, 'ages.byAge': 'ready' })
})

/** Returns a continuous backup in which holds expire. The saved one, by 0.6.0, has the same history. */
async function recordHolds(): Promise<string> {
  await using source = new ProcessCluster(await freeAddresses(1), () => ({ prefix: [], options: [] }))
  const [address = ''] = source.addresses
  const directory = newDirectory()
  source.start(address)
  await using db = await connect({ servers: address })
  await administer(address).modules.deploy(HOLDS)
  // The entry of the first show's lasting record is only in the full backup.
  await reserveAndExpire(db, 1)
  await using writer = startWriter(address, directory, { continuous: true })
  await writer.next()
  for (const show of [1, 2]) await reserveAndExpire(db, show)
  await writer.stop()
  return directory
}

it.each([
  ['this build', false],
  ['0.6.0', true],
] as const)('the change files of %s restore the totals of records that expired together', async (_, isFaulty) => {
  const directory = isFaulty ? unpackData('holds') : await recordHolds()

  let repeatsKey = false
  const revisions: number[] = []
  await followChain((await readDirectory(directory)).chains[0]!, async ({ revision, parts }) => {
    const changes = []
    for await (const part of parts) changes.push(...part)
    repeatsKey ||= new Set(changes.map((change) => `${change.revision} ${change.key}`)).size < changes.length
    return revisions.push(revision) > 0
  })
  expect(repeatsKey).toBe(isFaulty)
  for (const at of revisions) {
    const target = await start()
    await target.admin.restore(directory, { at })
    await verifyHolds(target.admin.modules)
    await reserveAndExpire(target.db, 2)
  }
})

it('a copy succeeds although records and owners expire in both stores', async () => {
  const source = await start()
  const target = await start()
  await source.admin.modules.deploy(HOLDS)
  await source.db.run(`for n in range(300) {
    put key("app", "cart", n) true ttl 5 * n + 1;
    put key("app", "hold", n % 3, n) {cents: n} ttl key("app", "cart", n);
  }`)
  expect(await runClient(['copy', source.address, target.address])).toMatchObject({ status: 0, stderr: '' })
  await verifyHolds(target.admin.modules)
})

/** Returns the output of `backup --skip-damaged` after losing the entry of `key`. */
async function backUpDamaged(key: string): Promise<string> {
  const source = await startFilled()
  await source.db.put('user/o/damaged', user('noticeable'))
  // The backup forces the record into the tables.
  await source.admin.backup(file)
  await source.stop()
  await damageEntry(source.dataDir, key, 'lose')
  const { status, stdout } = await runClient(['backup', '--skip-damaged', '--directory', source.dataDir, file])
  expect(status).toBe(5)
  return stdout
}

it('--skip-damaged keeps the indexes if only a record is damaged, and a rebuild deletes its entries', async () => {
  expect(await backUpDamaged('user/o/damaged')).not.toContain('The indexes were skipped')
  const target = await start()
  await target.admin.restore(file)
  await expect(target.db.put('user/o/twin', user('m1'))).rejects.toMatchObject({ code: 'duplicate' })
  expect(await target.db.call('shop.find', { email: 'noticeable' })).toMatchObject({ value: null })
  for (const { name } of (await target.admin.modules.verify(SHOP)).indexes ?? [])
    await target.admin.modules.verify(SHOP, { rebuild: name })
  await target.check()
})

it('--skip-damaged omits the indexes if their list is damaged, and a deployment builds them again', async () => {
  expect(await backUpDamaged(CATALOG_KEY)).toContain('The indexes were skipped')
  const target = await start()
  await target.admin.restore(file)
  expect(indexKeys(await rowsOf([target.address]))).toEqual([])
  await expect(target.db.call('shop.find', { email: 'm1' })).rejects.toMatchObject({ code: 'unknown_index' })
  await target.admin.modules.deploy(SHOP)
  await target.check()
})

it('indexes and a build survive a copy to PostgreSQL and back', async () => {
  await using postgres = await PostgresServer.start('fsync = off')
  const source = await startFilled()
  const target = await start()
  await interruptDeployment(source.admin.modules, AGES)
  expect(await runClient(['copy', source.address, postgres.url()])).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT format FROM decree.meta').trim()).toBe('8')
  {
    await using db = await connectPostgres(postgres.url())
    await expect(db.put('user/o/twin', user('m1'))).rejects.toMatchObject({ code: 'duplicate' })
    await db.put('user/o/u1001', user('changed', { age: 77 }))
    await db.modules.deploy(AGES)
  }
  expect(await runClient(['copy', postgres.url(), target.address])).toMatchObject({ status: 0 })
  await target.check({ ...READY, 'ages.byAge': 'ready' })
})

it('counters and their build survive a copy to PostgreSQL and back', async () => {
  await using postgres = await PostgresServer.start('fsync = off')
  const source = await start()
  const target = await start()
  await source.db.load(tasks(500))
  await interruptDeployment(source.admin.modules, TALLY)
  expect(await runClient(['copy', source.address, postgres.url()])).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT format FROM decree.meta').trim()).toBe('8')
  {
    await using db = await connectPostgres(postgres.url())
    await Promise.all(tasks(40).map((task, n) => db.put(...task, { ttlMs: 5 * (n + 1) })))
    await db.modules.deploy(TALLY)
    await waitFor('the records to expire', () => hasNoExpiringTask(db))
  }
  expect(await runClient(['copy', postgres.url(), target.address])).toMatchObject({ status: 0 })
  await checkTally(await rowsOf([target.address]), target.db)
})

it('a copy is wrong if it lacks an index entry, unless a record has expired', async () => {
  const entry = { key: '\0x/1/sa\0', value: encodeValue('k', ''), revision: 1, expiresMs: 0, owner: '' }
  const storeOf = (...entries: readonly object[]) => {
    const read = async function* () {
      yield* [{ state: { revision: 1, timeMs: 1 } }, { entries }]
    }
    return { read } as unknown as CopyTarget
  }
  const verify = (source: CopyTarget) => verifyCopy(source, storeOf(), { revision: 1, entries: 2 }, () => {})
  expect(await verify(storeOf(entry))).toEqual({ changed: 0, wrong: entry.key })
  expect(await verify(storeOf(entry, { ...entry, key: 'k', expiresMs: 2 }))).toEqual({ changed: 0, wrong: null })
})
