import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { connectPostgres } from '../../client/postgres.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { JudgedClients } from '../harness/callers/judged-clients.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { mirror } from './mirror.ts'
import { CHECKERS, databaseWorkloads } from './workloads.ts'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-postgres-faults-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

test('histories are strictly serializable, each call runs once and a mirror stays complete, despite crashes and disconnects', async () => {
  const random = new Random(SEED)
  await using server = await PostgresServer.start()
  await using gateways = ProcessCluster.gateways(await freeAddresses(2), server.url())
  const [first = '', second = ''] = gateways.addresses
  const options = { clients: 4, lanes: 1, timeoutMs: 3_000, thinkMs: 0 }
  const clients = new JudgedClients(
    gateways.addresses,
    databaseWorkloads(),
    options,
    random,
    join(directory, 'history'),
  )
  const { record } = clients
  await clients.connect()
  /** Waits for this many more calls to succeed. */
  const progress = (calls: number) => {
    const goal = record.counts.committed + calls
    return waitFor(`${calls} calls`, () => record.counts.committed >= goal)
  }
  await using watcher = await connect({ servers: gateways.addresses })
  await using writer = await connectPostgres(server.url())
  const rooms = mirror(watcher, writer, 100, 60_000)
  clients.begin(false)
  // Restart both servers, because either one may be serving the watches.
  for (const address of gateways.addresses) {
    await waitFor('the server', () => connect({ servers: address }).then((db) => db.close().then(() => true)))
    await rooms.delivering()
    await gateways.kill(address, 'SIGTERM')
    gateways.start(address)
  }
  for (let round = 0; round < rounds(3, 1); round += 1) {
    await progress(150)
    server.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()')
    await progress(150)
    const victim = round % 2 === 0 ? first : second
    await rooms.delivering()
    await gateways.kill(victim)
    await progress(150)
    gateways.start(victim)
    await server.kill()
    await server.start()
  }
  await progress(150)
  await Promise.all([clients.finish(), rooms.check()])
  clients.end([])
  expect(clients.problems(CHECKERS)).toEqual([])
}, 180_000)
