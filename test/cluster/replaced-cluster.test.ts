import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connectSession } from '../../client/connect.ts'
import { Database } from '../../client/database.ts'
import { type Server, startServer } from '../../client/server.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

const BRIEF = { timeoutMs: 1_000 }
const REPLACED = {
  code: 'timeout',
  outcome: 'none',
  message: expect.stringMatching(/a restore has replaced \(restart the application/),
}

/** An address at which one single-node cluster runs at a time. Each name stands for a cluster's data. */
async function createSite(postgres?: PostgresServer) {
  const address = await freeAddress()
  const directory = mkdtempSync(join(tmpdir(), 'decree-replaced-'))
  const backup = join(directory, 'backup.gz')
  let server: Server | undefined
  onTestFinished(async () => {
    await server?.stop()
    rmSync(directory, { recursive: true })
  })
  return {
    address,
    backup: () => administer(address).backup(backup, PATIENT),
    restore: () => administer(address).restore(backup, PATIENT),
    /** Stops the running cluster, starts another one, and waits until that one has a leader. */
    async switchTo(name: string) {
      await server?.stop()
      const data = postgres ? { store: `${postgres.url()}?schema=${name}` } : { dataDir: join(directory, name) }
      server = await startServer({ myIp: address, nodeIps: address, logLevel: 'silent', ...data })
      await using db = await connect(address)
      return await db.get('name', PATIENT)
    },
  }
}

/** A leader announces a restore once it has merged the last chunk, which can be after a call has seen that chunk. */
async function connectObserving(address: string) {
  const session = await connectSession({ ...PATIENT, servers: address, callTimeoutMs: PATIENT.timeoutMs })
  const { clusters } = session.routes
  let known = 0
  const learnsOfNextRestore = async () => {
    await waitFor('the announcement of the restore', () => clusters.restore.revision > known)
    known = clusters.restore.revision
  }
  return Object.assign(new Database(session), { learnsOfNextRestore })
}

/** Collects every value of the key `name` that a watch and a live query deliver. */
function observe(db: Database) {
  const watched: unknown[] = []
  const live: unknown[] = []
  void Promise.allSettled([
    (async () => {
      for await (const { changes } of db.watch('name', { after: 0 })) watched.push(...changes.map(({ value }) => value))
    })(),
    (async () => {
      for await (const { value } of db.live('return get "name";')) live.push(value)
    })(),
  ])
  const reach = (name: string) => waitFor(name, () => watched.at(-1) === name && live.at(-1) === name)
  return { watched, live, reach }
}

/** Expects that a read and a write fail. Repeats them if the server was too slow to reject them within the deadline. */
async function expectRejected(db: Database): Promise<void> {
  const successes: unknown[] = []
  const expectTimeout = (call: () => Promise<unknown>) =>
    expect
      .poll(
        () =>
          call().then(
            (result) => successes.push(result),
            (error) => error,
          ),
        { timeout: 20_000 },
      )
      .toMatchObject(REPLACED)
  await Promise.all([expectTimeout(() => db.get('name', BRIEF)), expectTimeout(() => db.put('name', 'lost', BRIEF))])
  expect(successes).toEqual([])
}

test('a connection follows restores and a recreated cluster, but never returns to a replaced one', async () => {
  const site = await createSite()
  await site.switchTo('old')
  await using writer = await connectObserving(site.address)
  await using watcher = await connect(site.address)
  await writer.put('name', 'saved')
  await site.backup()
  await writer.put('name', 'old')

  // These connections exist before the restore. The writer only reads, and so keeps its session of the old cluster.
  await site.switchTo('first')
  expect(await writer.get('name', PATIENT)).toBe(null)
  const { watched, live, reach } = observe(watcher)
  await site.restore()
  expect(await writer.get('name', PATIENT)).toBe('saved')
  await reach('saved')
  await using newcomer = await connectObserving(site.address)
  await newcomer.put('name', 'first')
  await Promise.all([writer.learnsOfNextRestore(), newcomer.learnsOfNextRestore()])
  await reach('first')

  await site.switchTo('old')
  await Promise.all([writer, newcomer].map(expectRejected))
  expect(await site.switchTo('old')).toBe('old')

  await site.switchTo('first')
  await writer.put('name', 'first again', PATIENT)
  await reach('first again')

  await site.switchTo('second')
  await site.restore()
  await newcomer.put('name', 'second', PATIENT)
  expect(await writer.get('name', PATIENT)).toBe('second')
  await Promise.all([reach('second'), writer.learnsOfNextRestore(), newcomer.learnsOfNextRestore()])
  // This connection has never met the first restored cluster, which is not the source of the second either.
  await using latecomer = await connect(site.address)
  const late = observe(latecomer)
  await late.reach('second')

  await site.switchTo('first')
  await Promise.all([writer, newcomer, latecomer].map(expectRejected))

  await site.switchTo('recreated')
  await using _lock = await writer.lock('lock', PATIENT)
  await writer.put('name', 'recreated', PATIENT)
  await Promise.all([reach('recreated'), late.reach('recreated')])
  for (const values of [watched, live]) {
    expect(values).not.toContain('old')
    expect(values.slice(values.indexOf('second'))).not.toContain('first again')
  }
  expect([...late.watched, ...late.live]).not.toContain('first again')
})

test('a connection does not return to a store in PostgreSQL that a restore has replaced', async () => {
  await using postgres = await PostgresServer.start()
  const site = await createSite(postgres)
  await site.switchTo('old')
  await using writer = await connectObserving(site.address)
  await writer.put('name', 'old', PATIENT)
  await site.backup()

  await site.switchTo('restored')
  await site.restore()
  await writer.put('name', 'restored', PATIENT)
  await writer.learnsOfNextRestore()

  await site.switchTo('old')
  await expectRejected(writer)
  expect(await site.switchTo('old')).toBe('old')
})
