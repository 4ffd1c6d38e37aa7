import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { JudgedClients } from '../harness/callers/judged-clients.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { appendWorkload } from '../workload/append.ts'
import { clockWorkload } from '../workload/clock.ts'
import { counterWorkload } from '../workload/counter.ts'
import { bankWorkload, skewWorkload } from '../workload/invariants.ts'
import { leasesWorkload } from '../workload/leases.ts'
import { registerWorkload } from '../workload/register.ts'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-postgres-faults-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

test('histories are strictly serializable and each call runs once, despite crashes and disconnects', async () => {
  const random = new Random(Math.floor(Math.random() * 2 ** 31))
  await using server = await PostgresServer.start()
  await using gateways = ProcessCluster.gateways(await freeAddresses(2), server.url())
  const [first = '', second = ''] = gateways.addresses
  const workloads = [
    appendWorkload(),
    registerWorkload(),
    bankWorkload(),
    counterWorkload(),
    skewWorkload(),
    clockWorkload(),
    leasesWorkload(false),
  ]
  const options = { clients: 4, lanes: 1, timeoutMs: 3_000, thinkMs: 0 }
  const clients = new JudgedClients(gateways.addresses, workloads, options, random, join(directory, 'history'))
  const { record } = clients
  await clients.connect()
  /** Waits for this many more calls to succeed. */
  const progress = (calls: number) => {
    const goal = record.counts.committed + calls
    return waitFor(`${calls} calls`, () => record.counts.committed >= goal)
  }
  clients.begin(false)
  for (let round = 0; round < rounds(3, 1); round += 1) {
    await progress(150)
    server.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()')
    await progress(150)
    const victim = round % 2 === 0 ? first : second
    await gateways.kill(victim)
    await progress(150)
    gateways.start(victim)
    await server.kill()
    await server.start()
  }
  await progress(150)
  await clients.finish()
  clients.end([])
  // Skip the replay checker, because it assumes that programs ran in revision order. On PostgreSQL, that holds only for
  // programs that write the same key.
  expect(clients.problems({ checkers: ['append', 'register', 'end'] })).toEqual([])
}, 180_000)
