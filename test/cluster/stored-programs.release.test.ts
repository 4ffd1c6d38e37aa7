import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { startServer } from '../../client/server.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { startRedisCluster } from '../support/redis-cluster.ts'

const COUNTER = 'module counter; export program next(): int { put "n" get "n" + 1; return get "n"; }'

it('modules and grants survive restarts, membership changes, a restore, and copies between all engines', async () => {
  await using disk = await ProcessCluster.start(1)
  const [founder = ''] = disk.addresses
  const { secret: token } = await administer(founder).tokens.add({ name: 'ops', admin: true })
  const adminOf = (servers: string) => administer({ servers, token })
  const { secret: caller } = await adminOf(founder).tokens.add({ name: 'app', call: ['counter.next'] })
  let { hash } = await adminOf(founder).modules.deploy(COUNTER)
  let calls = 0

  /**
   * Checks that the `caller` token can call `counter.next` but cannot read keys directly. Then deploys a new version of
   * the counter module.
   */
  const use = async (servers: string) => {
    await using db = await connect({ servers, token: caller })
    calls += 1
    expect((await db.call('counter.next')).value).toBe(calls)
    await expect(db.get('n')).rejects.toMatchObject({ code: 'not_allowed' })
    hash = (await adminOf(servers).modules.deploy(`${COUNTER} // ${calls}`, { ifHash: hash })).hash
  }
  const copy = async (from: string, to: string) => {
    const options = { env: { ...process.env, DECREE_TOKEN: token }, msMax: 60_000 }
    expect(await run(CLIENT, ['copy', from, to], options)).toMatchObject({ status: 0, stderr: '' })
  }
  const restart = async (cluster: ProcessCluster) => {
    await cluster.killAll()
    for (const address of cluster.addresses) cluster.start(address)
  }

  await restart(disk)
  await use(founder)

  const successor = await freeAddress()
  disk.start(successor, { options: ['--join'] })
  await expect
    .poll(async () => (await adminOf(founder).members.list()).members.length, { timeout: PATIENT.timeoutMs })
    .toBe(2)
  await adminOf(founder).members.add(successor)
  await adminOf(successor).members.remove(founder, { confirm: () => true })
  await use(successor)

  const file = join(disk.directory, 'backup.gz')
  await adminOf(successor).backup(file)
  const redis = await startRedisCluster()
  onTestFinished(() => redis.stop())
  await administer(redis.nodes.addresses).restore(file)
  await restart(redis.nodes)
  await use(redis.nodes.addresses.join())

  await using postgres = await PostgresServer.start()
  const url = postgres.url()
  await copy(redis.nodes.addresses.join(), url)
  await using gateway = ProcessCluster.gateways([await freeAddress()], url)
  await use(gateway.addresses.join())
  await using direct = await connectPostgres(url)
  hash = (await direct.modules.deploy(COUNTER, { ifHash: hash })).hash
  calls += 1
  expect((await direct.call('counter.next')).value).toBe(calls)

  const directory = join(disk.directory, 'local')
  await copy(url, directory)
  const memory = await freeAddress()
  const server = await startServer({ myIp: memory, nodeIps: [memory], memory: true, logLevel: 'silent' })
  onTestFinished(() => server.stop())
  await copy(directory, memory)
  await use(memory)
}, 240_000)
