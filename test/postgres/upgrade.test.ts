import { beforeAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { TOO_OLD } from '../../proto/wire/features.ts'
import { importPreviousLibrary, unpackPreviousServer, unpackTooOldServer } from '../released/released.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { afterAdding, RENEWALS } from '../support/renewals.ts'
import { waitFor } from '../support/wait.ts'

let postgres: PostgresServer
beforeAll(async () => {
  postgres = await PostgresServer.start()
  return () => postgres.stop()
})

async function gatewaysTo(database: string, count: number): Promise<ProcessCluster> {
  postgres.query(`CREATE DATABASE ${database}`)
  return new ProcessCluster(await freeAddresses(count), () => ({
    prefix: [],
    options: [],
    store: postgres.url(database),
  }))
}

it('the previous release keeps working during a rolling upgrade', async () => {
  const previous = await importPreviousLibrary()
  await using cluster = await gatewaysTo('rolling', 2)
  const servers = cluster.addresses
  const server = unpackPreviousServer(cluster.directory)
  for (const address of servers) cluster.start(address, { server })
  await using db = await previous.connect({ servers, timeoutMs: PATIENT.timeoutMs, callTimeoutMs: PATIENT.timeoutMs })
  let calls = 0
  let isUpgraded = false
  const write = async () => {
    for (; !isUpgraded; calls += 1) await db.run('put "calls" (get "calls" ?? 0) + 1;')
  }
  let plans = 0
  const upgrade = async () => {
    for (const address of servers) {
      await cluster.kill(address, 'SIGTERM')
      cluster.start(address)
      for (const each of servers) {
        await using own = await connect(each)
        // The first deployment raises the format while the other server still runs the previous release.
        await administer(address).modules.deploy(`${RENEWALS}// ${plans}\n`, PATIENT)
        expect((await own.call('renewals.add', { id: ++plans })).value).toEqual(afterAdding(plans))
      }
    }
  }
  await Promise.all([write(), upgrade().finally(() => (isUpgraded = true))])
  expect(await db.get('calls')).toBe(calls)
  expect(cluster.strays).toEqual([])
}, 120_000)

it('a process does not start beside one from before the previous release', async () => {
  await using cluster = await gatewaysTo('skipping', 1)
  const [address = ''] = cluster.addresses
  cluster.start(address, { server: unpackTooOldServer(cluster.directory) })
  await using old = await connect(address)
  await old.put('key', 1)
  const open = () => connectPostgres(postgres.url('skipping'))
  await expect(open()).rejects.toMatchObject({ code: 'version_mismatch', message: expect.stringContaining(TOO_OLD) })
  await cluster.kill(address, 'SIGTERM')
  await using db = await waitFor('the old connections to close', open)
  expect(await db.get('key')).toBe(1)
}, 120_000)
