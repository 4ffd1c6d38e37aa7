import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { expect, it, onTestFailed } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { makeLeader } from '../support/hand-off.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { commonState, leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { call, checkEntries, checkQueries, LARGEST, READY, rowsOf, SHOP, user, users } from './shop.ts'
import { PATIENT } from './suite.ts'
import { checkTally, hasNoExpiringTask, TALLY, tasks, writeRandomly } from './tally.ts'

it('indexes wait until no node runs 0.4.0, and then keep that release out', async () => {
  const servers = await freeAddresses(4)
  const [outsider = '', old = '', first = '', second = ''] = servers
  const members = [old, first, second]
  await using cluster = new ProcessCluster(members, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  onTestFailed(() => void process.stderr.write(members.map((node) => cluster.output(node)).join('\n')))
  const server = unpackServer('0.4.0', cluster.directory)
  for (const node of members) cluster.start(node, node === old ? { server } : {})
  cluster.start(outsider, { server, nodeIps: [outsider] })
  await leaderOf(members)
  const admin = administer(members)
  await using db = await connect({ servers: members })
  await db.load([...users(10), LARGEST])
  for (const [leader, reason] of [
    [old, 'older release'],
    [first, 'runs a version without indexes'],
  ] as const) {
    await makeLeader(admin, leader)
    await expect(administer(leader).modules.deploy(SHOP)).rejects.toThrow(
      new RegExp(`${old}.*${reason}.*upgrade all nodes first`),
    )
  }
  expect(await administer(first).modules.listIndexes()).toEqual([])

  // A leader that has never heard from an absent member does not wait for it.
  await cluster.kill(old, 'SIGTERM')
  await cluster.kill(second, 'SIGTERM')
  cluster.start(second)
  await makeLeader(admin, second)
  await waitFor('the deployment', () => admin.modules.deploy(SHOP), 60_000)
  const expectToStop = async (reason: RegExp) => {
    const { length } = cluster.output(old)
    const strays = cluster.strays.length
    cluster.start(old, { server })
    await waitFor('the old node to stop', () => cluster.strays.length > strays)
    expect(cluster.output(old).slice(length)).toMatch(reason)
  }
  await expectToStop(/newer|upgrade/)

  await db.put('user/o/later', user('later'))
  cluster.start(old)
  await waitFor('equal data', () => commonState(members))
  await makeLeader(admin, old)
  await expect(db.put('user/o/twin', LARGEST[1])).rejects.toMatchObject({ code: 'duplicate' })
  const rows = await rowsOf([old])
  expect(checkEntries(rows)).toEqual(READY)
  await checkQueries(db, rows)
  const file = join(cluster.directory, 'backup.gz')
  await admin.backup(file)
  await cluster.kill(old, 'SIGTERM')
  await expectToStop(/was written by a newer release, in format 1[12]/)

  await expect(administer(outsider).restore(file)).rejects.toThrow(/format|newer/)
  expect((await rowsOf([outsider])).size).toBe(0)
}, 180_000)

it('indexes that 0.5.0 has built keep working during a rolling upgrade', async () => {
  const members = await freeAddresses(3)
  await using cluster = new ProcessCluster(members, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  const server = unpackServer('0.5.0', cluster.directory)
  for (const node of members) cluster.start(node, { server })
  await using db = await connect({ servers: members })
  const admin = administer(members)
  await db.load(users(100))
  await waitFor('the deployment', () => admin.modules.deploy(SHOP, PATIENT))
  const useWithLeader = async (to: string) => {
    await makeLeader(admin, to)
    await call(db, 'save', { org: 'o', id: to, value: user(to, { tags: [to] }) })
    await expect(db.put('user/o/twin', user(to))).rejects.toMatchObject({ subject: 'shop.byEmail' })
    const { indexes = [] } = await admin.modules.verify(SHOP, PATIENT)
    expect(indexes.map(({ faults }) => faults)).toEqual([0, 0, 0, 0])
  }
  for (const node of members) {
    await useWithLeader(node)
    await cluster.kill(node, 'SIGTERM')
    cluster.start(node)
    await useWithLeader(node)
  }
  expect(checkEntries(await rowsOf(members))).toEqual(READY)
}, 180_000)

it('the largest entry reaches a new node in a snapshot of the data file', async () => {
  const [first = '', added = ''] = await freeAddresses(2)
  await using cluster = new ProcessCluster([first], () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  cluster.start(first)
  await using db = await connect({ servers: [first, added] })
  const admin = administer(first)
  await admin.modules.deploy(SHOP, PATIENT)
  await db.put(...LARGEST)
  // After a restart, the node has no recent decrees to send instead.
  await cluster.kill(first, 'SIGTERM')
  cluster.start(first)
  cluster.start(added, { options: ['--join'] })
  await makeLeader(admin, added)
  const rows = await rowsOf([added])
  expect([rows.has(LARGEST[0]), checkEntries(rows)]).toEqual([true, READY])
  await checkQueries(db, rows)
})

it('counters wait until no node runs 0.5.0, survive kills and a restore, and keep that release out', async () => {
  const [spare = '', old = '', first = '', second = ''] = await freeAddresses(4)
  const members = [old, first, second]
  await using cluster = new ProcessCluster(members, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  const server = unpackServer('0.5.0', cluster.directory)
  for (const node of members) cluster.start(node, node === old ? { server } : {})
  await using db = await connect({ servers: members })
  const admin = administer(members)
  await db.load(tasks(500))
  for (const to of [old, first]) {
    await makeLeader(admin, to)
    await expect(administer(to).modules.deploy(TALLY)).rejects.toThrow(/without counts.*upgrade all nodes first/)
  }
  await cluster.kill(old, 'SIGTERM')
  cluster.start(old)

  let isWriting = true
  const writers = [1, 2, 3].map(async (seed) => {
    const random = new Random(seed)
    while (isWriting) await writeRandomly(db, random, 'task/owner')
  })
  await waitFor('the deployment', () => admin.modules.deploy(TALLY, PATIENT), 60_000)
  for (const to of members) {
    await makeLeader(admin, to)
    const progress = new EventEmitter()
    const killing = once(progress, 'step').then(() => cluster.kill(to, 'SIGKILL'))
    const { indexes } = await admin.modules.verify(TALLY, { ...PATIENT, onIndexProgress: () => progress.emit('step') })
    expect(indexes).toMatchObject([{ faults: 0 }, { faults: 0 }])
    await killing
    cluster.start(to)
    await makeLeader(admin, to)
  }
  isWriting = false
  await Promise.all(writers)
  await waitFor('the records to expire', () => hasNoExpiringTask(db))
  await checkTally(await rowsOf(members), db)

  const file = join(cluster.directory, 'backup.gz')
  await admin.backup(file)
  cluster.start(spare, { server, nodeIps: [spare] })
  await leaderOf([spare])
  await expect(administer(spare).restore(file)).rejects.toThrow(/format|newer/)
  await cluster.kill(spare, 'SIGTERM')
  cluster.start(spare, { nodeIps: [spare] })
  await using restored = await connect({ servers: spare })
  await administer(spare).restore(file)
  await restored.delete('task/400')
  await checkTally(await rowsOf([spare]), restored)

  await cluster.kill(old, 'SIGTERM')
  cluster.start(old, { server })
  await waitFor('the old node to stop', () => cluster.strays.length > 0)
  expect(cluster.output(old)).toContain('was written by a newer release, in format 13')
}, 180_000)
