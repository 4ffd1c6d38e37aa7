import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackPreviousServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { makeLeader } from '../support/hand-off.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'
import { call, checkEntries, checkQueries, LARGEST, READY, rowsOf, SHOP, user, users } from './shop.ts'
import { PATIENT } from './suite.ts'
import { checkTally, hasNoExpiringTask, TALLY, tasks, writeRandomly } from './tally.ts'

it('indexes that the previous release has built keep working during a rolling upgrade', async () => {
  const members = await freeAddresses(3)
  await using cluster = new ProcessCluster(members, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  const server = unpackPreviousServer(cluster.directory)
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

it('counters survive kills and a restore', async () => {
  const [spare = '', ...members] = await freeAddresses(4)
  await using cluster = new ProcessCluster(members, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  for (const node of members) cluster.start(node)
  await using db = await connect({ servers: members })
  const admin = administer(members)
  await db.load(tasks(500))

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
  cluster.start(spare, { nodeIps: [spare] })
  await using restored = await connect({ servers: spare })
  await administer(spare).restore(file)
  await restored.delete('task/400')
  await checkTally(await rowsOf([spare]), restored)
}, 180_000)
